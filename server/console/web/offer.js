// Which actions the user is offered. The server decides again when a command arrives.

import {request, toBytes, maxCommands} from './api.js';

/** @typedef {(string|number)[]} Command */

/** The answers for the open view, by command. @type {Map<string, boolean | Promise<boolean>>} */
const answers = new Map();
/** The commands of the next request. @type {{commands: string[][], allowed: Promise<boolean[]>} | null} */
let batch = null;

/** Discards the answers, since the user's rules can change. @returns {void} */
export const forgetOffers = () => answers.clear();

/** @param {Command} command @returns {boolean | Promise<boolean>} */
function answer(command) {
  const bytes = command.map(a => toBytes(String(a))), id = JSON.stringify(bytes), known = answers.get(id);
  if (known !== undefined) return known;
  if (!batch || batch.commands.length === maxCommands) {
    /** @type {string[][]} */
    const commands = [];
    batch = {commands, allowed: Promise.resolve().then(() => { batch = null; return request('may', {Commands: commands}); })};
  }
  const i = batch.commands.push(bytes) - 1;
  const pending = batch.allowed.then(list => { answers.set(id, list[i]); return list[i]; }, () => { answers.delete(id); return false; });
  answers.set(id, pending);
  return pending;
}

/** Reports whether the user may run all these commands. @param {...Command} commands @returns {Promise<boolean>} */
export const may = async (...commands) => (await Promise.all(commands.map(answer))).every(Boolean);

/**
 * Hides an element unless the user may run all these commands. Only their names, keys and channels matter.
 * @template {HTMLElement} T @param {T} element @param {...Command} commands @returns {T}
 */
export function offer(element, ...commands) {
  element.hidden = !commands.map(answer).every(a => a === true);
  if (element.hidden) may(...commands).then(allowed => { element.hidden = !allowed; });
  return element;
}
