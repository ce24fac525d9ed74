// Tables that sort by a click on a column's name, and filter by what one types.
// @ts-nocheck: untyped, but typed files import it.

import {h} from './dom.js';
import {where, setParameter} from './route.js';

// table shows rows by columns: {name, title, value, cell, number}. value(row) is what is sorted and searched, cell(row) what is
// shown. The order and the filter are part of the address, so a link to the page has them. id tells two tables of a page apart.
// key(row) identifies a row from one refresh to the next; by default the first column does.
export function table({columns, sort, search = 'Filter', empty = 'No entries.', more = [], rowClass, id = '', key}) {
  let rows = null, drawn = new Map(), timer = 0, deferred = false;
  const body = h('tbody'), count = h('span', 'count');
  const filter = h('input', {type: 'search', placeholder: search + '  /', 'aria-label': search, value: where().parameters[id + 'filter'] ?? '',
    oninput: () => { setParameter(id + 'filter', filter.value); draw(); }});
  const heads = columns.map(c => h('th', {scope: 'col', class: c.number && 'number'},
    h('button', {onclick: () => { order(c); draw(); }}, c.title)));
  const element = h('div', 'table stacked', h('div', 'tools', filter, count, more),
    h('div', 'scroll', h('table', {}, h('thead', {}, h('tr', {}, heads)), body)));

  const present = () => {
    const by = where().parameters[id + 'sort'] ?? sort ?? columns[0].name;
    const down = by.startsWith('-');
    return {column: columns.find(c => c.name === (down ? by.slice(1) : by)) ?? columns[0], down};
  };
  function order(c) {
    const now = present();
    const down = now.column === c ? !now.down : !!c.number; // of numbers the highest are asked for first
    setParameter(id + 'sort', (down ? '-' : '') + c.name);
  }
  const value = (c, row) => c.value ? c.value(row) : row[c.name];

  key ??= row => value(columns[0], row);

  // draw shows the rows. With hold it moves none: one that is gone stays, struck out, and new ones come last.
  function draw(hold) {
    if (!rows) return;
    const {column, down} = present(), words = filter.value.toLowerCase().split(/\s+/).filter(Boolean);
    heads.forEach((th, i) => th.setAttribute('aria-sort', columns[i] !== column ? 'none' : down ? 'descending' : 'ascending'));
    const found = rows.filter(r => {
      const text = columns.map(c => value(c, r)).join(' ').toLowerCase();
      return words.every(w => text.includes(w));
    });
    found.sort((a, b) => {
      const x = value(column, a), y = value(column, b);
      const less = x === y ? 0 : x == null ? -1 : y == null ? 1 : x < y ? -1 : 1;
      return down ? -less : less;
    });
    const before = drawn, current = byKey(found);
    deferred = false;
    drawn = new Map(hold ? before : []);
    for (const k of current.keys()) {
      if (drawn.size < most && (!hold || inUse(body))) drawn.set(k, before.get(k) ?? h('tr'));
    }
    for (const [k, tr] of drawn) fill(tr, current.get(k));
    const list = drawn.size ? [...drawn.values()]
      : [h('tr', {}, h('td', {class: 'empty', colspan: columns.length}, words.length ? 'Nothing matches the filter.' : empty))];
    if (hold && before.size) body.append(...list.slice(before.size)); else body.replaceChildren(...list);
    count.textContent = found.length === rows.length ? `${rows.length}` : `${found.length} of ${rows.length}`;
    if (found.length > most) count.textContent += `, the first ${most} shown`;
    clearTimeout(timer);
    if (hold || deferred) release();
  }

  // byKey numbers the rows that have the same key.
  function byKey(list) {
    const seen = new Map();
    return new Map(list.map(row => {
      const k = String(key(row));
      seen.set(k, (seen.get(k) ?? 0) + 1);
      return [`${seen.get(k)} ${k}`, row];
    }));
  }

  // fill brings a row up to date. A cell stays while it is being pressed, or if its text could be selected and has not changed.
  function fill(tr, row) {
    tr.className = row ? rowClass?.(row) || '' : 'gone';
    for (const button of row ? [] : tr.querySelectorAll('button')) button.disabled = true;
    for (const [i, c] of row ? columns.entries() : []) {
      const old = tr.cells[i], td = h('td', {class: c.number ? 'number' : c.class, 'data-title': c.title}, c.cell ? c.cell(row) : value(c, row) ?? '');
      const pressed = !!old?.querySelector(':active, [aria-busy]');
      deferred ||= pressed;
      if (pressed || !td.querySelector('button') && td.isEqualNode(old ?? null)) continue;
      const focused = [...old?.querySelectorAll('a, button') ?? []].indexOf(document.activeElement);
      if (old) old.replaceWith(td); else tr.append(td);
      td.querySelectorAll('a, button')[focused]?.focus({preventScroll: true});
    }
  }

  // release updates the cells that were pressed, and sorts the rows again once the user has left them.
  function release() {
    timer = element.isConnected && setTimeout(() => deferred || !isAiming() ? draw(isAiming()) : release(), 100);
  }
  return {element, show(list) { rows = list; draw(drawn.size > 0 && isAiming()); }};
}

const most = 500; // rows shown

const inUse = body => body.matches(':hover, :has(:focus-visible)');

// isAiming reports whether the pointer or the keyboard is on the rows of a table. A table above it must not grow or shrink either.
const isAiming = () => [...document.querySelectorAll('main .table tbody')].some(inUse);
