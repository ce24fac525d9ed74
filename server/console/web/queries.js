// Live queries: their totals, and those that have taken the most time.

import {command, map} from './api.js';
import {h} from './dom.js';
import {show, words, prose, cut} from './text.js';
import {refreshing} from './refresh.js';
import {link} from './route.js';
import {table} from './table.js';
import {number, micros, bytes, percent} from './format.js';

/** @typedef {Record<string, any>} Row */

const listed = 500;

/** @param {string} name @param {string} title @param {(row: Row) => any} cell @returns {object} */
const figure = (name, title, cell) => ({name, title, cell, number: true});

/** @param {Row} q */
const call = q => cut(words([...q.keys, ...q.args]), 200);

const columns = [
  {name: 'function', title: 'Function', class: 'value', cell: (/** @type {Row} */ q) => h('a', {href: link('functions', q.function)}, show(q.function))},
  {name: 'call', title: 'Keys and arguments', class: 'value', value: call, cell: (/** @type {Row} */ q) =>
    [h('code', {}, call(q)), q.db ? ` in database ${q.db}` : '', q.error ? h('small', 'below', prose(q.error)) : '']},
  {name: 'user', title: 'User', cell: (/** @type {Row} */ q) => show(q.user)},
  figure('subscribers', 'Subscribers', q => number(q.subscribers)),
  figure('runs', 'Runs', q => number(q.runs)),
  figure('usec', 'Total time', q => micros(q.usec)),
  figure('mean', 'Per run', q => micros(q.mean)),
  figure('keys_read', 'Keys read', q => number(q.keys_read)),
  figure('message_bytes', 'Message', q => bytes(q.message_bytes)),
];

/** @returns {Promise<Row>} INFO's fields about live queries, and when they were read */
async function totals() {
  const fields = [...String(await command('INFO', 'stats')).matchAll(/^live_(\w+):(\d+)/gm)];
  return {...Object.fromEntries(fields.map(([, name, value]) => [name, Number(value)])), at: performance.now()};
}

/** @param {Row} now @param {Row | undefined} before @returns {Node[]} */
function figures(now, before) {
  /** @param {string} name */
  const rate = name => before && now[name] >= before[name] ? 1000 * (now[name] - before[name]) / (now.at - before.at) : null;
  const busy = rate('run_usec');
  return [['Queries', number(now.queries)], ['Subscriptions', number(now.subscriptions)], ['Runs/s', number(rate('runs'))],
    ['Messages/s', number(rate('messages'))], ['Event-loop time', percent(busy && busy / 1e6)], ['Lag', `${number(now.lag_ms)} ms`],
    ['Slow subscribers', number(now.slow_subscribers)], ['Memory', bytes(now.memory_bytes)],
  ].map(([title, text]) => h('div', {}, h('span', {}, title), h('strong', {}, text)));
}

/** @param {HTMLElement} main @returns {() => void} */
export function open(main) {
  const result = h('div'), summary = h('div', 'figures');
  const list = table(/** @type {any} */ ({columns, sort: '-usec', rowClass: (/** @type {Row} */ q) => q.error ? 'bad' : '',
    key: (/** @type {Row} */ q) => words([q.function, q.db, q.user, ...q.keys, ...q.args]),
    empty: 'No client has subscribed to a live query on this node.'}));
  /** @type {Row | undefined} */
  let before;
  const load = async () => {
    /** @type {Row[]} */
    const rows = (await command('PUBSUB', 'LIVE', listed)).map(map);
    list.show(rows.map(q => ({...q, mean: q.runs ? q.usec / q.runs : null})));
    const now = await totals();
    summary.replaceChildren(...figures(now, before));
    before = now;
  };
  main.append(h('h1', {}, 'Live queries'), result, summary, list.element);
  return refreshing(result, 2000, load).close;
}
