// The slots of a cluster.

import {toBytes} from './api.js';

/** slotOf returns the slot of a text without a hash tag: its CRC16, as in Redis Cluster. @param {string} text @returns {number} */
function slotOf(text) {
  let sum = 0;
  for (const byte of toBytes(text)) {
    sum ^= byte.charCodeAt(0) << 8;
    for (let bit = 0; bit < 8; bit++) sum = (sum << 1 ^ (sum & 0x8000 ? 0x1021 : 0)) & 0xffff;
  }
  return sum % 16384;
}

/** The least number of each slot, as far as they have been tried. @type {Map<number, number>} */
const tags = new Map();
let tried = 0;

/** slotTag returns the least positive number in the slot of a key without a hash tag. @param {string} key @returns {number} */
export function slotTag(key) {
  const slot = slotOf(key);
  while (!tags.has(slot)) {
    const its = slotOf(String(++tried));
    if (!tags.has(its)) tags.set(its, tried);
  }
  return /** @type {number} */ (tags.get(slot));
}
