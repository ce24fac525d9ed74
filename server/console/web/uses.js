// The pattern library's data, found by key names.

import {run, Reply} from './api.js';
import {h, attempt, poll, thead} from './dom.js';
import {show} from './text.js';
import {link, where, setParameter} from './route.js';
import {number, seconds, percent, clock} from './format.js';
import {queues} from './queues.js';

const most = 200;     // keys of each use that are read
const budget = 2e6;   // keys scanned before the user is asked to continue

// name strips a key's affixes and braces.
const name = key => key.replace(/(^|:)(r?lock|rl|lb|sess|cache|q):/, '$1').replace(/[{}]/g, '').replace(/:(idx|stats|body)$/, '');
const left = ms => ms < 0 ? 'no expiry' : seconds(Math.ceil(ms / 1000));
const keyCell = (k, db) => h('td', {}, h('a', {class: 'key', href: link('keys', db, k.key)}, show(name(k.key))));
const value = (text, kind) => h('td', kind, text);
const gauge = (share, text) => {
  const bar = h('i', share > .8 ? 'bar full' : 'bar');
  bar.style.width = 100 * Math.min(1, share) + '%';
  return h('td', 'number share', text, bar);
};

// A use has a pattern for its keys and a way to ask for each key's facts. order puts what is worth a look first.
const uses = [
  {id: 'locks', title: 'Locks held', pattern: /(^|:)((r?lock|fair|rw|sem|leader|mutex):\{[^}]*\}(:writer|:readers)?|lock:\{[^}]*\}:(?!fence$).*)$/, heads: ['Lock', 'Held by', 'Expires in'],
    ask: k => k.type === 'string' ? ['GETRANGE', k.key, 0, 200] : k.type === 'zset' ? ['ZRANGE', k.key, 0, 4] : ['HRANDFIELD', k.key, 3],
    order: k => -k.ttl, row: (k, db) => h('tr', {}, keyCell(k, db), value([].concat(k.facts).map(show).join(', ') || 'nobody', 'value'), value(left(k.ttl), 'number'))},
  {id: 'limits', title: 'Limits', pattern: /(^|:)(rl|limit|ratelimit):([^:{]+:\w+:)?\{[^}]*\}$/, heads: ['Limit', 'Remaining', 'Resets in'],
    ask: k => rule(k.key) ? ['FCALL_RO', 'rl_peek', 1, k.key, ...rule(k.key)] : ['EXISTS', k.key],
    order: k => Array.isArray(k.facts) ? k.facts[2] / k.facts[1] : -k.ttl,
    row: (k, db) => h('tr', {}, keyCell(k, db), Array.isArray(k.facts) ? gauge(1 - k.facts[2] / k.facts[1], k.facts[2] > 0 ? `${number(k.facts[2])} of ${number(k.facts[1])}` : 'none') : value('–', 'number'),
      value(left(Array.isArray(k.facts) ? k.facts[4] : k.ttl), 'number'))},
  {id: 'boards', title: 'Boards', pattern: /(^(board|leaderboard)|(^|:)lb):.*(?<!:info|:scores)$/, type: 'zset', heads: ['Board', 'Top member', 'Members'],
    ask: k => ['ZRANGE', k.key, 0, 0, 'REV', 'WITHSCORES'], count: k => ['ZCARD', k.key], order: k => -k.count,
    row: (k, db) => h('tr', {}, keyCell(k, db), value(`${show(k.facts[0])} ${k.facts[1]}`, 'value'), value(number(k.count), 'number'))},
  {id: 'sessions', title: 'Sessions by user', pattern: /(^|:)sess\w*:([^:{]+:)?\{[^}]*\}(:idx)?$/, type: 'zset', heads: ['User', 'Last expiry', 'Sessions'],
    ask: k => ['ZRANGE', k.key, 0, 0, 'REV', 'WITHSCORES'], count: k => ['ZCOUNT', k.key, Date.now(), '+inf'], order: k => -k.count,
    row: (k, db) => h('tr', {}, keyCell(k, db), value(clock(Number(k.facts[1]))), value(number(k.count), 'number'))},
  {id: 'caches', title: 'Caches', pattern: /^.*:stats$/, type: 'hash', heads: ['Cache', 'Hits', 'Reads'],
    ask: k => ['HMGET', k.key, 'hit', 'stale', 'negative', 'miss', 'wait'], order: k => -total(k),
    row: (k, db) => h('tr', {}, keyCell(k, db), gauge(hits(k), percent(hits(k))), value(number(total(k)), 'number'))},
];
const total = k => k.facts.reduce((sum, n) => sum + Number(n ?? 0), 0);
const hits = k => total(k) ? k.facts.slice(0, 3).reduce((sum, n) => sum + Number(n ?? 0), 0) / total(k) : 0;

// rule is what limits are measured by, as rl_peek takes it. Keys do not have it: whoever calls the function does.
// A rule for a named limiter begins with the name, and semicolons separate rules.
function rule(key) {
  const [, name, algorithm] = /rl:([^:{]+):(\w+):\{/.exec(key) ?? [];
  const rules = where().parameters.rule?.split(';').map(r => r.trim().split(/\s+/)) ?? [];
  return name ? rules.find(r => r[0].replace(/[%:{}]/g, encodeURIComponent) === name && r[1] === algorithm)?.slice(1) : rules.find(r => r[1] && !isNaN(r[1]));
}

export function open(main, [db = '0']) {
  const result = h('div'), state = h('span', {class: 'count', role: 'status'}), boxes = {};
  const on = h('button', {onclick: () => attempt(result, search)}, 'Scan more');
  const field = h('input', {value: where().parameters.rule ?? '', placeholder: 'such as api gcra 15 30 60000', 'aria-label': 'Rate-limit rule', spellcheck: 'false',
    onchange: () => { setParameter('rule', field.value.trim()); attempt(result, read); }});
  const found = Object.fromEntries(uses.map(u => [u.id, new Set()]));
  const jobs = queues(Number(db), name), bodies = new Set();
  let cursor = '0', seen = 0, complete = false, closed = false;

  main.append(h('h1', {}, 'Patterns'), h('p', 'tools', state, on), result, jobs.element, h('div', {class: 'cards', hidden: true}, uses.map(u => {
    boxes[u.id] = h('tbody');
    return h('section', {id: u.id}, h('h2', {}, u.title), u.id === 'limits' && h('label', {}, 'Name, algorithm and parameters, as for rl_peek', field),
      h('div', 'scroll', h('table', {}, thead(u.heads, (i, t) => i === 2 || t === 'Remaining' || t === 'Hits'), boxes[u.id])));
  })));

  // Sorted sets are listed separately, so that other keys with such names cannot crowd them out.
  async function search() {
    const end = seen + budget, [size] = await run([['DBSIZE']], Number(db));
    let next = performance.now() + 1000;
    on.disabled = true;
    do {
      const scan = ['SCAN', cursor, 'COUNT', 250], [reply, sorted] = await run([scan, [...scan, 'TYPE', 'zset']], Number(db));
      if (closed) return;
      if (reply instanceof Reply) throw reply;
      cursor = reply[0];
      seen += reply[1].length;
      complete = cursor === '0';
      for (const u of uses) for (const key of (u.type === 'zset' ? sorted : reply)[1]) if (found[u.id].size < most && u.pattern.test(key)) found[u.id].add(key);
      for (const key of reply[1]) if (bodies.size < most && /(^|:)q:\{[^}]*\}:body$/.test(key)) bodies.add(key);
      state.textContent = complete ? `All ${number(size)} keys were scanned.` : `The first ${number(Math.min(seen, size))} of ${number(size)} keys were scanned.`;
      if (performance.now() > next) {
        await read();
        next = performance.now() + 1000;
      }
    } while (!complete && seen < end);
    on.hidden = complete;
    on.disabled = false;
    await read();
  }

  // read fetches each key's type, then its facts.
  async function read() {
    const none = complete ? 'None.' : 'None found so far.', ready = complete || seen > 5e4;
    await jobs.load([...bodies]);
    for (const u of uses) {
      const keys = [...found[u.id]].map(key => ({key}));
      const first = await run(keys.flatMap(k => [['TYPE', k.key], ['PTTL', k.key]]), Number(db));
      keys.forEach((k, i) => { k.type = first[2 * i]; k.ttl = first[2 * i + 1]; });
      const there = keys.filter(k => k.type !== 'none' && !(k.type instanceof Reply) && (!u.type || k.type === u.type));
      const second = await run(there.flatMap(k => [u.ask(k), u.count?.(k) ?? ['EXISTS', k.key]]), Number(db));
      if (closed) return;
      there.forEach((k, i) => { k.facts = second[2 * i]; k.count = second[2 * i + 1]; });
      const rows = there.filter(k => k.facts != null && !(k.facts instanceof Reply)).sort((a, b) => u.order(a) - u.order(b));
      const refused = there.find(k => k.facts instanceof Reply);
      boxes[u.id].replaceChildren(...rows.slice(0, 50).map(k => u.row(k, db)));
      if (!rows.length) boxes[u.id].append(h('tr', {}, h('td', {class: 'empty', colspan: 3}, refused ? refused.facts.message : none)));
    }
    if (ready) main.lastChild.hidden = false; // the cards would jump while they fill
  }

  attempt(result, search);
  const stop = poll(5000, () => attempt(result, read));
  return () => { closed = true; stop(); };
}
