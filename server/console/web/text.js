// Byte strings as text, by the conventions of redis-cli. Two strings that differ never look the same.

import {toBytes, fromBytes} from './api.js';

/** @type {Record<string, string>} */
const escapes = {n: '\n', r: '\r', t: '\t', b: '\b', a: '\x07'};
const letters = new Map(Object.entries(escapes).map(([letter, c]) => [c, letter]));

// Control characters, invisible ones, spaces other than U+0020, and bytes that are not UTF-8.
const unprintable = /(?! )[\p{C}\p{Z}]/gu;

/** @param {string} c @returns {string} */
const hex = c => [...toBytes(c)].map(byte => '\\x' + byte.charCodeAt(0).toString(16).padStart(2, '0')).join('');

/** Writes each byte of an unprintable character as \xNN. @param {string} text @returns {string} */
export const hexEscaped = text => text.replace(unprintable, hex);

/** Writes the inside of a quoted string. @param {string} text @returns {string} */
export const escape = text => text.replace(/["\\]/g, '\\$&').replace(unprintable, c => letters.has(c) ? '\\' + letters.get(c) : hex(c));

/** Reads the inside of a quoted string. @param {string} text @returns {string} */
export const unescape = text => fromBytes(toBytes(text).replace(/\\(?:x([0-9a-fA-F]{2})|(.))/gs,
  (/** @type {string} */ _, /** @type {string} */ code, /** @type {string} */ c) =>
    code ? String.fromCharCode(parseInt(code, 16)) : escapes[c] ?? c));

/** @param {string} text @returns {string} */
export const quote = text => `"${escape(text)}"`;

/** Writes a name or a value. Quotes are left out where that is unambiguous. @param {string|number|null} value @returns {string} */
export function show(value) {
  if (value === null) return '(nil)';
  const text = String(value);
  return /^$|^[" ]| $| {2}|\\|^\(nil\)$/.test(text) || text.search(unprintable) >= 0 ? quote(text) : text;
}

/** Writes arguments as a line that split reads back. @param {(string|number)[]} args @returns {string} */
export const words = args => args.map(String).map(a => /[ "']/.test(a) ? quote(a) : show(a)).join(' ');

/** Writes a message or a report, whose line breaks and tabs stay. @param {string} text @returns {string} */
export const prose = text => String(text).replaceAll('\r\n', '\n').replace(unprintable, c => c === '\n' || c === '\t' ? c : hex(c));

/** Shortens a text that is ready to be shown. @param {string} text @param {number} length @returns {string} */
export const cut = (text, length) => text.length > length ? text.slice(0, length).replace(/[\ud800-\udbff]$/, '') + '…' : text;

/** Splits a line by the quoting rules of redis-cli. @param {string} line @returns {string[]} */
export function split(line) {
  const word = /([^ \t"']*)(?:"((?:[^"\\]|\\.)*)"|'((?:\\'|[^'])*)')?(?:[ \t]+|$)/y;
  const text = line.replace(/^[ \t]+/, ''), args = [];
  while (word.lastIndex < text.length) {
    const match = word.exec(text);
    if (!match) throw new Error('Unbalanced quotes, or no space after a closing quote.');
    const [, bare, double = '', single = ''] = match;
    args.push(bare + unescape(double) + single.replaceAll("\\'", "'"));
  }
  return args;
}
