// A time series: its plot over a range that the reader chooses, and what TS.INFO says.

import {run, Reply} from './api.js';
import {h, s, note, attempt} from './dom.js';
import {show} from './text.js';

const width = 900, height = 220, mostPoints = 450;
/** @type {[string, number][]} */
const ranges = [['All', Infinity], ['Last week', 7 * 864e5], ['Last day', 864e5], ['Last hour', 36e5]];

/** @param {number} time @returns {string} a date if the time looks like Unix milliseconds */
function when(time) {
  return time > 1e11 && time < 1e13 ? new Date(time).toLocaleString('sv') : String(time);
}

/** @param {number} n @returns {string} */
const figure = n => String(Number(n.toPrecision(6)));

/** @param {number[][]} points each a time, an average, a minimum and a maximum @param {boolean} buckets @returns {Node} */
function plot(points, buckets) {
  const begin = points[0][0], end = points[points.length - 1][0];
  const low = Math.min(...points.map(p => p[2])), high = Math.max(...points.map(p => p[3]));
  /** @param {number[]} p */
  const x = p => end === begin ? width / 2 : width * (p[0] - begin) / (end - begin);
  /** @param {number[]} p @param {number} column */
  const at = (p, column) =>
    `${x(p).toFixed(1)} ${(height - 4 - (height - 8) * (high === low ? .5 : (p[column] / 2 - low / 2) / (high / 2 - low / 2))).toFixed(1)}`;
  const mark = s('line', {class: 'cursor', y1: 0, y2: height, x1: -9, x2: -9}), value = h('strong'), time = h('h3');
  const svg = s('svg', {viewBox: `0 0 ${width} ${height}`, preserveAspectRatio: 'none', role: 'img',
    'aria-label': `Values from ${figure(low)} to ${figure(high)}`},
  s('path', {class: 'band c1', d: 'M' + [...points.map(p => at(p, 3)), ...points.map(p => at(p, 2)).reverse()].join('L') + 'Z'}),
  s('path', {class: 'line c1', d: 'M' + points.map(p => at(p, 1)).join('L') + (points.length === 1 ? 'h4' : '')}), mark);
  /** @param {number[]} p */
  const describe = p => {
    time.textContent = when(p[0]);
    value.textContent = buckets ? `${figure(p[1])} (${figure(p[2])} to ${figure(p[3])})` : String(p[1]);
  };
  svg.addEventListener('pointermove', (/** @type {PointerEvent} */ e) => {
    const pointer = width * e.offsetX / svg.clientWidth;
    const nearest = points.reduce((a, b) => Math.abs(x(b) - pointer) < Math.abs(x(a) - pointer) ? b : a);
    for (const name of ['x1', 'x2']) mark.setAttribute(name, String(x(nearest)));
    describe(nearest);
  });
  describe(points[points.length - 1]);
  return h('section', 'chart series', time, value,
    h('div', 'plot', svg, h('span', 'top', figure(high)), h('span', 'top bottom', figure(low))),
    h('div', 'axis', h('span', {}, when(begin)), h('span', {}, when(end))));
}

/** @param {any} value @returns {string} a list in TS.INFO, such as the labels, on one line */
const joined = value => Array.isArray(value) ? value.map(item => item.join(' ')).join(', ') || '–' : String(value ?? '–');

/** @param {{db: number, key: string, box: HTMLElement}} view @returns {Promise<void>} */
export async function showSeries({db, key, box}) {
  /** @param {(string|number)[][]} commands @returns {Promise<any[]>} */
  async function ask(...commands) {
    const replies = await run(commands, db), failure = replies.find((/** @type {any} */ r) => r instanceof Reply);
    if (failure) throw failure;
    return replies;
  }
  const [list] = await ask(['TS.INFO', key]), info = new Map(), picture = h('div');
  for (let i = 0; i < list.length; i += 2) info.set(String(list[i]), list[i + 1]);
  const first = Number(info.get('firstTimestamp')), last = Number(info.get('lastTimestamp'));

  // Ranges end at the newest sample. One with too many samples is shown in buckets.
  /** @param {number} span */
  async function draw(span) {
    buttons.forEach((button, i) => button.setAttribute('aria-pressed', String(ranges[i][1] === span)));
    const from = Math.max(first, last - span), range = ['TS.RANGE', key, from === first ? '-' : String(BigInt(from)), '+'];
    const [samples] = await ask([...range, 'COUNT', mostPoints + 1]), bucket = String(BigInt(Math.ceil((last - from + 1) / mostPoints)));
    const buckets = samples.length > mostPoints;
    const columns = buckets ? await ask(...['avg', 'min', 'max'].map(name => [...range, 'AGGREGATION', name, bucket])) : [samples];
    const values = columns.map(column => new Map(column.map((/** @type {any[]} */ p) => [Number(p[0]), Number(p[1])])));
    const points = [...values[0].keys()].map(time => [time, ...[0, 1, 2].map(i => values[buckets ? i : 0].get(time))])
      .filter(p => p.every(Number.isFinite));
    picture.replaceChildren(points.length ? plot(points, buckets) : note('There are no samples to plot.'),
      buckets ? note(`Each point is the average of ${bucket} ms. The band shows their minimum and maximum.`) : '');
  }
  const buttons = ranges.map(([name, span]) => h('button', {onclick: () => attempt(picture, () => draw(span))}, name));
  await draw(Infinity);
  box.replaceChildren(h('div', 'ranges', buttons), picture, h('h2', {}, 'TS.INFO'), h('table', 'value', h('tbody', {},
    [...info].map(([name, value]) => h('tr', {}, h('th', {scope: 'row'}, name), h('td', 'value', show(joined(value))))))));
}
