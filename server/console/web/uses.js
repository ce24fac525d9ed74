// The Patterns view: the bundled structures that a scan of the keys finds.

import {Reply} from './api.js';
import {h, note} from './dom.js';
import {show, prose} from './text.js';
import {table} from './table.js';
import {refreshing} from './refresh.js';
import {link, where} from './route.js';
import {percent, clock, none} from './format.js';
import {recognizer, batching, read, identify, refusal} from './patterns.js';
import {deadJobs, deadColumns} from './queues.js';
import {exact, left, remaining, holdOf, ruleField} from './figures.js';

const interval = 5000; // ms between refreshes
const budget = 2e6;    // keys that are scanned at full speed, at first and on request
const pace = 5000;     // keys that a later refresh scans for new structures
const most = 1000;     // structures that a card reads
const mostHolders = 20, mostDead = 500, payloadBytes = 200;

/**
 * @typedef {import('./patterns.js').Structure} Structure
 * @typedef {import('./patterns.js').Call} Call
 * @typedef {{id: string, title: string, kinds: string[], sort: string, columns: any[], count?: number, rows?: (state: any) => any[]}} Use
 */

/** @type {(name: string, title: string, cell?: (row: any) => unknown, value?: (row: any) => unknown) => object} */
const figure = (name, title, cell = row => exact(row[name]), value) => ({name, title, number: true, cell, value});

/** @type {(share: number, text: string, alarming: boolean) => unknown[]} */
function gauge(share, text, alarming) {
  const bar = h('i', alarming ? 'bar full' : 'bar');
  bar.style.width = 100 * Math.min(1, share) + '%';
  return [text, bar];
}

/** @param {{limit?: number, remaining: number}} r */
const used = r => r.limit ? 1 - r.remaining / r.limit : -1;

/** @param {number} db @returns {Use[]} */
function usesOf(db) {
  /** @type {(title: string, role?: string) => object} */
  const named = (title, role) => ({name: 'name', title, value: (/** @type {any} */ r) => r.s.name, cell: (/** @type {any} */ r) => {
    const {rule} = where().parameters, query = rule && r.s.kind === 'limit' ? '?' + new URLSearchParams({rule}) : '';
    return h('a', {class: 'key', href: link('keys', db, role && r.total ? r.s.keys[role] : r.s.key) + query}, show(r.s.name));
  }});
  return [
    {id: 'queues', title: 'Queues', kinds: ['queue'], sort: '-dead', columns: [named('Queue'), figure('waiting', 'Waiting'),
      figure('delayed', 'Delayed'), figure('leased', 'Leased'), figure('dead', 'Dead')]},
    {id: 'locks', title: 'Locks held', kinds: ['mutex', 'reentrant', 'fair', 'rw', 'semaphore', 'leader'], sort: '-ttl', count: mostHolders,
      rows: state => state.rows, columns: [named('Lock'),
        {name: 'id', title: 'Held by', class: 'value', cell: (/** @type {any} */ r) => show(r.id)},
        {name: 'kind', title: 'Kind', value: (/** @type {any} */ r) => holdOf(r.s.kind, r)},
        figure('ttl', 'Expires in', r => left(r.ttl), r => r.ttl < 0 ? Infinity : r.ttl)]},
    {id: 'limits', title: 'Limits', kinds: ['limit'], sort: 'remaining', columns: [named('Limit'),
      figure('remaining', 'Remaining', r => r.limit ? gauge(used(r), remaining(r), used(r) > .8) : none, r => -used(r)),
      figure('reset', 'Resets in', r => left(r.reset))]},
    {id: 'boards', title: 'Boards', kinds: ['board'], sort: '-total', rows: state => [{...state, ...state.rows[0]}],
      columns: [named('Board', 'board'),
        {name: 'member', title: 'Top member', class: 'value', cell: (/** @type {any} */ r) => r.total ? show(r.member) : none},
        figure('score', 'Score', r => r.score ?? none, r => parseFloat(r.score?.replace('inf', 'Infinity')) || 0),
        figure('total', 'Members')]},
    {id: 'sessions', title: 'Sessions by user', kinds: ['sessions'], sort: '-total', rows: state => [{...state, ...state.rows[0]}],
      columns: [named('User'), figure('expires', 'Last expiry', r => clock(r.expires)), figure('total', 'Sessions')]},
    {id: 'caches', title: 'Caches', kinds: ['cache'], sort: '-reads',
      columns: [named('Cache'), figure('share', 'Hits', r => gauge(r.share, percent(r.share), false)), figure('reads', 'Reads')]},
  ];
}

/** A Card keeps the structures of one use, and shows them in a table. */
class Card {
  /** What the scan has found. A state is null while its structure is absent. @type {Map<string, {s: Structure, state: any}>} */
  known = new Map();
  /** What was left out, by cause: in the scan that is running, and in the last one that ended. */
  gaps = {running: new Map(), ended: new Map()};

  /** @param {Use} use @param {Call} call @param {Node} [tools] */
  constructor(use, call, tools) {
    this.use = use;
    this.call = call;
    this.page = {offset: 0, count: use.count ?? 1};
    this.notes = h('div');
    this.table = table(/** @type {any} */ ({id: use.id + '-', search: `Filter ${use.id}`, sort: use.sort, empty: 'None found.',
      columns: use.columns, key: (/** @type {any} */ r) => JSON.stringify([r.s.stem, r.id, r.detail])}));
    this.element = h('div', {id: use.id}, h('h2', {}, use.title), tools, this.notes, this.table.element);
  }

  /** state returns null if the structure is absent or refused. @param {typeof read} reader @param {Structure} s */
  async state(reader, s) {
    try {
      const state = await reader(this.call, s, this.page);
      return state?.rows?.length === 0 && s.kind !== 'board' ? null : state;
    } catch (e) {
      if (!(e instanceof Reply)) throw e;
      if (!s.loose || e.cause) this.gaps.running.set('refused', `Some are not shown. ${prose(refusal(e))}`);
      return null;
    }
  }

  /** @param {Structure} s */
  async consider(s) {
    if (this.known.get(s.stem)?.state || this.known.size >= most && this.gaps.running.has('full')) return;
    const state = await this.state(identify, s);
    if (!state) return;
    if (this.known.size < most || this.known.has(s.stem)) this.known.set(s.stem, {s, state});
    else this.gaps.running.set('full', `There are more than the ${exact(most)} that are read here. Find the others under Keys.`);
  }

  async update() {
    await Promise.all([...this.known.values()].map(async entry => { entry.state = await this.state(read, entry.s); }));
    if (this.known.size >= most) this.forgetAbsent();
  }

  // An absent structure is kept until the scan ends, so that a lock is still known when it is taken again.
  forgetAbsent() {
    for (const [stem, {state}] of this.known) if (!state) this.known.delete(stem);
  }

  endScan() {
    this.forgetAbsent();
    this.gaps = {running: new Map(), ended: this.gaps.running};
  }

  present() { return [...this.known.values()].filter(entry => entry.state); }

  draw() {
    const present = this.present(), gaps = new Map([...this.gaps.ended, ...this.gaps.running]);
    for (const {state} of present) {
      if (state.problem) gaps.set('rule', prose(state.problem));
      if (state.total > (this.use.count ?? Infinity)) gaps.set('rows', `Up to ${mostHolders} holders of each are shown here.`);
    }
    this.notes.replaceChildren(...[...gaps].map(([cause, text]) => note(text, cause === 'refused' || cause === 'rule')));
    this.table.show(present.flatMap(({s, state}) => (this.use.rows?.(state) ?? [state]).map(row => ({...row, s}))));
  }
}

/** deadList shows the newest dead jobs of all queues. @param {import('./actions.js').Place} place @param {Call} call */
function deadList(place, call) {
  const [id, ...others] = deadColumns(place), notes = h('div');
  const list = table(/** @type {any} */ ({id: 'dead-', search: 'Filter dead jobs', sort: '-died', empty: 'None found.',
    key: (/** @type {any} */ j) => JSON.stringify([j.queue.stem, j.id]),
    columns: [id, {name: 'queue', title: 'Queue', class: 'key', value: (/** @type {any} */ j) => show(j.queue.name)}, ...others]}));
  /** @param {{s: Structure, state: any}[]} queues */
  async function load(queues) {
    const failing = queues.filter(q => q.state.dead > 0), count = Math.min(100, Math.ceil(mostDead / failing.length));
    const total = failing.reduce((sum, q) => sum + q.state.dead, 0);
    let refused = '';
    const jobs = (await Promise.all(failing.map(q => deadJobs(call, q.s, q.state.dead, {offset: 0, count}, payloadBytes).catch(e => {
      if (!(e instanceof Reply)) throw e;
      refused = prose(refusal(e));
      return [];
    })))).flat();
    notes.replaceChildren(refused ? note(refused, true) : failing.some(q => q.state.dead > count)
      ? note(`The newest ${exact(jobs.length)} of ${exact(total)} are shown. A queue's page has all.`) : '');
    list.show(jobs);
  }
  return {element: h('div', {id: 'dead'}, h('h2', {}, 'Dead jobs'), notes, list.element), load};
}

/** @param {HTMLElement} main @param {string[]} parts @returns {() => void} */
export function open(main, [number = '0']) {
  const db = Number(number), call = batching(db), result = h('div'), status = h('span', {class: 'count', role: 'status'}, 'Scanning …');
  let cursor = '0', seen = 0, hurry = budget, updatedAt = 0, closed = false;
  /** The last scan that ended. @type {{keys: number, at: number} | undefined} */
  let ended;
  const reload = () => { updatedAt = 0; return view.refresh(); };
  const more = h('button', {hidden: true, onclick: () => { hurry = budget; return reload(); }}, 'Scan more');
  const cards = usesOf(db).map(use => new Card(use, call, use.id === 'limits' ? ruleField(reload) : undefined));
  const cardOf = Object.fromEntries(cards.flatMap(card => card.use.kinds.map(kind => [kind, card])));
  const dead = deadList({db, result, reload}, call);
  const grid = h('div', {class: 'pair uses', hidden: true}, cards[0].element, dead.element, cards.slice(1).map(card => card.element));
  main.append(h('h1', {}, 'Patterns'), h('p', 'tools', status, more), result, grid);

  // scan continues for a second at most, so that the figures stay current.
  async function scan() {
    const recognize = await recognizer(true), until = performance.now() + 1000, from = seen;
    do {
      const [next, keys] = await call('SCAN', cursor, 'COUNT', 250);
      await Promise.all(keys.flatMap(recognize).map((/** @type {Structure} */ s) => cardOf[s.kind].consider(s)));
      [cursor, seen, hurry] = [next, seen + keys.length, Math.max(0, hurry - keys.length)];
    } while (cursor !== '0' && !closed && seen - from < pace + hurry && performance.now() < until);
    if (cursor !== '0') return;
    [ended, seen, hurry] = [{keys: seen, at: Date.now()}, 0, 0];
    for (const card of cards) card.endScan();
  }

  /** @param {number} size */
  function progress(size) {
    const some = `${exact(Math.min(seen, size))} of ${exact(size)}`;
    if (!ended) return `The first ${some} keys were scanned.`;
    const all = `All ${exact(ended.keys)} keys were scanned`;
    return cursor === '0' ? `${all}.` : `${all} by ${clock(ended.at, true)}. The next scan is at ${some}.`;
  }

  async function load() {
    const size = await call('DBSIZE');
    if (!hurry || Date.now() - updatedAt >= interval) {
      updatedAt = Date.now();
      await Promise.all(cards.map(card => card.update()));
    }
    await scan();
    await dead.load(cardOf.queue.present());
    for (const card of cards) card.draw();
    status.textContent = progress(size);
    more.hidden = cursor === '0' || hurry > 0;
    grid.hidden = !ended && seen < 5e4; // the tables would jump while they fill
    if (hurry) view.refresh();
  }

  const view = refreshing(result, interval, load);
  return () => { closed = true; view.close(); };
}
