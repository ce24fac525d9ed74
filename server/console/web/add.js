// Dialogs that add a key, or an element to a collection. Neither replaces what exists.

import {h, attempt} from './dom.js';
import {link} from './route.js';
import {offer, may} from './offer.js';
import {bytesInput} from './input.js';
import {change, hasType, commands, brief} from './change.js';

/** @typedef {import('./change.js').Step} Step */

/** @param {string} element @param {string} property @param {string[]} read @returns {Step} */
const absent = (element, property, read) =>
  ({run: read, expect: null, problem: found => `This ${element} already exists, with the ${property} ${brief(found)}.`});

/**
 * For each type: what an element is called, its inputs, and the steps that add it.
 * @type {Record<string, {element?: string, inputs: string[], add: (key: string, values: string[]) => Step[]}>}
 */
const types = {
  string: {inputs: ['Value'], add: (key, v) => [{run: ['SET', key, ...v]}]},
  hash: {element: 'field', inputs: ['Field', 'Value'],
    add: (key, v) => [absent('field', 'value', ['HGET', key, v[0]]), {run: ['HSET', key, ...v]}]},
  list: {element: 'element', inputs: ['Value'], add: (key, v) => [{run: ['RPUSH', key, ...v]}]},
  set: {element: 'member', inputs: ['Member'],
    add: (key, v) => [{run: ['SADD', key, ...v], expect: 1, problem: () => 'This member already exists.'}]},
  zset: {element: 'member', inputs: ['Score', 'Member'],
    add: (key, v) => [absent('member', 'score', ['ZSCORE', key, v[1]]), {run: ['ZADD', key, ...v]}]},
  stream: {element: 'entry', inputs: ['Field', 'Value'], add: (key, v) => [{run: ['XADD', key, '*', ...v]}]},
  JSON: {inputs: ['Value'], add: (key, v) => [{run: ['JSON.SET', key, '$', ...v]}]},
};

/** @param {string} type @param {string} key @returns {(string|number)[][]} */
const needs = (type, key) => commands([hasType(key, type), ...types[type].add(key, types[type].inputs.map(() => ''))]);

/** @param {string} label */
const input = label => bytesInput({label, lines: label === 'Value'});

/**
 * Shows a form until save succeeds.
 * @param {string} title @param {Node[]} content @param {string} action @param {() => Promise<void>} save
 */
export function dialog(title, content, action, save) {
  const result = h('div');
  /** @param {Event} e */
  function onsubmit(e) {
    e.preventDefault();
    return attempt(result, async () => {
      await save();
      box.close();
    });
  }
  const box = h('dialog', {onclose: () => box.remove()}, h('h2', {}, title), h('form', {onsubmit}, content, result,
    h('button', 'main', action), ' ', h('button', {type: 'button', onclick: () => box.close()}, 'Cancel')));
  document.body.append(box);
  box.showModal();
}

/** Reports whether the user may create a key with one of these names. @param {string[]} keys @returns {Promise<boolean>} */
export async function mayAddKey(keys) {
  return (await Promise.all(keys.flatMap(key => Object.keys(types).map(type => may(...needs(type, key)))))).includes(true);
}

/** @param {number} db @returns {void} */
export function addKey(db) {
  const name = input('Name'), fields = h('div');
  /** @type {ReturnType<typeof input>[]} */
  let inputs = [];
  function draw() {
    inputs = types[type.value].inputs.map(input);
    fields.replaceChildren(...inputs.map(i => i.element));
  }
  const type = h('select', {onchange: draw}, Object.keys(types).map(text => h('option', {}, text)));
  draw();
  dialog('New key', [name.element, h('label', {}, 'Type ', type), fields], 'Add', async () => {
    const key = name.value();
    if (!key) throw new Error('Enter a name.');
    await change({db, key}, [hasType(key, 'none'), ...types[type.value].add(key, inputs.map(i => i.value()))]);
    location.hash = link('keys', db, key);
  });
}

/**
 * Returns a button that adds an element, or '' if the type has none.
 * @param {import('./change.js').KeyView} view @returns {Node|string}
 */
export function addButton(view) {
  const {key, type} = view, {element, inputs: labels, add} = types[type] ?? {};
  if (!element) return '';
  function onclick() {
    const inputs = labels.map(input);
    dialog(`New ${element}`, inputs.map(i => i.element), 'Add', async () => {
      await change(view, [hasType(key, type), ...add(key, inputs.map(i => i.value()))]);
      await view.done(`The ${element} is added.`);
    });
  }
  return offer(h('button', {onclick}, `Add ${element} …`), ...needs(type, key));
}
