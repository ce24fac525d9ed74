// Values of modules: what the module's INFO command says, for some types a second query, and what is stored.

import {run, Reply} from './api.js';
import {h, attempt} from './dom.js';
import {show} from './text.js';
import {showStored} from './stored.js';

/** @type {Map<string, string>} */
const families = new Map([['MBbloom--', 'BF'], ['MBbloomCF', 'CF'], ['CMSk-TYPE', 'CMS'], ['TopK-TYPE', 'TOPK'], ['TDIS-TYPE', 'TDIGEST']]);
const quantiles = [0, 0.5, 0.9, 0.99, 1], mostRows = 100;

/** @param {string} title @param {any} list names and values in turn, or an error @returns {Node[]} */
function pairs(title, list) {
  if (list instanceof Reply) throw list;
  const rows = [];
  for (let i = 0; i + 1 < list.length && rows.length < mostRows; i += 2) {
    rows.push(h('tr', {}, h('th', {scope: 'row'}, show(String(list[i]))), h('td', 'value', show(list[i + 1] ?? null))));
  }
  return [h('h2', {}, title), h('table', 'value', h('tbody', {}, rows))];
}

/** @param {{db: number, key: string, type: string, box: HTMLElement}} view @returns {Promise<void>} */
async function showInfo({db, key, type, box}) {
  const family = families.get(type) ?? type.toUpperCase(), info = family + '.INFO';
  /** @param {...(string|number)} args @returns {Promise<any>} */
  const ask = async (...args) => (await run([args], db))[0];
  // Opening a page must not write.
  if (!families.has(type) && !(await ask('COMMAND', 'INFO', info))[0]?.[2].includes('readonly')) return;
  const parts = pairs(info, await ask(info, key) ?? []);
  if (family === 'TOPK') parts.push(...pairs('Most frequent', await ask('TOPK.LIST', key, 'WITHCOUNT')));
  if (family === 'TDIGEST') {
    const values = await ask('TDIGEST.QUANTILE', key, ...quantiles);
    parts.push(...pairs('Quantiles', quantiles.flatMap((q, i) => [q, values[i]])));
  }
  box.replaceChildren(...parts);
}

/** Either half can fail alone, as for a value that its library cannot open.
 * @param {{db: number, key: string, type: string, box: HTMLElement}} view @returns {Promise<void>} */
export async function showModuleValue(view) {
  const halves = [showInfo, showStored].map(showHalf => ({showHalf, box: h('div'), result: h('div')}));
  await Promise.all(halves.map(({showHalf, box, result}) => attempt(result, () => showHalf({...view, box}))));
  view.box.replaceChildren(...halves.flatMap(({box, result}) => [result, box]));
}
