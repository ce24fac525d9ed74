// A module's value as it is stored, from MODULE INSPECT: its fields, the list of its parts, and the pages of one part.

import {one, map, toBytes} from './api.js';
import {h, attempt, note} from './dom.js';
import {show} from './text.js';
import {number, clock, bytes} from './format.js';
import {pages} from './values.js';

/** @typedef {(...args: (string|number)[]) => Promise<any>} Inspect */

/** @param {any[]} list names and values in turn @returns {[string, any][]} */
const entries = list => Array.from({length: list.length / 2}, (_, i) => [list[2 * i], list[2 * i + 1]]);

/** @param {any} cell a string, a number, a list of numbers, or the beginning of a long one @returns {(Node|string)[]} */
function shown(cell) {
  if (!Array.isArray(cell)) return [show(cell)];
  if (cell[0] !== 'length') return [`[${cell.join(', ')}]`];
  return [...shown(cell[5]), ' ', h('span', 'tag', `the beginning of ${bytes(cell[1])}`)];
}

/** @param {string} text @returns {string} */
const hex = text => [...toBytes(text)].map(byte => byte.charCodeAt(0).toString(16).padStart(2, '0')).join(' ');

/** A row with other columns than the heads names its own. @param {any[]} row @param {string[]} heads @returns {Node} */
function tableRow(row, heads) {
  const cells = entries(row);
  if (cells.length === heads.length && cells.every(([name], i) => name === heads[i])) {
    return h('tr', {}, cells.map(([, cell]) => h('td', 'value', shown(cell))));
  }
  return h('tr', {}, h('td', {class: 'value', colspan: heads.length},
    cells.map(([name, cell]) => h('div', {}, h('span', 'soft', show(name) + ' '), shown(cell)))));
}

/** @param {any} part @returns {string} */
const titleOf = ({kind, name}) => kind[0].toUpperCase() + kind.slice(1) + (name === '' ? '' : ' ' + show(name));

/** @param {any} part @returns {string} */
const sizeOf = ({kind, size}) => kind === 'buffer' ? bytes(size) : number(size);

/** @param {Inspect} inspect @param {HTMLElement} box @param {any} part @param {number} first @returns {Promise<void>} */
async function showPart(inspect, box, part, first) {
  const selector = part.kind === 'terms' ? ['TERMS'] : [part.kind, part.name], isBuffer = part.kind === 'buffer';
  const sample = (await inspect(...selector, 'FROM', first, 'COUNT', 1)).rows[0];
  const heads = isBuffer ? ['offset', 'hex', 'bytes'] : sample ? entries(sample).map(([name]) => name) : [''];
  /** @param {any[]} row @returns {Node} */
  const rowOf = row => tableRow(isBuffer ? [...row.slice(0, 2), 'hex', hex(row[3]), ...row.slice(2)] : row, heads);
  const label = isBuffer ? 'Go to byte' : 'Go to row', result = h('div');
  const jump = h('input', {type: 'number', min: 0, placeholder: label, 'aria-label': label,
    onchange: () => attempt(result, () => showPart(inspect, box, part, Math.max(0, Math.floor(Number(jump.value)))))});
  await pages({box, title: `${titleOf(part)}: ${sizeOf(part)}`, heads: heads.map(name => [name && show(name)]), first, more: [jump, result],
    read: async (/** @type {number} */ from) => {
      const page = await inspect(...selector, 'FROM', from);
      return {next: page.next, rows: page.rows.map(rowOf)};
    }});
}

/** @param {{db: number, key: string, box: HTMLElement}} view @returns {Promise<void>} */
export async function showStored({db, key, box}) {
  /** @type {Inspect} */
  const inspect = async (...args) => {
    const reply = await one(['MODULE', 'INSPECT', key, ...args], db);
    if (reply === null) throw new Error('The key does not exist.');
    return map(reply);
  };
  const value = await inspect(), declared = value['declared-version'], list = h('div'), opened = h('div'), result = h('div');
  /** @param {string} name @param {any} cell @returns {Node} */
  const line = (name, cell) => h('tr', {}, h('th', {scope: 'row'}, name), h('td', 'value', cell));
  /** @param {any} part @returns {Promise<void>} */
  const open = part => attempt(result, () => {
    const own = h('div'); // a slower answer for an earlier part then changes nothing
    opened.replaceChildren(own);
    return showPart(inspect, own, part, 0);
  });
  box.replaceChildren(h('h2', {}, `Stored value of version ${value.version}`),
    value.converting ? note('Its conversion to this version is not finished.') : '',
    declared === value.version ? '' : note(declared === null ? 'No library declares this type.' : `Its library has version ${declared}.`),
    h('table', 'value', h('tbody', {}, value.deadline !== null && line('Deadline', `${clock(value.deadline, true)} (${value.deadline})`),
      entries(value.fields).map(([name, cell]) => line(show(name), shown(cell))))), list, result, opened);
  if (value.size === 0) return;
  await pages({box: list, title: 'Parts', heads: [['Part'], ['Size', true], ['Details']], first: 0, more: null,
    read: async (/** @type {number} */ from) => {
      const page = from === 0 ? value : await inspect('FROM', from);
      return {next: page.next, rows: page.rows.map(map).map((/** @type {any} */ part) => h('tr', {},
        h('td', {}, h('button', {class: 'plain', onclick: () => open(part)}, titleOf(part))),
        h('td', 'number', sizeOf(part)), h('td', 'value', part.details && show(part.details))))};
    }});
  await open(map(value.rows[0]));
}
