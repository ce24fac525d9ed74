// Dialogs that add a key, or an element to a collection. Neither replaces what exists.

import {one} from './api.js';
import {h, attempt} from './dom.js';
import {link} from './route.js';

/**
 * For each type: what an element is called, its inputs, and the command that adds it. The command replies 0 or nil if the
 * element exists.
 * @type {Record<string, {element?: string, inputs: string[], add: (key: string, values: string[]) => string[]}>}
 */
const types = {
  string: {inputs: ['Value'], add: (key, v) => ['SET', key, ...v, 'NX']},
  hash: {element: 'field', inputs: ['Field', 'Value'], add: (key, v) => ['HSETNX', key, ...v]},
  list: {element: 'element', inputs: ['Value'], add: (key, v) => ['RPUSH', key, ...v]},
  set: {element: 'member', inputs: ['Member'], add: (key, v) => ['SADD', key, ...v]},
  zset: {element: 'member', inputs: ['Score', 'Member'], add: (key, v) => ['ZADD', key, 'NX', ...v]},
  stream: {element: 'entry', inputs: ['Field', 'Value'], add: (key, v) => ['XADD', key, '*', ...v]},
  JSON: {inputs: ['Value'], add: (key, v) => ['JSON.SET', key, '$', ...v, 'NX']},
};

/** @param {string} name @returns {HTMLElement} */
const input = name => h('label', {}, name, h(name === 'Value' ? 'textarea' : 'input', {spellcheck: 'false'}));

/**
 * Shows a form until save, which gets the texts of its inputs, succeeds.
 * @param {string} title @param {Node[]} content @param {(values: string[]) => Promise<void>} save
 */
function dialog(title, content, save) {
  const result = h('div'), button = h('button', 'main', 'Add');
  /** @param {Event} e */
  async function onsubmit(e) {
    e.preventDefault();
    button.disabled = true;
    await attempt(result, async () => {
      await save([...box.querySelectorAll('input, textarea')].map(field => field.value));
      box.close();
    });
    button.disabled = false;
  }
  const box = h('dialog', {onclose: () => box.remove()}, h('h2', {}, title), h('form', {onsubmit}, content, result,
    button, ' ', h('button', {type: 'button', onclick: () => box.close()}, 'Cancel')));
  document.body.append(box);
  box.showModal();
}

/** @param {number} db @returns {void} */
export function addKey(db) {
  const inputs = h('div'), draw = () => inputs.replaceChildren(...types[type.value].inputs.map(input));
  const type = h('select', {onchange: draw}, Object.keys(types).map(name => h('option', {}, name)));
  draw();
  dialog('New key', [input('Name'), h('label', {}, 'Type ', type), inputs], async ([key, ...values]) => {
    if (!key) throw new Error('Enter a name.');
    if (await one(['EXISTS', key], db) || !await one(types[type.value].add(key, values), db)) {
      throw new Error('This key already exists.');
    }
    location.hash = link('keys', db, key);
  });
}

/**
 * Returns a button that adds an element, or '' if the type has none.
 * @param {number} db @param {string} key @param {string} type @param {(text: string) => Promise<void>} done
 * @returns {Node|string}
 */
export function addButton(db, key, type, done) {
  const {element, inputs, add} = types[type] ?? {};
  if (!element) return '';
  return h('button', {onclick: () => dialog(`New ${element}`, inputs.map(input), async values => {
    if (!await one(add(key, values), db)) throw new Error(`This ${element} already exists.`);
    await done(`The ${element} is added.`);
  })}, `Add ${element} …`);
}
