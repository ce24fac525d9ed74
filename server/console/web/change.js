// Every write from the page of a key, and every Undo, is a list of steps that the server runs at once or not at all. A step that expects a
// reply is a guard: it compares the key with what the user saw.

import {request, toBytes, decode, Reply} from './api.js';
import {h} from './dom.js';
import {show, cut} from './text.js';

/** @typedef {(string|number)[]} Command */
/** @typedef {string|number|null} Scalar */
/**
 * @typedef {object} Step
 * @property {Command} run
 * @property {Scalar} [expect]
 * @property {(found: Scalar) => string} [problem] explains another reply
 */
/**
 * What the parts of a key's page share.
 * @typedef {object} KeyView
 * @property {number} db
 * @property {string} key
 * @property {string} type
 * @property {number} size in bytes; 0 if unknown
 * @property {HTMLElement} box for the value. It stays while the key is reloaded
 * @property {boolean} writable false if the page offers no write, whatever the user's permissions are
 * @property {() => Promise<void>} reload
 * @property {(text: string, undo?: () => Promise<unknown>, undone?: string) => Promise<void>} done reports a write, and reloads
 */

/** Conflict says that a guard has failed, so nothing was written. */
export class Conflict extends Error {
  /** @param {Step} step @param {Scalar} [found] undefined if it is too large to show */
  constructor(step, found) {
    super(found === undefined ? 'Another client has changed this value. It is now too large to show.'
      : step.problem?.(found) ?? 'Another client has changed this key.');
    this.step = step;
    this.found = found;
  }
}

/** NotKept says that a key was not deleted, and why its value cannot be kept for Undo. */
export class NotKept extends Error {}

/** Writes a value for a message. @param {Scalar} value @returns {string} */
export const brief = value => cut(show(value), 200);

/**
 * Returns a guard whose conflict shows both values.
 * @param {string} what @param {Command} read @param {Scalar} seen @param {(value: Scalar) => string} [write] @returns {Step}
 */
export const unchanged = (what, read, seen, write = brief) => ({run: read, expect: seen,
  problem: found => found === null ? `There is no ${what} any more.`
    : seen === null ? `Another client has set the ${what} to ${write(found)}.`
      : `Another client has changed the ${what} from ${write(seen)} to ${write(found)}.`});

/** Returns a guard of the key's type, which is 'none' if it must not exist. @param {string} key @param {string} type @returns {Step} */
export const hasType = (key, type) => ({run: ['TYPE', key], expect: type,
  problem: found => found === 'none' ? 'The key no longer exists.'
    : type === 'none' ? `This key already exists: it is a ${found}.` : `Another client has replaced the ${type} by a ${found}.`});

/** Returns the steps that set an expiry, unless it has passed. @param {string} key @param {Scalar} at @returns {Step[]} */
export const expireAt = (key, at) => Number(at) < 0 ? [{run: ['PERSIST', key]}] : [{run: ['PEXPIREAT', key, String(at)]},
  {run: ['EXISTS', key], expect: 1, problem: () => 'The earlier time to live of the key has passed.'}];

/** Returns what to pass to offer and may. @param {Step[]} steps @returns {Command[]} */
export const commands = steps => steps.map(step => step.run);

/** Returns a text that no key holds. @returns {string} */
export const unique = () => crypto.getRandomValues(new BigUint64Array(2)).join('-');

/**
 * Runs steps on a key, and returns their replies. If it throws anything but a Refused that is unknown, nothing was written.
 * @param {{db: number, key: string}} target @param {Step[]} steps
 * @param {{Delete?: string, Restore?: string, Rebuild?: boolean}} [more] see server/console/change.go
 * @returns {Promise<any[]>}
 */
export async function change({db, key}, steps, more) {
  const Steps = steps.map(({run, expect}) => ({Run: run.map(a => toBytes(String(a))),
    Expect: expect === undefined ? '' : expect === null ? 'nil' : toBytes('=' + expect)}));
  const {Failed, Replies, Problem} = await request('change', {DB: db, Key: toBytes(key), Steps, ...more});
  const replies = decode(Replies ?? []), [found] = replies, step = steps[Failed];
  if (Failed < 0) return replies;
  if (Problem) throw more?.Delete ? new NotKept(Problem) : new Error(Problem);
  if (!(found instanceof Reply)) throw step ? new Conflict(step, found) : new Error('The key no longer exists.');
  if (found.message.startsWith('WRONGTYPE')) throw new Error('Another client has replaced the key by one of another type.');
  throw found.message === 'ERR the value is too large' && step?.expect !== undefined ? new Conflict(step) : found;
}

/**
 * Adds to the error of an Undo a button that saves what the Undo holds. The key may have moved to a node whose console does not have it.
 * @param {Error} error @param {string} file its name @param {() => Promise<string>} read returns a string of bytes @param {string} [hint]
 * @returns {Error}
 */
export function withDownload(error, file, read, hint = '') {
  const note = h('span', {}, hint);
  const onclick = () => read().then(bytes => {
    const href = URL.createObjectURL(new Blob([Uint8Array.from(bytes, c => c.charCodeAt(0))]));
    h('a', {href, download: file}).click();
    setTimeout(() => URL.revokeObjectURL(href), 60e3);
  }, e => { note.textContent = e.message; });
  return Object.assign(error, {rescue: h('span', 'below', h('button', {onclick}, 'Download the old value'), note)});
}
