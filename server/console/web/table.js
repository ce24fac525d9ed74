// Tables that sort by a click on a column's name, and filter by what one types.
// @ts-nocheck: untyped, but typed files import it.

import {h} from './dom.js';
import {where, setParameter} from './route.js';

// table shows rows by columns: {name, title, value, cell, number}. value(row) is what is sorted and searched, cell(row) what is
// shown. The order and the filter are part of the address, so a link to the page has them. id tells two tables of a page apart.
export function table({columns, sort, search = 'Filter', empty = 'No entries.', more = [], rowClass, id = ''}) {
  let rows = null;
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

  function draw() {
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
    const shown = found.slice(0, 500);
    body.replaceChildren(...shown.map(r => h('tr', rowClass?.(r), columns.map(c =>
      h('td', {class: c.number ? 'number' : c.class, 'data-title': c.title}, c.cell ? c.cell(r) : value(c, r) ?? '')))));
    if (shown.length === 0) body.append(h('tr', {}, h('td', {class: 'empty', colspan: columns.length}, words.length ? 'Nothing matches the filter.' : empty)));
    count.textContent = found.length === rows.length ? `${rows.length}` : `${found.length} of ${rows.length}`;
    if (found.length > shown.length) count.textContent += `, the first ${shown.length} shown`;
  }
  return {element, show(list) { rows = list; draw(); }};
}
