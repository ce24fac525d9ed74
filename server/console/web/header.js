// What the header comments of functions and scripts declare.

import {command, request, toBytes, fromBytes} from './api.js';
import {h} from './dom.js';
import {show} from './text.js';
import {link} from './route.js';

/** @param {string} name */
export const isScript = name => /^[0-9a-f]{40}$/.test(name);

/** @type {(sha: string, label: string) => unknown[]} */
export const scriptLink = (sha, label) => [h('a', {href: link('functions', sha)}, show(label)),
  !sha.startsWith(label) && h('span', 'soft', ' ' + sha.slice(0, 8))];

/** @type {(name: string, source: string, call?: object) => Promise<any>} */
export const header = (name, source, call) => request('header', {Source: source, Name: isScript(name) ? '' : name, Call: call});

/**
 * Returns all keys of a call, with those that have templates.
 * @type {(name: string, source: string, prefix: string, keys: string[], args: string[]) => Promise<string[]>}
 */
export const buildKeys = async (name, source, prefix, keys, args) =>
  (await header(name, source, {Prefix: toBytes(prefix), Keys: keys.map(toBytes), Args: args.map(toBytes)})).built
    .map((/** @type {string} */ key) => fromBytes(atob(key)));

/**
 * declaredErrors returns a function that looks up the codes in a function's `@error` lines, once per function.
 * @returns {(name: string) => Promise<string[]>}
 */
export function declaredErrors() {
  const known = new Map();
  return name => {
    if (!known.has(name)) {
      known.set(name, command('SCRIPT', 'SHOW', name).then(source => header(name, source)).then(h => h.errors, () => []));
    }
    return known.get(name);
  };
}
