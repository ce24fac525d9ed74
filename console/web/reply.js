// Replies of commands, shown as redis-cli does.
// @ts-nocheck: not annotated, but imported by files that are.

import {Reply} from './api.js';
import {h, show} from './dom.js';

export function reply(value) {
  if (value instanceof Reply) return h('code', {class: 'reply error'}, show(value.message));
  if (value === null) return h('code', {class: 'reply nil'}, 'nil');
  if (typeof value === 'number') return h('code', {class: 'reply number'}, value);
  if (!Array.isArray(value)) return h('code', {class: 'reply'}, show(value));
  if (value.length === 0) return h('code', {class: 'reply nil'}, 'an empty list');
  return h('ol', {class: 'reply'}, value.map(v => h('li', {}, reply(v))));
}
