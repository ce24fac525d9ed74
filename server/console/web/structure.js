// The panel on the page of a key that belongs to a bundled structure. It reads and changes the structure through its functions.

import {Reply} from './api.js';
import {h, attempt, note, thead} from './dom.js';
import {show, prose} from './text.js';
import {bytesInput} from './input.js';
import {offer} from './offer.js';
import {link, where, setParameter} from './route.js';
import {clock, percent, none} from './format.js';
import {recognizer, membersOf, batching, identify, refusal, fcall, firstKeys, boardKeys} from './patterns.js';
import {action, perform, release, releaseKeys, deleteAll, brief, counted} from './actions.js';
import {ifScore, ifSize} from './guards.js';
import {deadJobs, deadColumns} from './queues.js';
import {exact, left, remaining, holdOf, ruleField} from './figures.js';

const pageSize = 50, payloadBytes = 16 << 10;
const grace = 60000; // ms for which an invalidated entry refuses the loads that were running

/**
 * @typedef {import('./patterns.js').Structure} Structure
 * @typedef {import('./actions.js').Place & {call: import('./patterns.js').Call, page: import('./patterns.js').Page}} Place
 * @typedef {{title: string, name?: string, class?: string, number?: boolean, cell?: (row: any) => unknown}} Column
 * @typedef {object} Panel
 * @property {string} title
 * @property {Record<string, string>} [figures]
 * @property {HTMLElement[]} [tools]
 * @property {HTMLElement} [more]
 * @property {{total: number, rows: any[], columns: Column[], empty: string}} [list]
 * @typedef {(place: Place, s: Structure, state: any) => Panel | Promise<Panel>} Maker
 */

/**
 * structureOf returns null for an ordinary key. Otherwise locked says whether a raw write could corrupt the structure.
 * @param {{db: number|string, key: string, type: string, reload: () => unknown}} page reload redraws the key's page
 * @returns {Promise<{element: HTMLElement, locked: boolean} | null>}
 */
export async function structureOf({db, key, type, reload}) {
  const recognize = await recognizer(), offset = Math.max(0, parseInt(where().parameters.row) || 0);
  const place = {db: Number(db), reload, result: h('div'), call: batching(Number(db)), page: {offset, count: pageSize}};
  const named = recognize(key).filter(s => s.types[key] === type || s.types[key] === 'any' && type !== 'none');
  for (const s of [...named, ...type === 'hash' ? membersOf(key, recognize) : []]) {
    const locked = !(s.kind === 'limit' && /(^|:)rl:\{/.test(s.stem)); // an application's own counter could have such a name
    try {
      const state = await identify(place.call, s, place.page);
      if (state) return {element: draw(place, s, await makers[s.kind](place, s, state), locked), locked};
    } catch (e) {
      if (!(e instanceof Reply)) throw e;
      if (!s.loose) return {element: note(`This key is named like a part of a bundled pattern. ${prose(refusal(e))}`, true), locked};
    }
  }
  return null;
}

/** @type {(place: Place, s: Structure, panel: Panel, locked: boolean) => HTMLElement} */
function draw(place, s, {title, figures = {}, tools, more, list}, locked) {
  const facts = Object.entries(figures).map(([name, text]) => h('div', {}, h('span', {}, name), h('strong', {}, text)));
  return h('section', {id: 'structure'}, h('div', 'tools', h('h2', {}, `${title} `, h('span', 'key', show(s.name))), tools), place.result,
    facts.length > 0 && h('div', 'figures', facts), more, list && rows(place, list),
    locked && h('p', 'soft', 'The bundled functions keep this key. Other writes could corrupt it, so they are not offered.'));
}

/** rows shows one page, in the order of the function's reply. @type {(place: Place, list: NonNullable<Panel['list']>) => unknown[]} */
function rows({page: {offset}, reload}, {total, rows, columns, empty}) {
  /** @type {(label: string, to: number, possible: boolean) => HTMLElement} */
  const turn = (label, to, possible) => h('button', {disabled: !possible, 'data-repeat': true,
    onclick: () => { setParameter('row', to > 0 ? String(to) : ''); return reload(); }}, label);
  const body = rows.map(row => h('tr', {}, columns.map(c =>
    h('td', {class: c.number ? 'number' : c.class, 'data-title': c.title}, c.cell ? c.cell(row) : row[c.name ?? '']))));
  const shown = rows.length ? `${exact(offset + 1)} to ${exact(offset + rows.length)}` : 'None';
  return [total === 0 ? h('p', 'empty', empty)
    : h('div', 'scroll stacked', h('table', {}, thead(columns.map(c => c.title), (/** @type {number} */ i) => columns[i].number),
      h('tbody', {}, body))),
  total > rows.length && h('p', 'tools pages', turn('Previous', Math.min(offset, total) - pageSize, offset > 0),
    turn('Next', offset + pageSize, offset + pageSize < total), h('span', 'count', `${shown} of ${exact(total)}`))];
}

/** @type {(title: string) => Maker} */
const lock = title => async (place, s, {total, rows}) => {
  const keys = await releaseKeys(s), leads = s.kind === 'leader';
  /** @type {(Column|false)[]} */
  const columns = [{title: 'Holder', class: 'value', cell: r => show(r.id)}, {title: 'Kind', cell: r => holdOf(s.kind, r)},
    rows[0]?.fence > 0 && {title: leads ? 'Epoch' : 'Fence', name: 'fence', number: true},
    leads && {title: 'Metadata', class: 'value', cell: r => show(r.detail)},
    {title: 'Expires in', number: true, cell: r => left(r.ttl)}, {title: 'Actions', cell: r => release(place, s, keys, r)}];
  return {title, list: {total, rows, columns: columns.filter(c => !!c), empty: 'It has no holder.'}};
};

/** @type {Maker} */
function sessions(place, s, {total, rows}) {
  /** @param {string} id */
  const keyOf = id => s.keys.session ?? `${s.stem}:${id}`;
  /** @param {{id: string}} session */
  const revoke = ({id}) => action(place, {label: 'Revoke', question: [`Revoke the session ${brief(id)}?`, 'Its user is logged out.'],
    commands: [fcall('sess_destroy', [keyOf(id), s.keys.idx])],
    outcome: ended => ended ? [true, 'The session is revoked.'] : [false, 'Nothing was revoked: the session had ended, or has a new id.']});
  const all = s.keys.session ? h('a', {href: link('keys', place.db, s.keys.idx)}, 'All sessions of this user')
    : action(place, {label: 'Revoke all', question: ['Revoke all sessions of this user?', 'One call revokes up to 1,000.'],
      commands: [fcall('sess_destroy_all', [s.keys.idx], '')],
      outcome: ([n]) => n ? [true, `Revoked ${counted(n, 'session')}.`] : [false, 'Nothing was revoked: all sessions had ended.']});
  return {title: s.keys.session ? 'Session of' : 'Sessions of', tools: [all], list: {total, rows, empty: '', columns: [
    {title: 'Session', cell: r => h('a', {class: 'key', href: link('keys', place.db, keyOf(r.id))}, show(r.id))},
    {title: 'Created', number: true, cell: r => clock(r.created, true)},
    {title: 'Expires', number: true, cell: r => clock(r.expires, true)}, {title: 'Actions', cell: revoke}]}};
}

/** @type {(member: string, before: string|null, now: string|null) => string} */
const changedScore = (member, before, now) => `${brief(member)} ` + (before === null ? `already has the score ${now}.`
  : `${now === null ? 'has left the board' : `now has the score ${now}`}; it had ${before}.`);

/** setScore shows a form until the board has answered. @type {(place: Place, keys: string[], member: string, score: string) => void} */
function setScore(place, keys, member, score) {
  const name = bytesInput({label: 'Member', value: member}), result = h('div');
  const points = h('input', {value: score, required: true, autofocus: !!score});
  name.field.readOnly = !!score;
  /** @type {(reply: [number, string, number]) => import('./actions.js').Outcome} */
  const outcome = ([applied, stands, rank]) => rank < 0 ? [false, `${brief(name.value())} is not on the board: its score is below the cap.`]
    : [!!applied, `${applied ? '' : 'Nothing was changed: '}${brief(name.value())} has the score ${stands}.`];
  /** The scores that the user has seen, by member. @type {Map<string, string|null>} */
  const seen = new Map([[member, score || null]]);
  /** @param {Event} e */
  const onsubmit = e => {
    e.preventDefault();
    const who = name.value(), before = seen.get(who) ?? null;
    return attempt(result, () => perform({...place, reload: () => { box.close(); return place.reload(); }},
      [ifScore(keys, who, before, 'lb_submit', points.value.trim(), 'set')], ([same, reply]) => {
        if (same) return outcome(reply);
        seen.set(who, reply);
        throw new Error(`${changedScore(who, before, reply)} Press Set again to go ahead.`);
      }));
  };
  const box = h('dialog', {onclose: () => box.remove()}, h('h2', {}, 'Set a score'), h('form', {onsubmit}, name.element,
    h('label', {}, 'Score', points), result,
    h('button', 'main', 'Set'), ' ', h('button', {type: 'button', onclick: () => box.close()}, 'Cancel')));
  document.body.append(box);
  box.showModal();
}

/** @type {Maker} */
function board(place, s, state) {
  const {order, ranks, ties, total, rows} = state, keys = boardKeys(s, state);
  /** @type {(label: string, member: string, score: string) => HTMLElement} */
  const set = (label, member, score) =>
    offer(h('button', {onclick: () => setScore(place, keys, member, score)}, label), ifScore(keys, '', null, 'lb_submit'));
  /** @param {{member: string, score: string}} row */
  const remove = ({member, score}) => action(place, {label: 'Remove', commands: [ifScore(keys, member, score, 'lb_remove')],
    question: [`Remove ${brief(member)}?`, 'Its score and metadata are deleted. This cannot be undone.'],
    outcome: ([same, now]) => same ? [true, `${brief(member)} is removed.`]
      : [false, `Nothing was removed: ${changedScore(member, score, now)}`]});
  return {title: 'Board',
    figures: {Members: exact(total), Order: order === 'asc' ? 'lowest first' : 'highest first', Ranks: ranks,
      Ties: ties === 'first' ? 'first come' : 'by name'},
    tools: [set('Add member …', '', ''),
      deleteAll(place, s, 'board', ifSize('board', keys, total), `Its options and ${counted(total, 'member')} are deleted.`)],
    list: {total, rows, empty: 'It has no members.', columns: [{title: 'Rank', name: 'rank', number: true},
      {title: 'Member', class: 'value', cell: r => show(r.member)}, {title: 'Score', name: 'score', number: true},
      {title: 'Metadata', class: 'value', cell: r => r.meta === null ? '' : show(r.meta)},
      {title: 'Actions', cell: r => [set('Set score …', r.member, r.score), ' ', remove(r)]}]}};
}

/** @type {Record<string, Maker>} */
const makers = {
  mutex: lock('Mutex'), reentrant: lock('Reentrant lock'), fair: lock('Fair lock'), rw: lock('Read-write lock'),
  semaphore: lock('Semaphore'), leader: lock('Election'), board, sessions, session: sessions,

  queue: async (place, s, {waiting, delayed, leased, dead}) => ({title: 'Queue',
    figures: {Waiting: exact(waiting), Delayed: exact(delayed), Leased: exact(leased), Dead: exact(dead)},
    tools: [deleteAll(place, s, 'queue', ifSize('queue', firstKeys(s, 6), waiting + delayed + leased + dead),
      `Its ${counted(waiting + delayed + leased + dead, 'job')} will be deleted, also those that are running.`)],
    list: {total: dead, rows: await deadJobs(place.call, s, dead, place.page, payloadBytes), columns: deadColumns(place),
      empty: 'It has no dead jobs.'}}),

  limit: (place, s, state) => ({title: 'Rate limit', figures: {Remaining: remaining(state), 'Resets in': left(state.reset)},
    more: h('div', {}, ruleField(place.reload), state.problem ? note(prose(state.problem), true) : ''),
    tools: [action(place, {label: 'Reset', question: [`Reset ${brief(s.name)}?`, 'What it has used no longer counts.'],
      commands: [fcall('rl_reset', [s.keys.limit])],
      outcome: n => n ? [true, 'The limit is reset.'] : [false, 'Nothing was reset: the limit had already expired.']})]}),

  cache: (place, s, c) => ({title: 'Cache',
    figures: {Hits: percent(c.share), Fresh: exact(c.hit), Stale: exact(c.stale), Negative: exact(c.negative), Missed: exact(c.miss),
      Waited: exact(c.wait)},
    tools: [deleteAll(place, s, 'counters', ['UNLINK', s.keys.stats], 'They start again at zero, and the entries stay.')]}),

  entry: (place, s, {fresh, version}) => ({title: 'Entry of the cache',
    figures: {'Fresh for': fresh ? left(fresh) : none, Version: String(version)},
    tools: [action(place, {label: 'Invalidate', question: ['Invalidate this entry?', 'Its next reader loads the value again.'],
      commands: [fcall('cache_invalidate', [s.key], 'hard', grace)],
      outcome: n => n ? [true, 'The entry is invalidated.'] : [false, 'Nothing was invalidated: the entry had expired.']})]}),
};
