// The error log of scripts and functions.

import {run, command, map, Reply} from './api.js';
import {h, attempt} from './dom.js';
import {offer} from './offer.js';
import {show, prose} from './text.js';
import {scriptLink} from './header.js';
import {number, ago} from './format.js';

/** How many errors are shown at first. */
const firstGroups = 5;

/** @param {number} n */
const times = n => n === 1 ? 'once' : `${number(n)} times`;

/** @type {(text: string, declared: string[], more?: HTMLElement) => HTMLElement} */
const message = (text, declared, more) =>
  h('div', declared.includes(text.split(' ')[0]) ? 'message declared' : 'message', h('code', {}, prose(text)), more);

/**
 * errorLog shows the errors of one function, or of all.
 * @param {string | undefined} name
 * @param {(name: string) => Promise<string[]>} declared the error codes that a function declares
 * @returns {{element: HTMLElement, load: (stats?: Record<string, any>, follows?: boolean) => Promise<void>}}
 */
export function errorLog(name, declared) {
  const list = h('div'), result = h('div'), tools = h('p'), opened = new Set();
  let recording = false, whole = false, shown = '';
  const label = () => { record.textContent = recording ? 'Stop recording' : 'Record failures'; };
  const record = h('button', {onclick: () => attempt(result, async () => {
    await command('SCRIPT', 'RECORD', name, recording ? 'OFF' : 'ON');
    recording = !recording;
    label();
  })});

  /**
   * @param {Record<string, any>} [stats] the function's SCRIPT STATS, for users who may not read the log
   * @param {boolean} [follows] this node is a follower, and would record none of the leader's calls
   */
  async function load(stats, follows) {
    const filter = name ? [name, 'REPORT'] : [];
    const [log, status] = await run([['SCRIPT', 'ERRORS', ...filter], ...(name ? [['SCRIPT', 'RECORD', name, 'STATUS']] : [])]);
    recording = status === 1;
    label();
    if (!name || typeof status !== 'number' || follows && !recording) record.remove();
    else if (offer(record, ['SCRIPT', 'RECORD', name, 'ON']).parentElement === null) tools.append(record);
    /** @type {Record<string, any>[]} */
    const all = log instanceof Reply ? [] : log.map(map);
    const groups = all.filter(g => !name || g.name.toLowerCase() === name.toLowerCase());
    for (const g of groups) g.declared = await declared(g.name);
    const items = groups.length ? groups.map(g => group(g, !name, opened)) : byCode(stats, name ? await declared(name) : []);
    const hidden = whole ? 0 : items.splice(firstGroups).length;
    const next = h('div', {}, items.length > 0 && h('ul', 'plain errors', items),
      hidden > 0 && h('p', {}, h('button', {onclick: () => attempt(result, () => { whole = true; return load(stats, follows); })},
        `Show ${hidden} older`)),
      log instanceof Reply ? h('p', 'soft', `The error log is not available: ${prose(log.message)}`)
        : items.length === 0 && h('p', 'empty', 'None.'));
    if (next.textContent !== shown) list.replaceChildren(next); // else the focus and the selection stay
    shown = next.textContent;
  }
  return {element: h('div', {}, list, tools, result), load};
}

/**
 * @param {Record<string, any>} g an entry of SCRIPT ERRORS
 * @param {boolean} named whether to link to the function
 * @param {Set<number>} opened the ids whose details are open
 */
function group(g, named, opened) {
  /** @type {(title: string, words: string[]) => unknown} */
  const row = (title, words) => words.length > 0 && [h('dt', {}, title), h('dd', {}, words.map(w => h('div', {}, h('code', {}, show(w)))))];
  const included = /^.*?\.lua:\d+/i.exec(g.stack[0]);
  const line = g.line ? `line ${g.line}${included ? ` (${show(included[0])})` : ''}` : g.stack.length > 0 ? `at ${show(g.stack[0])}` : 'returned';
  const place = [line, g.version && `version ${g.version}`, times(g.count), `last ${ago(g.last_ms / 1000)}`];
  return h('li', {}, h('p', 'soft', named && [scriptLink(g.name, g.label), ', '], place.filter(Boolean).join(', ')),
    /** @type {any[]} */ (g.messages).map((text, i) => i % 2 === 0 && message(text, g.declared, h('small', {}, ` ${times(g.messages[i + 1])}`))),
    h('details', {open: opened.has(g.id), ontoggle: (/** @type {ToggleEvent} */ e) => e.newState === 'open' ? opened.add(g.id) : opened.delete(g.id)}, h('summary', {}, 'Last call'),
      h('dl', {}, row('Caller', [[g.user, g.addr, g.client, `database ${g.db}`].filter(Boolean).join(', ')]), row('Keys', g.keys),
        row('Arguments', g.args), row('Stack', g.stack), row('Writes', g.rolled_back ? ['rolled back'] : []),
        row('Recording', g.recorded ? [`evald replay ${g.id}`] : []))));
}

/** @type {(stats: Record<string, any> | undefined, declared: string[]) => HTMLElement[]} */
function byCode(stats, declared) {
  /** @type {Record<string, any>} */
  const counts = map(stats?.errors);
  return Object.entries(map(stats?.last_errors)).map(([text, at]) => {
    const [code] = text.split(' ');
    return h('li', {}, h('p', 'soft', `Any ${show(code)} error: ${times(counts[code])}. The newest, ${ago(at)}:`),
      message(text, declared));
  });
}
