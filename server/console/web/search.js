// Search inside a collection. The page filters what it reads, so values match as they are shown, also when decoded.

import {h} from './dom.js';

/** @typedef {{rows: HTMLElement[], next: string|number|null}} Page */
/** @typedef {(position: string|number) => Promise<Page>} Read */

const maxPages = 200, enough = 100;

/** The text of a node without its buttons. @param {Node} node @returns {string} */
const shown = node => node.nodeName === 'BUTTON' ? '' : node.nodeValue ?? [...node.childNodes].map(shown).join('');

/** @param {HTMLElement} row @param {string} text in lower case @returns {boolean} */
const matches = (row, text) => [...row.querySelectorAll('.key, .id, .value')]
  .some(cell => shown(cell).toLowerCase().includes(text));

/**
 * Returns a search field, and read limited to the rows that match it.
 * @param {Read} read @param {() => void} restart @returns {{field: HTMLElement, read: Read}}
 */
export function searchable(read, restart) {
  let query = '';
  const apply = () => { query = field.value.toLowerCase(); restart(); };
  const field = h('input', {type: 'search', 'aria-label': 'Search in this key', placeholder: 'Search in this key',
    onchange: apply, oninput: () => field.value || apply()});
  return {field, async read(position) {
    const text = query;
    if (!text) return read(position);
    /** @type {Page} */
    const found = {rows: [], next: position};
    for (let n = 0; n < maxPages && found.next != null && found.rows.length < enough; n++) {
      const {rows, next} = await read(found.next);
      found.rows.push(...rows.filter(row => matches(row, text)));
      found.next = next;
      if (text !== query || !field.isConnected) break;
    }
    return found;
  }};
}
