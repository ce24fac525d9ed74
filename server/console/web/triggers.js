// Triggers, timers, cron jobs and stream consumers, and the dead letters of one of them.

import {run, command, map} from './api.js';
import {h, attempt, toast, ask} from './dom.js';
import {show, words, prose, cut} from './text.js';
import {offer} from './offer.js';
import {refreshing} from './refresh.js';
import {link} from './route.js';
import {table} from './table.js';
import {number, micros, seconds, ago} from './format.js';

/** @typedef {Record<string, any>} Row */
/** @typedef {(title: string, ...args: string[]) => Node} Action a button that sends TRIGGER with these arguments */

/** Dead letters per page. Each may hold 64 KB, and a reply to the console at most 8 MB. */
const page = 50;

/** @param {string} name @param {string} title @param {(row: Row) => any} cell @param {boolean} [numeric] @returns {object} */
const column = (name, title, cell, numeric = false) => ({name, title, cell, number: numeric});

/** A column whose long words wrap, so that the buttons stay in view. @type {typeof column} */
const wrapped = (name, title, cell) => ({...column(name, title, cell), class: 'value'});

/** As on the Overview page. @param {Row} r */
const lagging = r => r.lag_ms >= 10_000 || r.lag >= 10_000;

/** @param {Row} r @returns {boolean} whether the registration cannot run until an operator acts */
const stuck = r => r.state === 'quarantined' || r.state === 'unowned';

/** @param {Row} r @returns {string} how serious the registration's state is, as a class */
const health = r => stuck(r) || r.dead_letters ? 'bad' : r.state !== 'active' || lagging(r) ? 'warn' : '';

/** @param {number} n */
const entries = n => n === 1 ? '1 entry' : `${number(n)} entries`;

/** @param {string} level @param {any} content */
const marked = (level, content) => h('span', {class: level && `tag ${level}`}, content);

/** @param {Row} r @param {number} now the server's time, unix ms */
function nextRun(r, now) {
  if (!r.next_due) return '–';
  const wait = Math.ceil((r.next_due - now) / 1000), at = new Date(r.next_due);
  const when = r.state === 'paused' || stuck(r) ? 'on hold' : wait > 0 ? `in ${seconds(wait)}` : 'due';
  return [when, h('small', {class: 'below', title: at.toISOString()},
    at.toLocaleString(undefined, {month: 'short', day: 'numeric', hour: '2-digit', minute: '2-digit', timeZoneName: 'short'}))];
}

/** @param {Action} action @param {() => number} now @returns {object[]} */
function registrations(action, now) {
  return [
    column('name', 'Name', r => r.library ? h('a', {href: link('functions', r.name)}, r.name) : r.name),
    column('state', 'State', r => [
      h('span', {class: `tag ${r.state === 'active' ? '' : stuck(r) ? 'bad' : 'warn'}`}, r.state), ' ',
      r.library && (r.state === 'paused' ? action('Resume', 'RESUME', r.name) : action('Pause', 'PAUSE', r.name))]),
    column('kind', 'Kind', r => [r.kind, ' ', h('code', {}, show(r.prefix || r.schedule))]),
    column('library', 'Library', r => r.library && h('a', {href: link('library', r.library)}, r.library)),
    column('owner', 'Owner', r => r.owner && show(r.owner)),
    column('calls', 'Calls', r => number(r.calls), true),
    column('errors', 'Errors', r => r.errors
      ? h('a', {class: 'tag warn', title: prose(r.last_error), href: link('functions', r.name)}, number(r.errors)) : '0', true),
    column('jobs', 'Jobs', r => number(r.jobs), true),
    column('next_due', 'Next run', r => nextRun(r, now()), true),
    column('lag_ms', 'Lag',
      r => marked(lagging(r) ? 'warn' : '', r.lag ? entries(r.lag) : r.lag_ms ? micros(1000 * r.lag_ms) : '–'), true),
    column('dead_letters', 'Dead letters',
      r => r.dead_letters ? h('a', {class: 'tag bad', href: link('triggers', r.name)}, `Show ${number(r.dead_letters)}`) : '0', true),
  ];
}

/** @param {Action} action @param {string} name @returns {object[]} */
function letters(action, name) {
  return [
    column('time', 'Failed', l => ago(l.time / 1000), true),
    wrapped('key', 'Key', l => show(l.key)),
    wrapped('event', 'Event', l => cut(words([l.event || [], l.entry || [], l.old ?? [], l.args ?? [], l.fields ?? []].flat(3)), 200)),
    wrapped('error', 'Error', l => prose(l.error)),
    column('attempts', 'Attempts', l => number(l.attempts), true),
    column('id', 'Actions', l => [action('Retry', 'DEAD', name, 'RETRY', l.id), ' ', action('Drop', 'DEAD', name, 'DROP', l.id)]),
  ];
}

/** @type {Record<string, string>} */
const outcomes = {Pause: 'It is paused.', Resume: 'It is resumed.', Retry: 'The retry succeeded.', Drop: 'The dead letter is dropped.'};

/** @param {HTMLElement} main @param {string[]} parts @returns {() => void} */
export function open(main, [name, after = '0']) {
  const result = h('div'), pages = h('p', 'path');
  let now = 0;
  /** @type {Action} */
  const action = (title, ...args) => offer(h('button', {onclick: () => attempt(result, async () => {
    const warning = {title: 'Drop this dead letter?', content: h('p', {}, 'It cannot be retried afterwards.'), yes: 'Drop'};
    if (title === 'Drop' && !await ask(warning)) return;
    await command('TRIGGER', ...args).finally(view.refresh);
    toast(outcomes[title]);
    result.replaceChildren();
  })}, title), ['TRIGGER', ...args.slice(0, 3)]);
  const list = table(/** @type {any} */ (name
    ? {columns: letters(action, name), key: (/** @type {Row} */ l) => l.id, empty: `No ${after === '0' ? '' : 'newer '}dead letters.`}
    : {columns: registrations(action, () => now), rowClass: health,
      empty: 'No library has registered a trigger, timer, cron job or consumer.'}));
  const load = async () => {
    if (!name) {
      const [time] = await run([['TIME']]);
      now = Array.isArray(time) ? time[0] * 1000 + time[1] / 1000 : Date.now(); // the user may not have TIME
      return list.show((await command('TRIGGER', 'LIST')).map(map));
    }
    /** @type {Row[]} */
    const rows = (await command('TRIGGER', 'DEAD', name, 'LIST', 'AFTER', after, 'COUNT', page + 1)).map(map);
    list.show(rows.slice(0, page));
    pages.replaceChildren(after === '0' ? '' : h('a', {href: link('triggers', name)}, 'Oldest'), ' ',
      rows.length > page ? h('a', {href: link('triggers', name, rows[page - 1].id)}, 'Newer') : '');
  };
  main.append(h('h1', {}, name ? `Dead letters of ${show(name)}` : 'Triggers and jobs'), result, list.element, pages);
  const view = refreshing(result, 5000, load);
  return view.close;
}
