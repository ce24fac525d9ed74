// A JSON document. A small value is shown whole, a large one as pages of its children. Values stay text throughout:
// JSON.parse would round 64-bit integers and reorder members.

import {run, one, Reply} from './api.js';
import {h, attempt, note} from './dom.js';
import {show, prose} from './text.js';
import {number, bytes} from './format.js';
import {pages, indent} from './values.js';
import {editButton} from './elements.js';

const wholeBytes = 16 << 10;
const previewBytes = 256;
const pageRows = 50;
const maxNames = 10000; // JSON.OBJKEYS has no pages

/** @typedef {import('./change.js').KeyView} KeyView */

/** @param {KeyView} view */
export async function showDocument(view) {
  const {box} = view, path = box.dataset.path ?? '$', body = h('div'), result = h('div');
  const field = h('input', {type: 'search', value: path, 'aria-label': 'JSONPath', onchange: () => open(view, field.value)});
  box.replaceChildren(h('div', 'tools', h('h2', {}, 'JSON document'), field,
    path !== '$' && h('button', {onclick: () => open(view, '$')}, 'Root')), result, body);
  await attempt(result, () => showPath(view, path, body));
}

/** @param {KeyView} view @param {string} path */
function open(view, path) {
  view.box.dataset.path = path || '$';
  return showDocument(view);
}

/** @param {KeyView} view @param {(string|number)[][]} commands @returns {Promise<any[]>} */
async function ask(view, commands) {
  const replies = commands.length ? await run(commands, view.db) : [];
  for (const reply of replies) if (reply instanceof Reply) throw reply;
  return replies;
}

/** @param {KeyView} view @param {string} path @param {HTMLElement} body */
async function showPath(view, path, body) {
  const {db, key} = view;
  if (!/^\$($|[.[])/.test(path)) throw new Error('Enter a JSONPath, such as $.items[0].');
  /** @type {(string|number)[][]} */
  const [types, sizes] = await ask(view, [['JSON.TYPE', key, path], ['JSON.DEBUG', 'MEMORY', key, path]]);
  const size = sizes.map(Number).reduce((sum, n) => sum + n, 0), single = sizes.length === 1;
  if (!sizes.length) return body.replaceChildren(note('Nothing matches this path.'));
  if (size > wholeBytes) {
    if (single && types[0] !== 'string') return showChildren(view, path, types[0] === 'array', body);
    return body.replaceChildren(note(`${bytes(size)} is too much to show.`));
  }
  const read = ['JSON.GET', key, path], seen = await one(read, db), text = onlyMatch(seen);
  const cell = h('td', 'value', h('span', 'text', prose(indent(text ?? seen))));
  /** @type {import('./elements.js').Place} */
  const place = {name: path, what: `value at ${path}`, read, text: onlyMatch,
    write: next => ({run: ['JSON.SET', key, path, next, 'XX'], expect: 'OK', problem: () => `Nothing matches ${path} any more.`})};
  if (view.writable && text !== null) cell.append(editButton(view, cell, place, seen, indent(text)));
  body.replaceChildren(single ? '' : note(`${number(sizes.length)} matches`), h('table', {}, h('tr', {}, cell)));
}

/** Returns the value in a reply of JSON.GET, or null unless it has exactly one. @param {string} reply @returns {string|null} */
const onlyMatch = reply => JSON.parse(reply)?.length === 1 ? reply.slice(1, -1) : null;

/** @param {KeyView} view @param {string} path @param {boolean} isArray @param {HTMLElement} box */
async function showChildren(view, path, isArray, box) {
  const {db, key} = view, [length] = await one([isArray ? 'JSON.ARRLEN' : 'JSON.OBJLEN', key, path], db);
  if (!isArray && length > maxNames) return box.replaceChildren(note(`${number(length)} members: enter the path of one.`));
  const [names] = isArray ? [] : await one(['JSON.OBJKEYS', key, path], db);
  /** @param {number} from */
  const read = async from => {
    const children = Array.from({length: Math.min(pageRows, length - from)}, (_, i) => isArray ? from + i : names[from + i]);
    const paths = children.map(child => `${path}[${JSON.stringify(child)}]`);
    const sizes = (await ask(view, paths.map(p => ['JSON.DEBUG', 'MEMORY', key, p]))).map(([size]) => size ?? 0);
    const texts = await ask(view, paths.map((p, i) => [sizes[i] > previewBytes ? 'JSON.TYPE' : 'JSON.GET', key, p]));
    return {next: from + pageRows < length ? from + pageRows : null, rows: children.map((child, i) => h('tr', {},
      h('td', 'key', h('button', {class: 'plain', onclick: () => open(view, paths[i])}, show(child))),
      h('td', 'value', sizes[i] > previewBytes ? `${texts[i]} of ${bytes(sizes[i])}` : prose(texts[i]?.slice(1, -1) ?? ''))))};
  };
  await pages({box, title: `${number(length)} ${isArray ? 'elements' : 'members'}`, first: 0, read, more: '',
    heads: [[isArray ? 'Index' : 'Member'], ['Value']]});
}
