// Line charts over time, in SVG. All charts of a page share one cursor.

import {h, s} from './dom.js';
import {clock} from './format.js';

const width = 300, height = 64;
const cursors = new Set();

function moveCursor(share) { for (const f of cursors) f(share); }

// chart shows lines: {name, label, color}. With stack, each line lies on those before it. limit is a fixed highest value.
export function chart({title, lines, format, stack, limit, hint}) {
  const value = h('strong'), legend = h('span', 'legend'), top = h('span', 'top');
  const paths = lines.map((l, i) => s('path', (stack ? 'area' : 'line') + ' c' + (l.color ?? i + 1)));
  const mark = s('line', {class: 'cursor', y1: 0, y2: height, x1: -9, x2: -9});
  const svg = s('svg', {viewBox: `0 0 ${width} ${height}`, preserveAspectRatio: 'none', role: 'img', 'aria-label': title},
    s('line', {class: 'base', x1: 0, x2: width, y1: height - .5, y2: height - .5}), paths, mark);
  const from = h('span'), to = h('span', {}, 'now');
  let points = [], columns = [];

  function describe(i) {
    const p = points[i];
    value.textContent = p ? format(stack ? total(p) : p[columns[0]]) : '–';
    const order = lines.map((l, n) => [n, p?.[columns[n]] ?? 0]);
    if (stack) order.sort((a, b) => b[1] - a[1]); // there may be no room for all
    legend.replaceChildren(...order.filter(([n]) => lines[n].label).map(([n]) => h('span', 'c' + (lines[n].color ?? n + 1),
      lines[n].label + ' ' + (p ? format(p[columns[n]]) : '–'))));
  }
  const total = p => columns.reduce((sum, c) => sum + (p[c] ?? 0), 0);

  function cursor(share) {
    const on = share != null && points.length > 0;
    const i = on ? nearest(points, share) : points.length - 1;
    const x = on ? place(points, i) : -9;
    mark.setAttribute('x1', x);
    mark.setAttribute('x2', x);
    to.textContent = on ? clock(points[i][0], true) : 'now';
    describe(i);
  }
  cursors.add(cursor);
  svg.addEventListener('pointermove', e => moveCursor(e.offsetX / svg.clientWidth));
  svg.addEventListener('pointerleave', () => moveCursor(null));

  const element = h('section', {class: 'chart', title: hint}, h('h3', {}, title), value, legend, h('div', 'plot', svg, top),
    h('div', 'axis', from, to));
  return {
    element,
    close: () => cursors.delete(cursor),
    // update draws points: lists of a time and the numbers of the series.
    update(series, list) {
      points = list;
      columns = lines.map(l => series.indexOf(l.name) + 1);
      if (points.length === 0) return;
      let highest = limit ?? 0;
      if (!limit) for (const p of points) for (const c of stack ? [0] : columns) highest = Math.max(highest, stack ? total(p) : p[c] ?? 0);
      const ceiling = limit ?? round(highest);
      const y = v => height - 1 - (height - 3) * Math.min(1, v / (ceiling || 1));
      const below = points.map(() => 0);
      paths.forEach((path, n) => {
        let d = '', pen = false;
        const floor = stack ? points.map((p, i) => `L${place(points, i).toFixed(1)} ${y(below[i]).toFixed(1)}`).reverse() : [];
        points.forEach((p, i) => {
          const v = p[columns[n]];
          if (v == null && !stack) { pen = false; return; }
          below[i] += v ?? 0;
          d += `${pen ? 'L' : 'M'}${place(points, i).toFixed(1)} ${y(stack ? below[i] : v).toFixed(1)}`;
          if (!pen && !stack && points[i + 1]?.[columns[n]] == null) d += 'h1'; // a point alone
          pen = true;
        });
        path.setAttribute('d', stack ? d + floor.join('') + 'Z' : d);
      });
      top.textContent = ceiling ? format(ceiling) : '';
      from.textContent = clock(points[0][0]);
      cursor(null);
    },
  };
}

// place returns where a point lies from left to right. Time without points, while the server was down, is a gap.
function place(points, i) {
  const begin = points[0][0], end = points.at(-1)[0];
  return end === begin ? width : width * (points[i][0] - begin) / (end - begin);
}

function nearest(points, share) {
  const at = points[0][0] + share * (points.at(-1)[0] - points[0][0]);
  let low = 0, high = points.length - 1;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (points[middle][0] < at) low = middle + 1; else high = middle;
  }
  return low;
}

// round returns a round number that is not below n.
function round(n) {
  if (n <= 0) return 0;
  const power = 10 ** Math.floor(Math.log10(n));
  return [1, 1.5, 2, 3, 4, 5, 7.5, 10].map(m => m * power).find(m => m >= n * .999);
}

// bars shows a histogram: bars are {label, count}.
export function bars(list) {
  const highest = Math.max(...list.map(b => b.count), 1);
  return h('div', {class: 'bars', role: 'img', 'aria-label': list.map(b => `${b.label}: ${b.count}`).join(', ')},
    list.map(b => {
      const bar = h('i');
      bar.style.height = Math.max(b.count && 2, 56 * b.count / highest) + 'px';
      return h('span', {title: `${b.label}: ${b.count.toLocaleString('en')}`}, bar, h('small', {}, b.label));
    }));
}
