// Replies of commands, shown as redis-cli does.
// @ts-nocheck: untyped, but typed files import it.

import {Reply, Marked} from './api.js';
import {h} from './dom.js';
import {quote, prose} from './text.js';

// reply shows a reply. Those of runToShow are exact: the others do not tell a status or a large integer from a string.
export function reply(value) {
  if (value instanceof Reply) return h('code', 'reply error', '(error) ' + prose(value.message));
  if (value === null) return h('code', 'reply nil', '(nil)');
  if (typeof value === 'number') return h('code', 'reply number', `(integer) ${value}`);
  if (typeof value === 'string') return h('code', 'reply', quote(value));
  if (value instanceof Marked) return marked(value);
  if (value.length === 0) return h('code', 'reply nil', '(empty array)');
  return h('ol', 'reply', value.map(v => h('li', v instanceof Marked && v.kind === 'elements' && 'more', reply(v))));
}

function marked({kind, text, more}) {
  const rest = what => more > 0 && h('span', 'soft', ` ${more.toLocaleString('en')} more ${what} are not shown.`);
  if (kind === 'integer') return h('code', 'reply number', `(integer) ${text}`);
  if (kind === 'elements') return rest('elements');
  return h('code', 'reply', kind === 'text' ? prose(text) : quote(text), rest('bytes'));
}
