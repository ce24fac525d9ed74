// The text of the key search: a prefix, or a glob pattern if it has an unescaped *, ? or [. In both, \xNN is one byte, since a
// text field and a URL cannot hold every byte.

import {toBytes, fromBytes} from './api.js';
import {hexEscaped} from './text.js';
import {link} from './route.js';

/** Returns the address of the list of keys with a prefix. @param {number} db @param {string} prefix @returns {string} */
export function prefixLink(db, prefix) {
  const text = hexEscaped(prefix.replace(/[\\*?[]/g, '\\$&'));
  return link('keys', db) + '?search=' + encodeURIComponent(text);
}

/** @param {string} text @returns {{prefix: string, pattern: string}} the prefix is empty for a glob pattern */
export function parseSearch(text) {
  /** @type {(hex: string) => string} */
  const byte = hex => String.fromCharCode(parseInt(hex, 16));
  /** @type {string} */
  const bytes = toBytes(text);
  if (/[*?[]/.test(text.replace(/\\./g, ''))) {
    return {prefix: '', pattern: fromBytes(bytes.replace(/\\(?:x([0-9a-fA-F]{2})|.)/g, (all, hex) => hex ? '\\' + byte(hex) : all))};
  }
  const prefix = fromBytes(bytes.replace(/\\(?:x([0-9a-fA-F]{2})|([\\*?[]))/g, (_, hex, c) => c ?? byte(hex)));
  return {prefix, pattern: prefix.replace(/[\\*?[]/g, '\\$&') + '*'};
}
