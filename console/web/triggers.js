// Triggers, timers, cron jobs and stream consumers, and the dead letters of one of them.

import {command, map, session} from './api.js';
import {h, attempt, show, toast} from './dom.js';
import {link} from './route.js';
import {table} from './table.js';
import {number, micros, ago} from './format.js';

/** @typedef {Record<string, any>} Row */
/** @typedef {(title: string, ...args: string[]) => Node | ''} Action a button that sends TRIGGER with these arguments */

/** Dead letters per page. Each may hold 64 KB, and a reply to the console at most 8 MB. */
const page = 50;

/** @param {string} name @param {string} title @param {(row: Row) => any} cell @param {boolean} [numeric] @returns {object} */
const column = (name, title, cell, numeric = false) => ({name, title, cell, number: numeric});

/** A column whose long words wrap, so that the buttons stay in view. @type {typeof column} */
const wrapped = (name, title, cell) => ({...column(name, title, cell), class: 'value'});

/** @param {Action} action @returns {object[]} */
function registrations(action) {
  return [
    column('name', 'Name', r => r.library ? h('a', {href: link('functions', r.name)}, r.name) : r.name),
    column('kind', 'Kind', r => [r.kind, ' ', h('code', {}, show(r.prefix || r.schedule))]),
    column('library', 'Library', r => r.library && h('a', {href: link('library', r.library)}, r.library)),
    column('owner', 'Owner', r => show(r.owner)),
    column('state', 'State', r => [h('span', {class: r.state === 'active' ? 'tag' : 'tag bad'}, r.state), ' ',
      r.library && (r.state === 'paused' ? action('Resume', 'RESUME', r.name) : action('Pause', 'PAUSE', r.name))]),
    column('calls', 'Calls', r => number(r.calls), true),
    column('errors', 'Errors', r => h('span', {title: show(r.last_error)}, number(r.errors)), true),
    column('jobs', 'Jobs', r => number(r.jobs), true),
    column('lag_ms', 'Lag', r => r.lag ? `${number(r.lag)} entries` : r.lag_ms ? micros(1000 * r.lag_ms) : '–', true),
    column('dead_letters', 'Dead letters',
      r => r.dead_letters ? h('a', {href: link('triggers', r.name)}, `Show ${number(r.dead_letters)}`) : '0', true),
  ];
}

/** @param {Action} action @param {string} name @returns {object[]} */
function letters(action, name) {
  return [
    column('time', 'Failed', l => ago(l.time / 1000), true),
    wrapped('key', 'Key', l => show(l.key)),
    wrapped('event', 'Event', l => show([l.event, l.entry, l.old, l.args, l.fields].flat(3).join(' ').slice(0, 200))),
    wrapped('error', 'Error', l => show(l.error)),
    column('attempts', 'Attempts', l => number(l.attempts), true),
    column('id', 'Actions', l => [action('Retry', 'DEAD', name, 'RETRY', l.id), ' ', action('Drop', 'DEAD', name, 'DROP', l.id)]),
  ];
}

/** @param {HTMLElement} main @param {string[]} parts @returns {() => void} */
export function open(main, [name, after = '0']) {
  const result = h('div', {}), pages = h('p', {class: 'path'});
  /** @type {Action} */
  const action = (title, ...args) => session.readOnly ? '' : h('button', {onclick: () => attempt(result, async () => {
    if (title === 'Drop' && !confirm('Drop this dead letter? It cannot be retried afterwards.')) return;
    await command('TRIGGER', ...args);
    toast(`${title} succeeded.`);
    result.replaceChildren();
    await load();
  })}, title);
  const list = table(/** @type {any} */ (name ? {columns: letters(action, name), empty: `No ${after === '0' ? '' : 'newer '}dead letters.`}
    : {columns: registrations(action), empty: 'No library has registered a trigger, timer, cron job or consumer.'}));
  const load = async () => {
    if (!name) return list.show((await command('TRIGGER', 'LIST')).map(map));
    /** @type {Row[]} */
    const rows = (await command('TRIGGER', 'DEAD', name, 'LIST', 'AFTER', after, 'COUNT', page + 1)).map(map);
    list.show(rows.slice(0, page));
    pages.replaceChildren(after === '0' ? '' : h('a', {href: link('triggers', name)}, 'Oldest'), ' ',
      rows.length > page ? h('a', {href: link('triggers', name, rows[page - 1].id)}, 'Newer') : '');
  };
  main.append(h('h1', {}, name ? `Dead letters of ${name}` : 'Triggers and jobs'), result, list.element, pages);
  attempt(result, load);
  const timer = setInterval(() => { if (!document.hidden && !name) attempt(result, load); }, 5000);
  return () => clearInterval(timer);
}
