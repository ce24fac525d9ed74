// The queues of the pattern library, and their dead jobs.

import {run, one, session} from './api.js';
import {h, toast} from './dom.js';
import {show} from './text.js';
import {table} from './table.js';
import {number, clock} from './format.js';

const parts = ['ready', 'delayed', 'leased', 'body', 'dead'];

/** @type {(db: number, name: (key: string) => string) => {element: HTMLElement, load: (bodies: string[]) => Promise<void>}} */
export function queues(db, name) {
  /** @type {(name: string, title: string) => object} */
  const count = (name, title) => ({name, title, number: true, cell: (/** @type {any} */ q) => number(q[name])});
  const list = table(/** @type {any} */ ({id: 'queues-', search: 'Filter queues', sort: '-dead', empty: 'None found.', columns: [
    {name: 'queue', title: 'Queue'}, count('ready', 'Waiting'), count('delayed', 'Delayed'), count('leased', 'Leased'), count('dead', 'Dead')]}));
  const dead = table(/** @type {any} */ ({id: 'dead-', search: 'Filter dead jobs', sort: '-at', columns: [
    {name: 'id', title: 'Dead job', cell: (/** @type {any} */ j) => show(j.id)}, {name: 'queue', title: 'Queue'},
    {name: 'at', title: 'Failed at', number: true, cell: (/** @type {any} */ j) => clock(j.at, true)},
    {name: 'act', title: '', cell: (/** @type {any} */ j) => !session.readOnly && h('button', {onclick: () => retry(j)}, 'Retry')}]}));
  let known = [''];
  dead.element.hidden = true;

  /** @param {{id: string, keys: string[]}} job */
  async function retry({id, keys}) {
    try {
      toast(show(id) + (await one(['FCALL', 'queue_retry', 6, ...keys, keys[3].slice(0, -4) + 'wake', id, 1], db) ? ' is queued for one more try.' : ' is no longer dead.'));
      await load(known);
    } catch (e) {
      toast(/** @type {Error} */ (e).message, {bad: true});
    }
  }

  /** @param {string[]} bodies the key that holds the payloads, of each queue */
  async function load(bodies) {
    const all = (known = bodies).map(body => ({queue: show(name(body)), keys: parts.map(p => body.slice(0, -4) + p)}));
    const replies = await run(all.flatMap(q => q.keys.map((k, i) => i === 3 ? ['ZRANGE', q.keys[4], 0, 99, 'REV', 'WITHSCORES'] : ['ZCARD', k])), db);
    /** @type {object[]} */
    const jobs = [];
    list.show(all.map((q, i) => {
      const [ready, delayed, leased, newest, dead] = replies.slice(5 * i, 5 * i + 5).map((/** @type {unknown} */ r) => r instanceof Error ? null : r);
      for (let j = 0; j < newest?.length; j += 2) jobs.push({...q, id: newest[j], at: Number(newest[j + 1])});
      return {...q, ready, delayed, leased, dead};
    }));
    dead.show(jobs);
    dead.element.hidden = !jobs.length;
  }
  return {element: h('div', {id: 'queues'}, h('h2', {}, 'Queues'), h('div', 'pair', list.element, dead.element)), load};
}
