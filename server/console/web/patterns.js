// The structures of the bundled functions. Their keys are recognized by name, and only the functions read what is in them.

import {run, request, Reply, maxCommands} from './api.js';
import {where} from './route.js';
import {shard} from './shards.js';
import {slotTag} from './slots.js';

/**
 * @typedef {{role: string, suffix: string, type: string}} Part one of a pattern's keys, as internal/patternkeys declares it
 * @typedef {(...args: (string|number)[]) => Promise<any>} Call sends a command, and throws its error
 * @typedef {{offset: number, count: number}} Page
 *
 * @typedef {object} Structure what a key would belong to, judging by its name
 * @property {string} kind
 * @property {string} stem what its keys begin with
 * @property {string} name for people
 * @property {Record<string, string>} keys by role, in the order of the functions
 * @property {string} key the one that was recognized
 * @property {string} role of that key
 * @property {Record<string, string>} types of the keys that must exist, by name
 * @property {boolean} loose the name is not one that only the clients would choose
 *
 * @typedef {object} Form how the keys of one kind are named
 * @property {string} kind
 * @property {string} [set] the declaration of its keys, if that has another name than the kind
 * @property {string[]} lead the roles by which a scan finds it
 * @property {string[]} [only] the roles that it has, if not all
 * @property {string} [store] a regular expression for what stands between the base and the braces
 * @property {RegExp} [tail] how the stem ends; by default with the closing brace
 * @property {boolean} [loose] the base may be any text, as with the option Prefix of a cache or session store
 */

const algorithm = ':[^:{]+:(?:fixed|sliding_log|sliding_counter|token_bucket|gcra)', anyStore = '(?::[^:{]+)?';

/** @type {Form[]} */
const forms = [
  {kind: 'queue', lead: ['body']},
  {kind: 'mutex', lead: ['lock']},
  {kind: 'mutex', lead: ['lock'], only: ['lock'], tail: /\}:(?!fence$)[^}]*$/}, // of lock_acquire_many
  {kind: 'reentrant', lead: ['lock']},
  {kind: 'fair', lead: ['lock']},
  {kind: 'rw', lead: ['readers', 'writer']},
  {kind: 'semaphore', lead: ['holders']},
  {kind: 'leader', set: 'election', lead: ['leader']},
  {kind: 'limit', lead: ['limit'], store: `(?:${algorithm})?`},
  {kind: 'limit', lead: ['limit'], only: ['limit'], store: algorithm, tail: /\}:(?!op:|holds$|costs$)[^}]*$/}, // of rl_multi
  {kind: 'board', lead: ['info'], tail: /$/, loose: true},
  {kind: 'sessions', lead: ['idx'], store: anyStore, loose: true},
  {kind: 'cache', lead: ['stats'], store: anyStore, loose: true},
];

/** @type {Record<string, {base: string, keys: Part[]}> | undefined} */
let sets;

/**
 * recognizer returns a function that lists the structures to which a key could belong.
 * @param {boolean} [scanning] recognize each structure only by its leading keys
 * @returns {Promise<(key: string) => Structure[]>}
 */
export async function recognizer(scanning = false) {
  const declared = sets ??= await request('patterns');
  const rules = forms.flatMap(form => {
    const {base, keys} = declared[form.set ?? form.kind];
    const parts = keys.filter((/** @type {Part} */ p) => form.only?.includes(p.role) ?? true);
    const head = new RegExp(`(^|:)${base}(?=${form.store ?? ''}:\\{):`);
    return parts.filter((/** @type {Part} */ p) => !scanning || form.lead.includes(p.role))
      .map((/** @type {Part} */ part) => ({form, parts, part, head}));
  });
  return key => rules.flatMap(rule => key.endsWith(rule.part.suffix) ? structure(rule, key) : []);
}

/** @param {{form: Form, parts: Part[], part: Part, head: RegExp}} rule @param {string} key @returns {Structure[]} */
function structure({form, parts, part, head}, key) {
  // Among shards, a name that makes no hash tag gets ~{N} before it, except in the key that ends with that name.
  const found = key.slice(0, key.length - part.suffix.length), stem = found.replace(/^([^{]*)~\{\d+\}(?=\{)/, '$1');
  if (!(form.tail?.test(stem) ?? stem.endsWith('}'))) return [];
  const loose = !head.test(stem);
  if (loose && !form.loose) return [];
  const isAnchor = !part.suffix && !form.tail && shard !== undefined && /^[^{]*\{\}/.test(key);
  const tagged = isAnchor ? key.replace('{', `~{${slotTag(key)}}{`) : found;
  const keys = Object.fromEntries(parts.map(p => [p.role, p === part ? key : !p.suffix && !form.tail ? stem : tagged + p.suffix]));
  const needed = {queue: ['body'], board: loose ? ['info', 'board'] : ['info']}[form.kind] ?? [];
  const types = Object.fromEntries(parts.filter(p => p === part || needed.includes(p.role)).map(p => [keys[p.role], p.type]));
  const name = stem.replace(head, '$1').replace('{', '').replace(/\}([^}]*)$/, '$1');
  return [{kind: form.kind, stem, name, keys, key, role: part.role, types, loose}];
}

/**
 * membersOf lists what a hash could be besides: a session, or an entry of a cache. Their names have no fixed ending.
 * @param {string} key @param {(key: string) => Structure[]} recognize @returns {Structure[]}
 */
export function membersOf(key, recognize) {
  const stem = key.slice(0, key.indexOf('}') + 1);
  /** @type {(kind: string, set: string) => Structure[]} */
  const owners = (kind, set) => recognize(stem + sets?.[set].keys[0].suffix).filter(s => s.kind === set)
    .map(s => ({...s, kind, key, role: kind, keys: {...s.keys, [kind]: key}}));
  return [...owners('session', 'sessions'), ...owners('entry', 'cache').filter(s => !s.loose).map(s => ({...s, types: {}}))];
}

/** batching returns a Call that sends the commands of concurrent callers together. @param {number} db @returns {Call} */
export function batching(db) {
  /** @typedef {{args: (string|number)[], resolve: (reply: unknown) => void, reject: (error: unknown) => void}} Waiting */
  /** @type {Waiting[]} */
  let waiting = [], last = Promise.resolve();
  /** @param {Waiting[]} calls */
  async function send(calls) {
    try {
      const replies = await run(calls.map(c => c.args), db);
      calls.forEach((c, i) => replies[i] instanceof Reply ? c.reject(replies[i]) : c.resolve(replies[i]));
    } catch (/** @type {any} */ e) {
      if (e.status !== 413) return calls.forEach(c => c.reject(e));
      if (calls.length === 1) return calls[0].reject(new Reply(e.message));
      await send(calls.slice(0, calls.length >> 1)); // together their replies were too large
      await send(calls.slice(calls.length >> 1));
    }
  }
  return (...args) => new Promise((resolve, reject) => {
    if (waiting.length % maxCommands === 0) {
      /** @type {Waiting[]} */
      const calls = waiting = [];
      last = last.then(() => {
        if (waiting === calls) waiting = [];
        return send(calls);
      });
    }
    waiting.push({args, resolve, reject});
  });
}

/** @type {(name: string, keys: string[], ...args: (string|number)[]) => (string|number)[]} */
export const fcall = (name, keys, ...args) => ['FCALL', name, keys.length, ...keys, ...args];

/** look calls a function that only reads. @type {(call: Call, name: string, keys: string[], ...args: (string|number)[]) => Promise<any>} */
export const look = (call, name, keys, ...args) => call('FCALL_RO', name, keys.length, ...keys, ...args).catch(e => {
  throw e instanceof Reply ? new Reply(`${name} was refused: ${e.message}`, {cause: e}) : e;
});

/** codeOf returns the first word of a function's error. @param {Error} error @returns {string | undefined} */
const codeOf = error => /** @type {Error | undefined} */ (error.cause)?.message.split(' ')[0];

/** rowsOf names the values of the groups in a reply. @type {(values: any[], ...names: string[]) => any[]} */
export const rowsOf = (values, ...names) => Array.from({length: values.length / names.length},
  (_, row) => Object.fromEntries(names.map((name, i) => [name, values[row * names.length + i]])));

/** firstKeys returns the keys of a function that takes n. @type {(s: Structure, n: number) => string[]} */
export const firstKeys = (s, n) => Object.values(s.keys).slice(0, n);

/** @type {(s: Structure, board: {ranks: string}) => string[]} */
export const boardKeys = (s, {ranks}) => firstKeys(s, ranks === 'dense' ? 3 : 2);

/**
 * ruleOf returns the arguments of rl_peek for a limit, from the page's address: a key does not hold its rule. The rule of a named
 * limiter begins with the name, and semicolons separate rules.
 * @param {Structure} s @returns {string[] | undefined}
 */
function ruleOf({stem}) {
  const [, name, kind] = /(?:^|:)rl:([^:{]+):(\w+):\{/.exec(stem) ?? [], part = stem.slice(stem.lastIndexOf('}') + 1);
  const rules = where().parameters.rule?.split(';').map(r => r.trim().split(/\s+/)) ?? [];
  if (!name) return rules.find(r => r[1] && !isNaN(Number(r[1])));
  /** @param {string} given */
  const names = given => given.endsWith(part) && given.slice(0, given.length - part.length).replace(/[%:{}]/g, encodeURIComponent) === name;
  return rules.find(r => names(r[0]) && r[1] === kind)?.slice(1);
}

/** @typedef {(call: Call, s: Structure, page: Page) => Promise<any>} Reader returns null if the keys hold something else */

/** @type {(keys: number) => Reader} */
const holders = keys => async (call, s, {offset, count}) => {
  const reply = await look(call, 'lock_holders', firstKeys(s, keys), s.kind, offset, count);
  return reply && {total: reply[0], rows: rowsOf(reply.slice(1), 'id', 'ttl', 'count', 'fence', 'detail')};
};

/** @type {Reader} */
async function sessions(call, s, {offset, count}) {
  const reply = await look(call, 'sess_inspect', Object.values(s.keys), offset, count);
  return reply?.[0] ? {total: reply[0], rows: rowsOf(reply.slice(1), 'id', 'expires', 'created')} : null;
}

/** @type {Record<string, Reader>} */
const readers = {
  async queue(call, s) {
    return rowsOf(await look(call, 'queue_inspect', firstKeys(s, 5)), 'waiting', 'delayed', 'leased', 'dead', 'next')[0];
  },
  async mutex(call, s) {
    const [held, id, ttl, fence] = await look(call, 'lock_inspect', firstKeys(s, 2));
    if (!fence && (ttl < 0 || s.role === 'fence')) return null; // the functions give every lock a TTL
    return {total: held, rows: held ? [{id, ttl, fence, count: 1, detail: ''}] : []};
  },
  reentrant: holders(1), fair: holders(1), leader: holders(1), rw: holders(2), semaphore: holders(2),
  async limit(call, s) {
    const rule = ruleOf(s), ttl = await call('PTTL', s.keys.limit);
    if (ttl < 0) return null;
    try {
      const [, limit, remaining, , reset = ttl] = rule ? await look(call, 'rl_peek', [s.keys.limit], ...rule) : [];
      return {limit, remaining, reset};
    } catch (e) {
      if (!(e instanceof Reply)) throw e;
      return {reset: ttl, problem: codeOf(e) === 'WRONGTYPE' ? '' : e.message}; // an unnamed limit may have another algorithm
    }
  },
  async board(call, s, {offset, count}) {
    const [, order, ranks, ties] = await look(call, 'lb_inspect', firstKeys(s, 2)) ?? [];
    if (!['asc', 'desc'].includes(order) || !ranks || !ties || s.role === 'scores' && ranks !== 'dense') return null;
    const [total, ...rows] = await look(call, 'lb_page', boardKeys(s, {ranks}), offset, count);
    return {order, ranks, ties, total, rows: rowsOf(rows, 'rank', 'member', 'score', 'meta')};
  },
  sessions,
  session: (call, s) => sessions(call, s, {offset: 0, count: 1}),
  async cache(call, s) {
    // The counters expire, and have no other fields beside them.
    if (await call('PTTL', s.keys.stats) < 0) return null;
    const [fields, counts] = await Promise.all([call('HLEN', s.keys.stats), look(call, 'cache_stats', [s.keys.stats])]);
    if (fields > counts.filter(Boolean).length) return null;
    const [hit, miss, stale, wait, negative] = counts, served = hit + stale + negative, reads = served + miss + wait;
    return reads ? {hit, miss, stale, wait, negative, reads, share: served / reads} : null;
  },
  async entry(call, s) {
    const [, fresh, , version] = await look(call, 'cache_get_xfetch', [s.key], 0);
    return version ? {fresh, version} : null;
  },
};

/** read returns a structure's state, or null if there is no such structure. It throws a Reply if it is refused. @type {Reader} */
export const read = (call, s, page) => readers[s.kind](call, s, page).catch(e => {
  if (codeOf(e) === 'WRONGTYPE' || s.loose && codeOf(e) === 'CROSSSLOT') return null;
  throw e;
});

/**
 * identify is read for a key that may belong to anything. It checks the types first, to keep failed calls out of the error log.
 * @type {Reader}
 */
export async function identify(call, s, page) {
  const fits = await Promise.all(Object.entries(s.types).map(async ([key, type]) => type === 'any' || await call('TYPE', key) === type));
  return fits.every(Boolean) ? read(call, s, page) : null;
}

/** refusal explains why a structure could not be read. @param {Error} error @returns {string} */
export function refusal({message}) {
  const sentence = message.replace(/\.?$/, '.');
  return /NOPERM|ACL failure/.test(message) ? `${sentence} Reading needs +@read +fcall_ro +time, and the keys.` : sentence;
}
