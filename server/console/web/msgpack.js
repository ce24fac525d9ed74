// Decodes MessagePack for display. It writes text directly, so 64-bit integers and the order of keys survive.

import {toBytes, fromBytes} from './api.js';

const maxDepth = 64;

/**
 * Returns a value in JSON notation if it is exactly one MessagePack map or array, and null otherwise. Scalars are left
 * alone: every ASCII character is one.
 * @param {string} text @returns {string|null}
 */
export function decodeMessagePack(text) {
  const raw = toBytes(text);
  if (!/^[\x80-\x9f\xdc-\xdf]/.test(raw)) return null;
  const view = new DataView(Uint8Array.from(raw, c => c.charCodeAt(0)).buffer);
  let at = 0;

  /** Consumes n bytes and returns their offset. @param {number} n @returns {number} */
  function take(n) {
    if (n > raw.length - at) throw new RangeError('truncated');
    at += n;
    return at - n;
  }
  /** @type {(n: number) => string} */
  const hex = n => '0x' + [...raw.slice(take(n), at)].map(c => c.charCodeAt(0).toString(16).padStart(2, '0')).join('');
  /** Reads a length of 2**power bytes. @type {(power: number) => number} */
  const length = power => Number(hex(1 << power));
  /** @type {(n: number) => string} */
  const string = n => JSON.stringify(fromBytes(raw.slice(take(n), at)));
  /** @type {(n: number) => string} */
  const extension = n => `ext${view.getInt8(take(1))}(${hex(n)})`;

  /** @param {number} n @param {boolean} isMap @param {number} depth @returns {string} */
  function container(n, isMap, depth) {
    if (depth > maxDepth) throw new RangeError('too deep');
    const items = [];
    while (items.length < n) items.push(value(depth + 1) + (isMap ? ':' + value(depth + 1) : ''));
    return isMap ? `{${items}}` : `[${items}]`;
  }

  /** @param {number} depth @returns {string} */
  function value(depth) {
    const tag = view.getUint8(take(1));
    if (tag <= 0x7f) return String(tag);
    if (tag <= 0x9f) return container(tag & 15, tag <= 0x8f, depth);
    if (tag <= 0xbf) return string(tag & 31);
    if (tag === 0xc0) return 'null';
    if (tag === 0xc1) throw new RangeError('reserved tag');
    if (tag <= 0xc3) return String(tag === 0xc3);
    if (tag <= 0xc6) return `bin(${hex(length(tag - 0xc4))})`;
    if (tag <= 0xc9) return extension(length(tag - 0xc7));
    if (tag === 0xca) return String(view.getFloat32(take(4)));
    if (tag === 0xcb) return String(view.getFloat64(take(8)));
    if (tag <= 0xcf) return String(BigInt(hex(1 << (tag - 0xcc))));
    if (tag <= 0xd3) return String(BigInt.asIntN(8 << (tag - 0xd0), BigInt(hex(1 << (tag - 0xd0)))));
    if (tag <= 0xd8) return extension(1 << (tag - 0xd4));
    if (tag <= 0xdb) return string(length(tag - 0xd9));
    if (tag <= 0xdf) return container(length(1 + (tag & 1)), tag >= 0xde, depth);
    return String(tag - 256);
  }

  try {
    const decoded = value(0);
    return at === raw.length ? decoded : null;
  } catch (e) {
    if (e instanceof RangeError) return null;
    throw e;
  }
}
