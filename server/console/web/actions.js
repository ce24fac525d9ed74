// The changes that the console makes to the bundled structures. Each tells what its function has replied.

import {run, Reply} from './api.js';
import {h, ask, attempt, toast} from './dom.js';
import {show, cut} from './text.js';
import {offer, may} from './offer.js';
import {fcall, firstKeys} from './patterns.js';

/**
 * @typedef {import('./patterns.js').Structure} Structure
 * @typedef {(string|number)[]} Command
 * @typedef {{db: number, result: HTMLElement, reload: () => unknown}} Place where an action shows errors, and what it redraws
 * @typedef {[done: boolean, text: string]} Outcome
 */

/** @param {string} text @returns {string} */
export const brief = text => cut(show(text), 60);

/** @type {(n: number, noun: string) => string} */
export const counted = (n, noun) => `${n.toLocaleString('en')} ${noun}${n === 1 ? '' : 's'}`;

/**
 * perform sends commands, and reports the outcome.
 * @type {(place: Place, commands: Command[], outcome: (...replies: any[]) => Outcome) => Promise<void>}
 */
export async function perform({db, result, reload}, commands, outcome) {
  const replies = await run(commands, db), refused = replies.find((/** @type {unknown} */ r) => r instanceof Reply);
  if (refused) throw refused;
  const [done, text] = outcome(...replies);
  result.replaceChildren();
  toast(text, {bad: !done, seconds: done ? 6 : 20});
  await reload();
}

/**
 * action returns a button for users who may run its commands. With a question it asks first.
 * @param {Place} place
 * @param {{label: string, question?: [title: string, text: string], commands: Command[], outcome: (...replies: any[]) => Outcome}} what
 * @returns {HTMLElement}
 */
export function action(place, {label, question, commands, outcome}) {
  const onclick = () => attempt(place.result, async () => {
    if (question && !await ask({title: question[0], content: h('p', {}, question[1]), yes: label})) return;
    await perform(place, commands, outcome);
  });
  return offer(h('button', {class: question && 'danger', onclick}, question ? label + ' …' : label), commands[0]);
}

/** @type {(place: Place, queue: Structure, id: string) => HTMLElement} */
export const retry = (place, queue, id) => action(place, {label: 'Retry', commands: [fcall('queue_retry', firstKeys(queue, 6), id, 1)],
  outcome: requeued => requeued ? [true, `${brief(id)} is queued for one more try.`]
    : [false, `Nothing was retried: ${brief(id)} is no longer dead, or has lost its payload.`]});

/**
 * releaseKeys leaves out a channel that the user may not publish to. Waiters then find out by polling.
 * @type {(s: Structure) => Promise<string[]>}
 */
export async function releaseKeys({kind, keys: {free, ...keys}}) {
  const channel = free && await may(['SPUBLISH', free, '']) ? [free] : [];
  return [...kind === 'mutex' ? [keys.lock] : Object.values(keys), ...channel];
}

/** @type {Record<string, string>} */
const releasers = {mutex: 'lock_release', reentrant: 'rlock_release', fair: 'fairlock_release', rw: 'rwlock_release',
  semaphore: 'sem_release', leader: 'leader_resign'};

/** @type {(place: Place, s: Structure, keys: string[], holder: {id: string, count: number, detail: string}) => HTMLElement} */
export function release(place, s, keys, {id, count, detail}) {
  const command = fcall(releasers[s.kind], keys, id, ...s.kind === 'rw' ? [detail] : []), who = brief(id), lock = brief(s.name);
  /** @type {Outcome} */
  const released = [true, `${who} no longer holds ${lock}.`];
  /** @type {Outcome} */
  const lost = [false, `Nothing was released: ${who} had already lost or released ${lock}.`];
  /** @type {(reply: number) => Outcome} */
  const once = reply => reply === 1 ? released : reply === 0 ? [false, `Nothing was released: ${lock} has another holder now.`] : lost;
  /** rlock_release ends one hold, and replies how many are left. @type {(...left: number[]) => Outcome} */
  const repeated = (...left) => {
    const due = left.findLast(n => n >= 0);
    return due === undefined ? lost : due === 0 ? released : [false, `${who} still has ${counted(due, 'hold')} of ${lock}.`];
  };
  return action(place, {label: 'Release',
    question: [`Release ${lock}?`, `${who} is not told, and may still be working. If it no longer holds the lock, nothing changes.`],
    ...s.kind === 'reentrant' ? {commands: Array(Math.min(Math.max(count, 1), 1000)).fill(command), outcome: repeated}
      : {commands: [command], outcome: once}});
}

/** @type {(place: Place, s: Structure, what: string, command: Command, loses: string) => HTMLElement} */
export const deleteAll = (place, s, what, command, loses) => action(place, {label: `Delete ${what}`, commands: [command],
  question: [`Delete the ${what} ${brief(s.name)}?`, `${loses} This cannot be undone.`],
  outcome: n => Array.isArray(n) ? [false, `Nothing was deleted: the ${what} has grown to ${n[0]}.`]
    : n ? [true, `Deleted the ${what} ${brief(s.name)}.`] : [false, 'Nothing was deleted: the keys were already gone.']});
