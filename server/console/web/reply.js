// Replies of commands, shown as redis-cli does.
// @ts-nocheck: untyped, but typed files import it.

import {Reply} from './api.js';
import {h, show} from './dom.js';

export function reply(value) {
  if (value instanceof Reply) return h('code', 'reply error', show(value.message));
  if (value === null) return h('code', 'reply nil', 'nil');
  if (typeof value === 'number') return h('code', 'reply number', value);
  if (!Array.isArray(value)) return h('code', 'reply', show(value));
  if (value.length === 0) return h('code', 'reply nil', 'an empty list');
  return h('ol', 'reply', value.map(v => h('li', {}, reply(v))));
}
