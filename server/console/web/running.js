// The scripts that are running for long, each with a button that kills that run.

import {command} from './api.js';
import {h, ask, attempt, toast} from './dom.js';
import {offer} from './offer.js';
import {link} from './route.js';
import {show, prose} from './text.js';

/** @typedef {{id: string, function: boolean, wrote: boolean, title: string, user: string, addr: string, client: string}} Run */

/** @param {Run} run @returns {string[]} */
const killCommand = run => [run.function ? 'FUNCTION' : 'SCRIPT', 'KILL', 'FORCE', 'ID', run.id];

/** @param {Run} run @returns {string} */
const caller = run => run.addr ? ` Called by ${run.client && show(run.client) + ' at '}${run.addr}, as user ${show(run.user)}.` : '';

/** @param {Run} run @returns {Promise<void>} */
async function kill(run) {
  const title = prose(run.title);
  const writes = run.wrote ? 'its writes are' : 'any writes would be';
  const content = h('p', {}, `Its caller gets an error, and ${writes} rolled back.${caller(run)}`);
  if (!await ask({title: `Kill ${title}?`, content, yes: 'Kill it'})) return;
  try {
    await command(...killCommand(run));
    toast(`Killed ${title}. None of its writes remain.`);
  } catch (e) {
    if (!/^NOTBUSY/.test(/** @type {Error} */ (e).message)) throw e;
    toast(`Nothing was killed: that call of ${title} had already ended.`, {bad: true});
  }
}

/**
 * runningScripts lists the findings about runs. A run keeps its row, so that a refresh takes no button from under the pointer.
 * @param {HTMLElement} result shows why a kill failed
 * @returns {{element: HTMLElement, update: (findings: {text: string, view: string, run: Run}[]) => void}}
 */
export function runningScripts(result) {
  const element = h('ul', 'running');
  /** @type {Map<string, {row: HTMLElement, text: HTMLElement, button: HTMLElement, run: Run}>} */
  const rows = new Map();
  /** @param {Run} run @param {string} view */
  function add(run, view) {
    const text = h('span'), button = h('button', {class: 'plain', onclick: () => attempt(result, () => kill(entry.run))}, 'Kill …');
    const details = view && h('a', {href: link('functions', view.slice(view.indexOf('/') + 1))}, 'Details');
    const entry = {row: h('li', 'bad', text, details, button), text, button, run};
    element.append(entry.row);
    rows.set(run.id, entry);
    return entry;
  }
  return {element, update(findings) {
    for (const [id, {row}] of rows) {
      if (findings.some(f => f.run.id === id)) continue;
      row.remove();
      rows.delete(id);
    }
    for (const {text, view, run} of findings) {
      const entry = rows.get(run.id) ?? add(run, view);
      entry.run = run;
      entry.text.textContent = prose(text) + caller(run);
      offer(entry.button, killCommand(run));
    }
  }};
}
