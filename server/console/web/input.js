// A form field that can hold any bytes.

import {h} from './dom.js';
import {escape, unescape, prose} from './text.js';

/**
 * bytesInput returns a labelled field. With its switch on, the text has the escapes of redis-cli, such as \xff and \n. The switch is on
 * from the start for a value that a text field would change or hide.
 * @param {{label: string, value?: string, lines?: boolean, hint?: string, placeholder?: string}} options lines allows line breaks
 * @returns {{element: HTMLElement, field: HTMLInputElement, value: () => string, lines: () => string[]}}
 */
export function bytesInput({label, value = '', lines = false, hint, placeholder}) {
  /** @param {string} text */
  const isPlain = text => prose(text) === text && (lines || !text.includes('\n'));
  const field = h(lines ? 'textarea' : 'input', {'aria-label': label, spellcheck: 'false', autocapitalize: 'off', placeholder,
    value: isPlain(value) ? value : escape(value), rows: lines && Math.min(12, value.split('\n').length + 1)});
  let typed = false;
  field.addEventListener('input', () => { typed = true; });
  // The switch converts the value that the field began with. It does not convert what the user has typed, which may be escapes already.
  const escaped = h('input', {type: 'checkbox', checked: !isPlain(value), tabindex: -1, onchange: () => {
    if (typed) return;
    escaped.checked ||= !isPlain(value);
    field.value = escaped.checked ? escape(value) : value;
  }});
  field.addEventListener('keydown', (/** @type {KeyboardEvent} */ e) => { if (e.altKey && e.code === 'KeyX') escaped.click(); });
  /** @param {string} text */
  const read = text => escaped.checked ? unescape(text) : text;
  return {
    element: h('div', 'bytes', h('label', {}, h('b', {}, label), hint && ' ' + hint, field),
      h('label', {class: 'escapes', title: 'Read \\xff, \\n and \\\\ as redis-cli does (Alt X)'}, escaped, '\\x escapes')),
    field,
    value: () => read(field.value),
    lines: () => field.value.split('\n').map(read),
  };
}
