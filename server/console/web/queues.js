// The dead jobs of queues.

import {toBytes} from './api.js';
import {show} from './text.js';
import {clock} from './format.js';
import {look, rowsOf, firstKeys} from './patterns.js';
import {retry} from './actions.js';

/**
 * @typedef {import('./patterns.js').Structure} Structure
 * @typedef {{queue: Structure, id: string, payload: string, tries: number, died: number}} Job its payload is ready to be shown
 */

/**
 * deadJobs returns a page of a queue's dead jobs, the newest first.
 * @param {import('./patterns.js').Call} call @param {Structure} queue @param {number} dead how many it has
 * @param {import('./patterns.js').Page} page of up to 100
 * @param {number} bytes of a payload. One that is longer says so
 * @returns {Promise<Job[]>}
 */
export async function deadJobs(call, queue, dead, {offset, count}, bytes) {
  const n = Math.min(count, dead - offset);
  const reply = n > 0 ? await look(call, 'queue_dead', firstKeys(queue, 5), dead - offset - n, n, bytes + 1) : [];
  /** @param {string} text */
  const shown = text => toBytes(text).length > bytes ? show(text.slice(0, bytes)) + ' … (cut)' : show(text);
  return rowsOf(reply, 'id', 'payload', 'tries', 'died').reverse().map(job => ({...job, queue, payload: shown(job.payload)}));
}

/** @param {import('./actions.js').Place} place @returns {any[]} */
export const deadColumns = place => [
  {name: 'id', title: 'Dead job', class: 'key', cell: (/** @type {Job} */ j) => show(j.id)},
  {name: 'payload', title: 'Payload', class: 'value'},
  {name: 'tries', title: 'Tries', number: true},
  {name: 'died', title: 'Failed at', number: true, cell: (/** @type {Job} */ j) => clock(j.died, true)},
  {name: 'act', title: 'Actions', cell: (/** @type {Job} */ j) => retry(place, j.queue, j.id)}];
