// The command prompt. Its history stays in the page, because arguments can be secrets.

import {run, fromBytes, toBytes, session} from './api.js';
import {h, attempt, show} from './dom.js';
import {reply} from './reply.js';

const maxEntries = 100, maxElements = 1000;
/** @type {Record<string, string>} */
const escapes = {n: '\n', r: '\r', t: '\t', b: '\b', a: '\x07'};
let history = {token: '', lines: /** @type {string[]} */ ([])};

/** Splits a line by the quoting rules of redis-cli. @param {string} line @returns {string[]} */
export function split(line) {
  const word = /([^ \t"']*)(?:"((?:[^"\\]|\\.)*)"|'((?:\\'|[^'])*)')?(?:[ \t]+|$)/y;
  const text = toBytes(line.trim()), args = [];
  while (word.lastIndex < text.length) {
    const match = word.exec(text);
    if (!match) throw new Error('Unbalanced quotes, or no space after a closing quote.');
    const [, bare, double = '', single = ''] = match;
    const unescaped = double.replace(/\\(?:x([0-9a-fA-F]{2})|(.))/g,
      (_, hex, c) => hex ? String.fromCharCode(parseInt(hex, 16)) : escapes[c] ?? c);
    args.push(fromBytes(bare + unescaped + single.replaceAll("\\'", "'")));
  }
  return args;
}

/** @param {HTMLElement} main @returns {void} */
export function open(main) {
  if (history.token !== session.token) history = {token: session.token, lines: []};
  const {lines} = history;
  let db = 0, at = lines.length, pending = Promise.resolve();
  const log = h('div', {role: 'log'}), label = h('code', {}, 'db0>');
  const input = h('input', {'aria-label': 'Command', class: 'key', spellcheck: 'false', autocapitalize: 'off',
    autocomplete: 'off', placeholder: 'A command, quoted as in redis-cli; ↑ and ↓ for history', onkeydown: recall});

  /** @param {KeyboardEvent} e */
  function recall(e) {
    if (e.key !== 'ArrowUp' && e.key !== 'ArrowDown') return;
    e.preventDefault();
    at = Math.max(0, Math.min(lines.length, at + (e.key === 'ArrowUp' ? -1 : 1)));
    input.value = lines[at] ?? '';
  }

  /** @param {string[]} args @returns {Promise<(Node|string)[]>} */
  async function execute(args) {
    if (/^select \d+$/i.test(args.join(' '))) { // connections are shared, so each request names its database
      await run([['PING']], Number(args[1]));
      db = Number(args[1]);
      label.textContent = `db${db}>`;
      return [reply('OK')];
    }
    const [value] = await run([args], db);
    if (!Array.isArray(value) || value.length <= maxElements) return [reply(value)];
    return [reply(value.slice(0, maxElements)), `${value.length - maxElements} more elements are not shown.`];
  }

  /** @param {Event} e */
  function submit(e) {
    e.preventDefault();
    const line = input.value, result = h('div', {}, '…');
    if (!line.trim()) return;
    if (lines.push(line) > maxEntries) lines.shift();
    at = lines.length;
    input.value = '';
    log.append(h('div', {}, h('code', 'soft', '> ' + show(line)), result));
    if (log.children.length > maxEntries) log.firstChild.remove();
    pending = pending.then(async () => { // commands run in the order in which they were typed
      await attempt(result, async () => result.replaceChildren(...await execute(split(line))));
      input.scrollIntoView({block: 'nearest'});
    });
  }

  main.append(h('h1', {}, 'Prompt'),
    h('section', 'prompt', log, h('form', {class: 'tools', onsubmit: submit}, label, input)));
  input.focus();
}
