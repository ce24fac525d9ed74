// Values of each type as people think of them. A page of a big one is so short that the server copies little.
// @ts-nocheck: untyped, but typed files import it.

import {run, one, map, Reply} from './api.js';
import {h, attempt, note, thead} from './dom.js';
import {show, words, prose} from './text.js';
import {may} from './offer.js';
import {number, clock, bytes, seconds} from './format.js';
import {decodeMessagePack} from './msgpack.js';
import {searchable} from './search.js';
import {places, neighbours, removals, editButton, deleteButton} from './elements.js';

const pageBytes = 256 << 10;
const longest = 64 << 10; // bytes of a string that are shown
const lastIndex = 2n ** 64n - 2n; // of an array
const components = 8; // of a vector that are shown

// page returns how many of a value's elements are read at once.
const page = (size, length) => Math.max(1, Math.min(100, Math.floor(pageBytes * length / Math.max(size, 1))));

// pages shows rows of a long value with buttons for the next and the previous ones. read(position) returns {rows, next}; a
// position may be an index or a cursor. With start, the position of the very first row, the value can be searched.
export function pages({box, title, heads, start = null, first = start, read, more}) {
  const body = h('tbody'), result = h('div'), before = [];
  let here = first, next = null, latest = 0;
  const search = searchable(read, () => { before.length = 0; go(start); });
  const back = h('button', {'data-repeat': true, onclick: () => go(before.pop())}, '← Back');
  const on = h('button', {'data-repeat': true, onclick: () => { before.push(here); return go(next); }}, 'More →');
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

// editable shows a text that can be changed where it stands: see Place in elements.js.
function editable(view, place, text, kind = 'value') {
  const cell = h('td', kind, h('span', 'text', decoded(text)));
  if (view.writable && text.length <= longest) cell.append(editButton(view, cell, place, text));
  return cell;
}

// decoded indents JSON and decodes MessagePack, with a button that switches to the exact bytes. It shows everything else as it is.
function decoded(text) {
  const json = text.length < longest && (isJSON(text) ? text : decodeMessagePack(text));
  if (!json) return show(text);
  const forms = [prose(indent(json)), show(text)], view = h('span', 'packed', forms[0]);
  return h('span', {}, view, h('button', {class: 'plain edit', 'data-repeat': true, title: 'Switch between decoded and raw',
    onclick: () => { view.textContent = forms.reverse()[0]; }}, json === text ? 'JSON' : 'MessagePack'));
}

function isJSON(text) {
  try {
    return /^\s*[[{]/.test(text) && !!JSON.parse(text);
  } catch {
    return false;
  }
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
const cell = (text, kind) => h('td', kind, decoded(text));

// deleting is the last cell of a row.
const deleting = (view, result, removal) => h('td', 'number', view.writable && deleteButton(view, result, removal));

// pairs groups a reply that lists names and values in turn.
const pairs = list => Array.from({length: list.length / 2}, (_, i) => [list[2 * i], list[2 * i + 1]]);

// Each function shows a KeyView (change.js).
export const values = {
  async string(view) {
    const {db, key, box} = view, [length, text] = await run([['STRLEN', key], ['GETRANGE', key, 0, longest - 1]], db);
    if (text instanceof Reply) throw text;
    const distinct = text.startsWith('HYLL') && await one(['PFCOUNT', key], db).catch(() => null); // any string may start so
    if (typeof distinct === 'number') {
      return box.replaceChildren(h('h2', {}, 'HyperLogLog'), h('p', {}, `About ${number(distinct)} distinct elements.`));
    }
    const whole = length <= longest, value = whole ? editable(view, places.string(key), text) : cell(text, 'value text');
    box.replaceChildren(h('h2', {}, `String of ${bytes(length)}`), h('table', {}, h('tr', {}, value)), whole ? '' : note(`The first ${bytes(longest)} are shown.`));
  },

  async hash(view) {
    const {db, key, size, box} = view, length = await one(['HLEN', key], db), result = h('div');
    await pages({box, start: '0', title: `${number(length)} fields`, heads: [['Field'], ['Value'], ['']], more: result, read: async cursor => {
      const [next, list] = await one(['HSCAN', key, cursor, 'COUNT', page(size, length)], db);
      const fields = pairs(list).sort((a, b) => a[0] < b[0] ? -1 : 1);
      const ttls = fields.length && await may(['HPTTL', key]) ? await one(['HPTTL', key, 'FIELDS', fields.length, ...fields.map(f => f[0])], db) : [];
      return {next: next === '0' ? null : next, rows: fields.map(([field, value], i) => h('tr', {},
        h('td', {}, h('span', 'key', decoded(field)), ttls[i] >= 0 && [' ', h('span', 'tag', `expires in ${seconds(Math.ceil(ttls[i] / 1000))}`)]),
        editable(view, places.hash(key, field), value), deleting(view, result, removals.hash(key, field, value))))};
    }});
  },

  async list(view) {
    const {db, key, size, box} = view, length = await one(['LLEN', key], db), count = page(size, length), result = h('div');
    await pages({box, start: 0, title: `${number(length)} elements`, heads: [['Index', true], ['Value'], ['']], more: result, read: async from => {
      const first = Math.max(from - 1, 0), list = await one(['LRANGE', key, first, from + count], db); // with a neighbour on each side
      const at = index => list[index - first] ?? null, indexes = Array.from({length: count}, (_, i) => from + i).filter(i => at(i) !== null);
      return {next: at(from + count) === null ? null : from + count, rows: indexes.map(i => h('tr', {}, h('td', 'number', i),
        editable(view, places.list(key, i, neighbours(key, i, at)), at(i)),
        deleting(view, result, removals.list(key, i, at(i), at(i ? i - 1 : 1), neighbours(key, i, at)))))};
    }});
  },

  async set(view) {
    const {db, key, size, box} = view, length = await one(['SCARD', key], db), result = h('div');
    await pages({box, start: '0', title: `${number(length)} members`, heads: [['Member'], ['']], more: result, read: async cursor => {
      const [next, list] = await one(['SSCAN', key, cursor, 'COUNT', page(size, length)], db);
      return {next: next === '0' ? null : next, rows: list.sort().map(m => h('tr', {}, cell(m, 'key'), deleting(view, result, removals.set(key, m))))};
    }});
  },

  async zset(view) {
    const {db, key, size, box} = view, length = await one(['ZCARD', key], db), count = page(size, length), result = h('div');
    const find = h('input', {type: 'search', placeholder: 'Find a member  /', 'aria-label': 'Find a member', onchange: () => attempt(result, async () => {
      const rank = find.value === '' ? 0 : await one(['ZREVRANK', key, find.value], db);
      if (rank == null) throw new Error('No such member.');
      await board(Math.max(0, rank - 5));
    })});
    const board = first => pages({box, start: 0, title: `${number(length)} members, the highest score first`, heads: [['Rank', true], ['Member'], ['Score', true], ['']], first,
      more: [find, result], read: async from => {
        const list = await one(['ZRANGE', key, from, from + count - 1, 'REV', 'WITHSCORES'], db);
        return {next: from + count < length ? from + count : null, rows: pairs(list).map(([member, score], i) =>
          h('tr', member === find.value && 'found', h('td', 'number', from + i + 1), cell(member, 'key'),
            editable(view, places.zset(key, member), score, 'number'), deleting(view, result, removals.zset(key, member, score))))};
      }});
    await board(0);
  },

  async stream(view) {
    const {db, key, size, box} = view, [length, groups] = await run([['XLEN', key], ['XINFO', 'GROUPS', key]], db);
    const count = page(size, length), result = h('div'), readers = Array.isArray(groups) ? groups.map(map) : [];
    await pages({box, start: '+', title: `${number(length)} entries, the newest first`, heads: [['Time'], ['Entry'], ['']],
      more: [readers.map(g => h('span', 'tag', `${show(g.name)}: ${number(g.pending)} pending` + (g.lag ? `, ${number(g.lag)} undelivered` : ''))), result],
      read: async from => {
        const list = await one(['XREVRANGE', key, from, '-', 'COUNT', count], db);
        return {next: list.length === count ? '(' + list.at(-1)[0] : null, rows: list.map(([id, fields]) => h('tr', {},
          h('td', {title: id}, clock(Number(id.split('-')[0]), true), h('small', 'id', ' ' + id)),
          h('td', 'value', pairs(fields).map(([name, value]) => h('div', {}, h('span', 'soft', words([name]) + ' '), decoded(value)))),
          deleting(view, result, removals.stream(key, id))))};
      }});
  },

  async array({db, key, size, box}) {
    const length = await one(['ARCOUNT', key], db), count = page(size, length);
    await pages({box, start: '0', title: `${number(length)} values`, heads: [['Index', true], ['Value']], read: async from => {
      const list = await one(['ARSCAN', key, from, lastIndex, 'LIMIT', count + 1], db);
      return {next: list[count]?.[0] ?? null,
        rows: list.slice(0, count).map(([index, value]) => h('tr', {}, h('td', 'number', index), cell(value, 'value')))};
    }});
  },

  async vectorset({db, key, size, box}) {
    const info = map(await one(['VINFO', key], db)), count = page(Math.max(size, 24 * info.size * info['vector-dim']), info.size);
    await pages({box, start: '-', title: `${number(info.size)} vectors of ${number(info['vector-dim'])} dimensions`,
      heads: [['Element'], ['Vector'], ['Attributes']], more: h('span', 'tag', `quantization: ${info['quant-type']}`), read: async from => {
        const list = await one(['VRANGE', key, from, '+', count + 1], db), names = list.slice(0, count);
        const replies = await run(names.flatMap(name => [['VEMB', key, name], ['VGETATTR', key, name]]), db);
        for (const reply of replies) if (reply instanceof Reply) throw reply;
        return {next: list.length > count ? '[' + list[count] : null, rows: pairs(replies).map(([vector, attributes], i) => h('tr', {},
          cell(names[i], 'key'), h('td', 'value', vector?.slice(0, components).join(', '), vector?.length > components && ', …'),
          attributes === null ? h('td') : cell(attributes, 'value')))};
      }});
  },
};
