// How the Patterns view and a key's page write a structure's state.

import {h} from './dom.js';
import {seconds, none} from './format.js';
import {where, setParameter} from './route.js';
import {counted} from './actions.js';

/** @param {number} n @returns {string} */
export const exact = n => n.toLocaleString('en');

/** @param {number} ms @returns {string} */
export const left = ms => ms < 0 ? 'no expiry' : seconds(Math.ceil(ms / 1000));

/** @param {{limit?: number, remaining: number}} state @returns {string} */
export const remaining = ({limit, remaining}) => limit === undefined ? none : `${exact(remaining)} of ${exact(limit)}`;

/** holdOf says how a holder has a lock. @type {(kind: string, holder: {count: number, detail: string}) => string} */
export const holdOf = (kind, {count, detail}) => ({rw: `${detail} lock`, semaphore: `semaphore, ${counted(count, 'permit')}`,
  reentrant: `reentrant, ${counted(count, 'hold')}`, fair: 'fair lock'})[kind] ?? kind;

/** @param {() => unknown} reload @returns {HTMLElement} */
export function ruleField(reload) {
  const field = h('input', {value: where().parameters.rule ?? '', placeholder: 'such as api gcra 15 30 60000', spellcheck: 'false',
    'aria-label': 'Rate-limit rule', onchange: () => { setParameter('rule', field.value.trim()); reload(); }});
  return h('label', {}, 'Name, algorithm and parameters, as for rl_peek', field);
}
