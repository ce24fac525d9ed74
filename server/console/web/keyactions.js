// Delete and Time to live, which concern a whole key.

import {run, request, Reply, Refused} from './api.js';
import {h, ask} from './dom.js';
import {offer, may} from './offer.js';
import {show, cut} from './text.js';
import {bytes, seconds, clock} from './format.js';
import {dialog} from './add.js';
import {askWithoutUndo} from './elements.js';
import {change, Conflict, NotKept, unchanged, hasType, expireAt, commands, unique, withDownload} from './change.js';

/** @typedef {import('./change.js').Step} Step */
/** @typedef {import('./change.js').KeyView} KeyView */

const comparedBytes = 64 << 10; // of a larger key, only the length is compared, and the start of a string
const keptBytes = 16 << 20; // DUMP and RESTORE of more would hold the event loop up for too long

/** For each type, the commands that count its elements and that create it without RESTORE. @type {Map<string, string[]>} */
const types = new Map(Object.entries({string: ['STRLEN', 'SET'], hash: ['HLEN', 'HSET'], list: ['LLEN', 'RPUSH'], set: ['SCARD', 'SADD'],
  zset: ['ZCARD', 'ZADD'], stream: ['XLEN'], array: ['ARCOUNT'], vectorset: ['VCARD']}));

/** @typedef {(seen: import('./change.js').Scalar) => Step} Comparison */

/** Returns the comparisons whose replies are short, however the key has grown. @param {KeyView} view @returns {Comparison[]} */
function outline({key, type}) {
  const [count] = types.get(type) ?? [];
  /** @type {Comparison[]} */
  const list = count ? [seen => unchanged('length', [count, key], seen)] : [];
  return type === 'string' ? [seen => unchanged('value', ['GETRANGE', key, 0, comparedBytes - 1], seen), ...list] : list;
}

/** Reads what the comparisons expect, and leaves out those that the user may not make. @param {KeyView} view @param {Comparison[]} all */
async function guardsOf(view, all) {
  const allowed = await Promise.all(all.map(compare => may(compare(null).run))), list = all.filter((_, i) => allowed[i]);
  const replies = await run(list.map(compare => compare(null).run), view.db);
  return list.flatMap((compare, i) => replies[i] instanceof Reply ? [] : [compare(replies[i])]);
}

/**
 * Returns the buttons. It must end before the value is read: a change in between then is a conflict.
 * @param {KeyView} view @param {number} ttl in ms @param {number|string} expiry PEXPIRETIME's reply
 * @param {(f: () => Promise<void>) => Promise<void>} attempt shows a failure @returns {Promise<HTMLElement[]>}
 */
export async function keyButtons(view, ttl, expiry, attempt) {
  const {key, type, size} = view, comparisons = outline(view);
  const toExpire = [['PEXPIRETIME', key], ['EXPIRE', key]], toDelete = [['UNLINK', key]];
  if (type !== 'string' && size > 0 && size <= comparedBytes) {
    comparisons.push(seen => ({run: ['DUMP', key], expect: seen, problem: () => 'The value has changed since this page read it.'}));
  }
  const seen = await may(...toExpire) || await may(...toDelete) ? await guardsOf(view, comparisons) : [];
  return [offer(h('button', {onclick: () => askForTTL(view, seen, ttl, expiry)}, 'Time to live …'), ...toExpire),
    offer(h('button', {class: 'danger', onclick: () => attempt(() => deleteKey(view, seen))}, 'Delete'), ...toDelete)];
}

/**
 * Calls write with guards. After a conflict the user sees the present value, and can repeat the write for any value of that type.
 * @param {KeyView} view @param {Step[]} seen @param {string} yes @param {(guards: Step[]) => Promise<void>} write
 */
async function insist(view, seen, yes, write) {
  const same = hasType(view.key, view.type);
  try {
    await write([same, ...seen]);
  } catch (e) {
    if (!(e instanceof Conflict)) throw e;
    await view.reload();
    if (e.step === same) throw e;
    const content = [h('p', 'note bad', e.message), h('p', {}, 'If you go ahead, further changes of its value are not checked.')];
    if (await ask({title: 'The key has changed', content, yes})) await write([same]);
  }
}

/** @param {KeyView} view @param {Step[]} seen @returns {Promise<void>} */
function deleteKey(view, seen) {
  const {db, key, type} = view, name = cut(show(key), 60), [, create] = types.get(type) ?? [];
  /** Returns why the key cannot be deleted with an Undo, or '' once it is. @param {Step[]} guards @returns {Promise<string>} */
  async function deleteAndKeep(guards) {
    const restores = await may(['RESTORE', key]), rebuilds = create && await may([create, key], ['PEXPIREAT', key]);
    if (!(restores || rebuilds) || !await may(['DUMP', key], ['PEXPIRETIME', key], ['EXISTS', key])) {
      return 'you may not copy and restore it';
    }
    const [size] = await run([['MEMORY', 'USAGE', key]], db), id = unique();
    if (size > keptBytes) return `it takes ${bytes(size)}, which is too large to keep`;
    const undo = () => change(view, [hasType(key, 'none')], {Restore: id, Rebuild: !restores}).catch(e => {
      throw withDownload(e, 'key.dump', async () => atob(await request('change', {Export: id})),
        'Load it with redis-cli -c -x RESTORE NAME 0 < key.dump');
    });
    let text = `${name} is deleted.`;
    try {
      await change(view, guards, {Delete: id});
    } catch (e) {
      if (e instanceof NotKept) return e.message;
      if (!(e instanceof Refused && e.unknown)) throw e;
      text = `The server did not answer: ${name} may or may not be deleted.`;
    }
    await view.done(text, undo, 'Key restored.');
    return '';
  }
  return insist(view, seen, 'Delete anyway', async guards => {
    const why = await deleteAndKeep(guards);
    if (!why || !await askWithoutUndo(name, why)) return;
    await change(view, [...guards, {run: ['UNLINK', key]}]);
    await view.done(`${name} is deleted.`);
  });
}

/** @param {string} key @param {import('./change.js').Scalar} at @returns {Step} */
const expires = (key, at) => unchanged('expiry', ['PEXPIRETIME', key], at, ms => Number(ms) < 0 ? 'none' : clock(Number(ms), true));

/** @param {KeyView} view @param {Step[]} seen @param {number} ttl @param {number|string} expiry */
function askForTTL(view, seen, ttl, expiry) {
  const {key, type} = view;
  const field = h('input', {type: 'number', min: 0, value: ttl >= 0 ? Math.ceil(ttl / 1000) : '', placeholder: 'no expiry'});
  /** @param {Step[]} guards */
  async function set(guards) {
    const lasts = field.value === '', time = {run: ['PEXPIRETIME', key]};
    // A time in ms tells this key from one that has replaced it. Without one, Undo compares the contents.
    const contents = lasts ? outline(view).filter(compare => seen.some(guard => guard.run[0] === compare(null).run[0])) : [];
    const write = {run: lasts ? ['PERSIST', key] : ['EXPIRE', key, field.valueAsNumber]};
    const replies = await change(view, [...guards, time, write, time, ...contents.map(compare => ({run: compare(null).run}))]);
    const [before, , after, ...found] = replies.slice(guards.length);
    const back = [hasType(key, type), expires(key, after), ...contents.map((compare, i) => compare(found[i])), ...expireAt(key, before)];
    const undo = await may(...commands(expireAt(key, before))) ? () => change(view, back) : undefined;
    await view.done(lasts ? 'The key no longer expires.' : `The key expires in ${seconds(field.valueAsNumber)}.`, undo);
  }
  dialog('Time to live', [h('label', {}, 'Seconds; empty for no expiry, 0 to delete the key', field)], 'Set',
    () => field.valueAsNumber === 0 ? deleteKey(view, seen) : insist(view, [expires(key, expiry), ...seen], 'Set anyway', set));
}
