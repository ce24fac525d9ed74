// Edits and deletions of one element of a key, with their Undo. They guard only that element, so writes to others do not disturb them.

import {toBytes} from './api.js';
import {h, attempt, ask} from './dom.js';
import {offer, may} from './offer.js';
import {bytesInput} from './input.js';
import {show, cut} from './text.js';
import {change, Conflict, unchanged, hasType, expireAt, commands, brief, unique, withDownload} from './change.js';

/** @typedef {import('./change.js').Step} Step */
/** @typedef {import('./change.js').KeyView} KeyView */

/**
 * A value that can be edited.
 * @typedef {object} Place
 * @property {string} name as a sentence begins with it
 * @property {string} what as it follows "the"
 * @property {(string|number)[]} read
 * @property {(text: string) => Step} write
 * @property {Step[]} [around] guards that tell the place from another one with the same value
 * @property {(reply: string) => string|null} [text] turns a reply of read into what write takes; null if it cannot
 */

/**
 * The deletion of an element.
 * @typedef {object} Removal
 * @property {string} name
 * @property {Step[]} steps
 * @property {(replies: any[]) => Step[]} [back] gets the replies of steps, or none to tell which permissions it needs
 * @property {string} [value] that back writes
 */

/** @param {string} name @returns {string} */
const short = name => cut(show(name), 60);

export const places = {
  /** @type {(key: string) => Place} */
  string: key => ({name: 'The value', what: 'value', read: ['GET', key], write: text => ({run: ['SET', key, text, 'KEEPTTL']})}),
  /** @type {(key: string, field: string) => Place} */
  hash: (key, field) => ({name: short(field), what: `field ${short(field)}`, read: ['HGET', key, field],
    write: text => ({run: ['HSETEX', key, 'KEEPTTL', 'FIELDS', 1, field, text]})}),
  /** @type {(key: string, index: number, around?: Step[]) => Place} */
  list: (key, index, around) => ({name: `Element ${index}`, what: `element ${index}`, read: ['LINDEX', key, index], around,
    write: text => ({run: ['LSET', key, index, text]})}),
  /** @type {(key: string, member: string) => Place} */
  zset: (key, member) => ({name: `The score of ${short(member)}`, what: `score of ${short(member)}`, read: ['ZSCORE', key, member],
    write: text => ({run: ['ZADD', key, text, member]})}),
};

/** @param {Place} place @param {string|null} seen @returns {Step} */
const holds = (place, seen) => unchanged(place.what, place.read, seen, value => brief(place.text?.(String(value)) ?? value));

/**
 * Returns guards of an element's neighbours, since a push or a pop can move an equal value to its index. An append disturbs the last
 * element only if it equals the previous one.
 * @type {(key: string, index: number, at: (index: number) => string|null) => Step[]}
 */
export const neighbours = (key, index, at) => [index - 1, index + 1]
  .filter(i => i >= 0 && (at(i) !== null || at(index - 1) === at(index))).map(i => holds(places.list(key, i), at(i)));

export const removals = {
  /** @type {(key: string, field: string, value: string) => Removal} */
  hash: (key, field, value) => ({name: short(field), value,
    steps: [holds(places.hash(key, field), value), {run: ['HPEXPIRETIME', key, 'FIELDS', 1, field]}, {run: ['HDEL', key, field]}],
    back: ([, expiry]) => [holds(places.hash(key, field), null), {run: ['HSET', key, field, value]}, ...expiry?.[0] > 0 ? [
      {run: ['HPEXPIREAT', key, expiry[0], 'FIELDS', 1, field]},
      {run: ['HEXISTS', key, field], expect: 1, problem: () => 'The time to live of the field has passed.'}] : []]}),

  /** @type {(key: string, member: string) => Removal} */
  set: (key, member) => ({name: short(member),
    steps: [{run: ['SREM', key, member], expect: 1, problem: () => `There is no member ${short(member)} any more.`}],
    back: () => [{run: ['SADD', key, member], expect: 1, problem: () => 'Another client has added this member again.'}]}),

  /** @type {(key: string, member: string, score: string) => Removal} */
  zset: (key, member, score) => ({name: short(member), value: score,
    steps: [holds(places.zset(key, member), score), {run: ['ZREM', key, member]}],
    back: () => [holds(places.zset(key, member), null), {run: ['ZADD', key, score, member]}]}),

  /**
   * Lists remove and insert only by value, so a unique one stands in during the change. The position is that next to the neighbour: the
   * previous element, or for the first one the next, if any.
   * @type {(key: string, index: number, value: string, neighbour: string|null, around: Step[]) => Removal}
   */
  list(key, index, value, neighbour, around) {
    const mark = unique(), at = Math.max(index - 1, 0);
    const beside = holds(places.list(key, at), neighbour);
    return {name: `Element ${index}`, value,
      steps: [holds(places.list(key, index), value), ...around,
        {run: ['LSET', key, index, mark]}, {run: ['LREM', key, 1, mark]}],
      back: () => index === 0 ? [beside, {run: ['LPUSH', key, value]}] : [beside, {run: ['LSET', key, at, mark]},
        {run: ['LINSERT', key, 'AFTER', mark, value]}, {run: ['LSET', key, at, String(neighbour)]}]};
  },

  /** @type {(key: string, id: string) => Removal} */
  stream: (key, id) => ({name: `Entry ${id}`,
    steps: [{run: ['XDEL', key, id], expect: 1, problem: () => `There is no entry ${id} any more.`}]}),
};

/** Returns an Undo whose conflict shows the value that it keeps. @param {KeyView} view @param {Step[]} steps @param {string} [value] */
const undo = (view, steps, value) => () => change(view, steps).catch(e => {
  if (value === undefined) throw e;
  if (e instanceof Conflict) e.message += ` Undo would restore ${brief(value)}.`;
  throw withDownload(e, 'value', async () => toBytes(value));
});

/** Permissions depend only on the command and the key, so all rows share one answer. @param {Step[]} steps */
const needs = steps => commands(steps).map(command => command.slice(0, 2));

/**
 * Returns a button that replaces the content of a cell by an editor.
 * @param {KeyView} view @param {HTMLElement} cell @param {Place} place @param {string} seen the reply of place.read
 * @param {string} [start] the editor's text @returns {HTMLElement}
 */
export function editButton(view, cell, place, seen, start = seen) {
  /** @type {(reply: string) => string|null} */
  const text = place.text ?? (reply => reply);
  function edit() {
    const shown = [...cell.childNodes], input = bytesInput({label: 'New value', value: start, lines: true}), result = h('div');
    const theirs = h('p'), button = h('button', {class: 'main', onclick: () => attempt(result, save)}, 'Save');
    let before = seen;
    async function save() {
      const guard = holds(place, before), old = String(text(before)), {around = []} = place;
      try {
        // The server normalizes scores and JSON, so what Undo must find is read back.
        const stored = (await change(view, [guard, ...around, place.write(input.value()), {run: place.read}])).at(-1);
        await view.done(`${place.name} is changed.`, undo(view, [holds(place, stored), ...around, place.write(old)], old));
      } catch (e) {
        if (e instanceof Conflict && e.step === guard && typeof e.found === 'string' && text(e.found) !== null) {
          before = e.found;
          theirs.replaceChildren(h('span', 'soft', 'Stored now: '), show(text(before)));
          button.textContent = 'Overwrite';
        }
        throw e;
      }
    }
    const cancel = h('button', {onclick: () => before === seen ? cell.replaceChildren(...shown) : view.reload()}, 'Cancel');
    cell.replaceChildren(h('div', 'editing', input.element, result, theirs, h('p', {}, button, ' ', cancel)));
    input.field.focus();
  }
  return offer(h('button', {class: 'plain edit', onclick: edit}, 'Edit'), ...needs([{run: place.read}, place.write('')]));
}

/** @param {string} name @param {string} why @returns {Promise<boolean>} */
export const askWithoutUndo = (name, why) =>
  ask({title: 'Delete without Undo?', content: h('p', {}, `${name}: there is no Undo, because ${why}.`), yes: 'Delete for good'});

/**
 * Returns a button that deletes an element.
 * @param {KeyView} view @param {HTMLElement} result shows a failure @param {Removal} removal @returns {HTMLElement}
 */
export function deleteButton(view, result, {name, steps, back, value}) {
  // A key vanishes with its last element, and so does its time to live.
  const {key} = view, all = [{run: ['PEXPIRETIME', key]}, ...steps, {run: ['TYPE', key]}];
  async function remove() {
    const undoable = back && await may(...needs(back([])));
    const why = back ? 'you may not add it again' : 'a stream cannot take an entry back';
    if (!undoable && !await askWithoutUndo(name, why)) return;
    const [expiry, ...replies] = await change(view, all), type = replies.pop();
    if (!undoable) return view.done(`${name} is deleted.`);
    const [guard, ...writes] = back(replies), expire = type === 'none' && expiry > 0 ? expireAt(key, expiry) : [];
    // The element's guard explains a conflict better than the key's, so it comes first, unless it also writes.
    const guards = value === undefined ? [hasType(key, type), guard] : [guard, hasType(key, type)];
    await view.done(`${name} is deleted.`, undo(view, [...guards, ...writes, ...expire], value));
  }
  async function onclick() {
    result.replaceChildren();
    await attempt(result, remove);
    result.firstElementChild?.scrollIntoView({block: 'nearest'});
  }
  return offer(h('button', {class: 'plain danger', onclick}, 'Delete'), ...needs(all));
}
