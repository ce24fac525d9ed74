// Values of each type as people think of them. A page of a big one is so short that the server copies little.
// @ts-nocheck: untyped, but typed files import it.

import {run, one, Reply} from './api.js';
import {h, attempt, note, thead} from './dom.js';
import {show, prose} from './text.js';
import {number, clock, bytes, seconds} from './format.js';
import {decodeMessagePack} from './msgpack.js';
import {searchable} from './search.js';

const pageBytes = 256 << 10;
const longest = 64 << 10; // bytes of a string that are shown

// page returns how many of a value's elements are read at once.
const page = (size, length) => Math.max(1, Math.min(100, Math.floor(pageBytes * length / Math.max(size, 1))));

// pages shows rows of a long value with buttons for the next and the previous ones. read(position) returns {rows, next}; a
// position may be an index or a cursor. With start, the position of the very first row, the value can be searched.
export function pages({box, title, heads, start = null, first = start, read, more}) {
  const body = h('tbody'), result = h('div'), before = [];
  let here = first, next = null, latest = 0;
  const search = searchable(read, () => { before.length = 0; go(start); });
  const back = h('button', {onclick: () => go(before.pop())}, '← Back'), on = h('button', {onclick: () => { before.push(here); go(next); }}, 'More →');
  async function go(position) {
    await attempt(result, async () => {
      here = position;
      const mine = ++latest, answer = await search.read(position);
      if (mine !== latest) return;
      next = answer.next;
      body.replaceChildren(...answer.rows);
      if (!answer.rows.length) body.append(h('tr', {}, h('td', {class: 'empty', colspan: heads.length}, next == null ? 'Nothing here.' : 'Nothing so far.')));
      back.disabled = !before.length;
      on.disabled = next == null;
      buttons.hidden = !before.length && next == null;
    });
  }
  const buttons = h('p', 'pages', back, ' ', on);
  box.replaceChildren(h('div', 'tools', h('h2', {}, title), more, start != null && search.field), result, h('div', 'scroll', h('table', 'value',
    thead(heads.map(([text]) => text), i => heads[i][1]), body)), buttons);
  return go(first);
}

// editable shows a text that can be changed where it stands.
export function editable(text, writable, save) {
  const cell = h('td', 'value', h('span', 'text', pretty(text)));
  if (!writable || !isText(text) || text.length > longest) return cell;
  const edit = () => {
    const field = h('textarea', {rows: Math.min(12, text.split('\n').length + 1), value: text, 'aria-label': 'New value'});
    const result = h('div');
    cell.replaceChildren(field, h('p', {}, h('button', {class: 'main', onclick: () => attempt(result, () => save(field.value))}, 'Save'), ' ',
      h('button', {onclick: () => cell.replaceChildren(h('span', 'text', pretty(text)), button)}, 'Cancel')), result);
    field.focus();
  };
  const button = h('button', {class: 'plain edit', onclick: edit}, 'Edit');
  cell.append(button);
  return cell;
}

// isText reports whether a browser's text field gives a value back unchanged.
const isText = text => !/[\x00-\x08\x0b-\x1f\x7f]|[\udc80-\udcff](?<![\ud800-\udbff].)/.test(text);

// pretty indents JSON, and shows everything else as it is.
function pretty(text) {
  if (/^\s*[[{]/.test(text) && text.length < longest) {
    try {
      JSON.parse(text);
      return prose(indent(text));
    } catch { /* it only looks like JSON */ }
  }
  return unpacked(text);
}

// unpacked decodes MessagePack, with a button that switches to the raw bytes, and shows everything else as it is.
function unpacked(text) {
  const decoded = text.length < longest && decodeMessagePack(text);
  if (!decoded) return show(text);
  const forms = [indent(decoded), show(text)], view = h('span', 'packed', forms[0]);
  return h('span', {}, view, h('button', {class: 'plain edit', title: 'Switch between decoded and raw',
    onclick: () => { view.textContent = forms.reverse()[0]; }}, 'MessagePack'));
}

// indent changes only the white space of valid JSON. Printing the parsed value would round numbers, reorder keys and drop
// repeated ones.
export function indent(json) {
  let depth = 0;
  const newline = () => '\n' + '  '.repeat(Math.min(depth, 40));
  return json.replace(/"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g, token => {
    switch (token) {
      case '{': case '[': depth++; return token + newline();
      case '}': case ']': depth--; return newline() + token;
      case ',': return token + newline();
      case ':': return ': ';
      default: return token[0] === '"' ? token : token.replace(/\s/g, '');
    }
  });
}

// cell shows a text that cannot be changed.
const cell = (text, kind) => h('td', kind, unpacked(text));

// act is a button at the end of a row.
const act = (title, result, f) => h('td', 'number', h('button', {class: 'plain danger', onclick: () => attempt(result, f)}, title));

export const values = {
  async string({db, key, box, change, writable}) {
    const [length, text] = await run([['STRLEN', key], ['GETRANGE', key, 0, longest - 1]], db);
    if (text instanceof Reply) throw text;
    const distinct = text.startsWith('HYLL') && await one(['PFCOUNT', key], db).catch(() => null); // any string may start so
    if (typeof distinct === 'number') {
      return box.replaceChildren(h('h2', {}, 'HyperLogLog'), h('p', {}, `About ${number(distinct)} distinct elements.`));
    }
    const whole = length <= longest;
    const value = whole ? editable(text, writable, next => change('The value is changed.', ['SET', key, next, 'IFEQ', text, 'KEEPTTL'],
      ['SET', key, text, 'IFEQ', next, 'KEEPTTL'])) : cell(text, 'value text');
    box.replaceChildren(h('h2', {}, `String of ${bytes(length)}`), h('table', {}, h('tr', {}, value)), whole ? '' : note(`The first ${bytes(longest)} are shown.`));
  },

  // A hash with the bookkeeping fields of a session shows these in words.
  async hash({db, key, size, box, change, writable}) {
    const length = await one(['HLEN', key], db), result = h('div');
    await pages({box, start: '0', title: `${number(length)} fields`, heads: [['Field'], ['Value'], ['']], more: result, read: async cursor => {
      const [next, list] = await one(['HSCAN', key, cursor, 'COUNT', page(size, length)], db), rows = [];
      const isSession = ['_c', '_a', '_i', '_v'].every(f => list.includes(f));
      for (let i = 0; i < list.length; i += 2) {
        const [field, value] = [list[i], list[i + 1]];
        if (isSession && book[field]) {
          const [title, write] = book[field];
          rows.push([' ' + field, h('tr', {}, h('td', {class: 'soft', title: field}, title), h('td', {}, write(value)), h('td'))]);
          continue;
        }
        rows.push([field, h('tr', {}, cell(field, 'key'), editable(value, writable, v => change(`${show(field)} is changed.`, ['HSET', key, field, v], ['HSET', key, field, value],
          {read: ['HGET', key, field], before: value, after: v})),
          writable && act('Delete', result, () => change(`${show(field)} is deleted.`, ['HDEL', key, field], ['HSET', key, field, value])))]);
      }
      return {rows: rows.sort((a, b) => a[0] < b[0] ? -1 : 1).map(r => r[1]), next: next === '0' ? null : next};
    }});
  },

  async list({db, key, size, box, change, writable}) {
    const length = await one(['LLEN', key], db), count = page(size, length);
    await pages({box, start: 0, title: `${number(length)} elements`, heads: [['Index', true], ['Value']], read: async from => {
      const list = await one(['LRANGE', key, from, from + count - 1], db);
      return {next: from + count < length ? from + count : null, rows: list.map((v, i) => h('tr', {}, h('td', 'number', from + i),
        editable(v, writable, next => change(`Element ${from + i} is changed.`, ['LSET', key, from + i, next], ['LSET', key, from + i, v],
          {read: ['LINDEX', key, from + i], before: v, after: next}))))};
    }});
  },

  async set({db, key, size, box, change, writable}) {
    const length = await one(['SCARD', key], db), result = h('div');
    await pages({box, start: '0', title: `${number(length)} members`, heads: [['Member'], ['']], more: result, read: async cursor => {
      const [next, list] = await one(['SSCAN', key, cursor, 'COUNT', page(size, length)], db);
      return {next: next === '0' ? null : next, rows: list.sort().map(m => h('tr', {}, cell(m, 'key'),
        writable && act('Delete', result, () => change(`${show(m)} is deleted.`, ['SREM', key, m], ['SADD', key, m]))))};
    }});
  },

  async zset({db, key, size, box, change, writable}) {
    const length = await one(['ZCARD', key], db), count = page(size, length), result = h('div');
    const find = h('input', {type: 'search', placeholder: 'Find a member  /', 'aria-label': 'Find a member', onchange: () => attempt(result, async () => {
      const rank = find.value === '' ? 0 : await one(['ZREVRANK', key, find.value], db);
      if (rank == null) throw new Error('No such member.');
      await board(Math.max(0, rank - 5));
    })});
    const board = first => pages({box, start: 0, title: `${number(length)} members, the highest score first`, heads: [['Rank', true], ['Member'], ['Score', true], ['']], first,
      more: [find, result], read: async from => {
        const list = await one(['ZRANGE', key, from, from + count - 1, 'REV', 'WITHSCORES'], db), rows = [];
        for (let i = 0; i < list.length; i += 2) {
          const [member, score] = [list[i], list[i + 1]];
          rows.push(h('tr', member === find.value && 'found', h('td', 'number', from + i / 2 + 1), cell(member, 'key'), h('td', 'number', asTime(score) ?? score),
            writable && act('Delete', result, () => change(`${show(member)} is deleted.`, ['ZREM', key, member], ['ZADD', key, score, member]))));
        }
        return {rows, next: from + count < length ? from + count : null};
      }});
    await board(0);
  },

  async stream({db, key, size, box, change, writable}) {
    const [length, groups] = await run([['XLEN', key], ['XINFO', 'GROUPS', key]], db), count = page(size, length), result = h('div');
    const readers = Array.isArray(groups) ? groups.map(g => Object.fromEntries(Array.from({length: g.length / 2}, (_, i) => [g[2 * i], g[2 * i + 1]]))) : [];
    await pages({box, start: '+', title: `${number(length)} entries, the newest first`, heads: [['Time'], ['Entry'], ['']],
      more: [readers.map(g => h('span', 'tag', `${show(g.name)}: ${number(g.pending)} pending` + (g.lag ? `, ${number(g.lag)} undelivered` : ''))), result],
      read: async from => {
        const list = await one(['XREVRANGE', key, from, '-', 'COUNT', count], db);
        return {next: list.length === count ? '(' + list.at(-1)[0] : null, rows: list.map(([id, fields]) => h('tr', {},
          h('td', {title: id}, clock(Number(id.split('-')[0]), true), h('small', 'id', ' ' + id)),
          h('td', 'value', fields.map((f, i) => i % 2 ? [unpacked(f), ' '] : h('span', 'soft', show(f) + ' '))),
          writable && act('Delete', result, () => change(`Entry ${id} is deleted.`, ['XDEL', key, id]))))};
      }});
  },
};

const when = ms => asTime(ms) ?? ms;

// book says what the fields are in which the pattern library keeps a session's own facts.
const book = {_c: ['began', when], _a: ['absolute expiry', when], _i: ['idle timeout', ms => seconds(ms / 1000)], _v: ['version', String], _m: ['index position', show]};

// asTime shows a score that is a time of this decade as one: locks, sessions and queues have such scores.
function asTime(score) {
  const n = Number(score);
  if (!Number.isInteger(n) || n < 1.6e12 || n > 2.2e12) return null;
  const left = (n - Date.now()) / 1000;
  return `${clock(n, true)} (${left > 0 ? 'in ' + seconds(Math.round(left)) : seconds(Math.round(-left)) + ' ago'})`;
}
