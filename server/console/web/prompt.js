// The command prompt. Its history stays in the page, because arguments can be secrets.

import {run, runToShow, session} from './api.js';
import {h, attempt} from './dom.js';
import {reply} from './reply.js';
import {split, words, cut} from './text.js';

const maxEntries = 100;

/** What outlasts the view. pending ends when all commands that were entered have run. */
const begin = () => ({lines: /** @type {string[]} */ ([]), db: 0, log: h('div', {role: 'log'}), label: h('code', {}, 'db0>'),
  pending: Promise.resolve()});
let state = begin();

/** Discards the history and the replies, at a logout. @returns {void} */
export function forget() { state = begin(); }

/** @param {typeof state} prompt @param {string[]} args @returns {Promise<Node>} */
async function execute(prompt, args) {
  if (args.length !== 2 || args[0].toLowerCase() !== 'select') return reply(await runToShow(args, prompt.db));
  if (!/^\d{1,9}$/.test(args[1])) throw new Error('SELECT takes the number of a database.');
  await run([], Number(args[1])); // connections are shared, so each request names its database
  prompt.db = Number(args[1]);
  prompt.label.textContent = `db${prompt.db}>`;
  return h('code', 'reply', 'OK');
}

/**
 * Runs lines in order. They were written for each other, as SELECT and DEL are, so a line that cannot be sent ends them.
 * @param {typeof state} prompt @param {string[][]} commands @param {() => void} shown
 */
function enqueue(prompt, commands, shown) {
  let stopped = false;
  for (const args of commands) {
    const result = h('div', {}, '…');
    prompt.log.append(h('div', {}, h('code', 'soft', '> ' + cut(words(args), 2000)), result));
    prompt.pending = prompt.pending.then(async () => {
      if (stopped || prompt !== state || !session.token) return result.replaceChildren('Not sent.');
      stopped = true;
      await attempt(result, async () => { result.replaceChildren(await execute(prompt, args)); stopped = false; });
      if (result.textContent === '…') result.replaceChildren('Not run: log in again.');
      shown();
    });
  }
  while (prompt.log.children.length > Math.max(maxEntries, commands.length)) prompt.log.firstChild.remove();
}

/** @param {HTMLElement} main @returns {void} */
export function open(main) {
  const prompt = state, {lines} = prompt, problem = h('div');
  let at = lines.length;
  const input = h('textarea', {'aria-label': 'Command', rows: 1, spellcheck: 'false', autocapitalize: 'off', autocomplete: 'off',
    placeholder: 'A command, quoted as in redis-cli; ↑ and ↓ for history', onkeydown: key, oninput: () => fill(input.value)});

  /** @param {string} text */
  function fill(text) {
    if (input.value !== text) input.value = text;
    input.rows = Math.min(12, text.split('\n').length);
  }

  /** @param {KeyboardEvent} e */
  function key(e) {
    if (e.key === 'Enter' && !e.shiftKey && !e.isComposing) {
      attempt(problem, submit);
    } else if ((e.key === 'ArrowUp' || e.key === 'ArrowDown') && (!input.value.trim().includes('\n') || input.value === lines[at])) {
      at = Math.max(0, Math.min(lines.length, at + (e.key === 'ArrowUp' ? -1 : 1)));
      fill(lines[at] ?? '');
    } else return;
    e.preventDefault();
  }

  // Each line is a command. None runs unless all can be read.
  function submit() {
    /** @type {string} */
    const text = input.value;
    problem.replaceChildren();
    const commands = text.split('\n').map(split).filter(args => args.length);
    if (!commands.length) return;
    if (lines.push(text) > maxEntries) lines.shift();
    at = lines.length;
    fill('');
    enqueue(prompt, commands, () => input.scrollIntoView({block: 'nearest'}));
  }

  main.append(h('h1', {}, 'Prompt'), h('section', 'prompt', prompt.log, problem, h('div', 'tools', prompt.label, input)));
  input.focus();
}
