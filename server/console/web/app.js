// The page: who is logged in, which view is open, and the keys of the keyboard.

import {session, resume, login, logout, isLeaving, onLogout} from './api.js';
import {h, note, ask as confirm} from './dom.js';
import {listen, onState} from './live.js';
import {forgetOffers} from './offer.js';
import {isFollower} from './follower.js';
import {link, where} from './route.js';
import {seconds} from './format.js';
import {shard, showShards} from './shards.js';
import * as now from './now.js';
import * as functions from './functions.js';
import * as prompt from './prompt.js';
import * as keys from './keys.js';
import * as cluster from './cluster.js';
import * as library from './library.js';
import * as tables from './tables.js';
import * as triggers from './triggers.js';
import * as queries from './queries.js';
import * as uses from './uses.js';

// views are in the order of the menu. open(main, parts) shows one, and may return how to close it.
const views = [
  {name: 'now', title: 'Overview', key: 'n', ...now},
  {name: 'functions', title: 'Functions', key: 'f', ...functions},
  {name: 'triggers', title: 'Triggers', key: 't', ...triggers},
  {name: 'live', title: 'Live', key: 'v', ...queries},
  {name: 'keys', title: 'Keys', key: 'k', ...keys},
  {name: 'uses', title: 'Patterns', key: 'u', ...uses},
  {name: 'cluster', title: 'Cluster', key: 'c', ...cluster},
  {name: 'slow', title: 'Slow log', key: 's', ...tables.slow},
  {name: 'clients', title: 'Clients', key: 'l', ...tables.clients},
  {name: 'users', title: 'Users', key: 'a', ...tables.users},
  {name: 'prompt', title: 'Prompt', key: 'p', ...prompt},
  {name: 'library', title: 'Functions', within: 'functions', ...library},
];

const main = document.getElementById('main'), nav = document.getElementById('nav');
const status = document.getElementById('status'), who = document.getElementById('who');
let close = null, stopStatus = null, silent = '', lastRole = '';

const menu = views.filter(v => v.key);
nav.append(...menu.map(v => h('a', {href: link(v.name), title: `g ${v.key}`}, v.title)));

function open() {
  if (!session.token) return;
  close?.();
  forgetOffers();
  isFollower().catch(() => {});
  const {parts} = where(), view = views.find(v => v.name === parts[0]) ?? views[0];
  for (const [i, a] of [...nav.children].entries()) {
    if (menu[i].name === (view.within ?? view.name)) a.setAttribute('aria-current', 'page'); else a.removeAttribute('aria-current');
  }
  nav.querySelector('[aria-current]').scrollIntoView({block: 'nearest', inline: 'center'});
  document.title = [parts[1], view.title, shard && `shard ${shard}`, 'evald'].filter(Boolean).join(' · ');
  main.className = 'view-' + view.name;
  main.replaceChildren();
  close = view.open(main, parts.slice(1));
  scrollTo(0, 0);
}

function showStatus(snapshot) {
  const a = snapshot.about;
  const role = a.cluster_enabled === '1' ? (a.role === 'master' ? 'leader' : 'follower') + ' · ' : '';
  if (role !== lastRole) { forgetOffers(); isFollower().catch(() => {}); }
  lastRole = role;
  status.textContent = silent || `${role}${a.evald_version} · up ${seconds(Number(a.uptime_in_seconds))}`;
  status.className = silent ? 'bad' : '';
}

onState(text => {
  if (text || silent) { status.textContent = text; status.className = 'bad'; }
  silent = text;
});

// begin shows who is logged in. A view that is open stays as it is, with what somebody has typed there.
function begin() {
  who.replaceChildren(session.readOnly ? h('span', 'tag', 'read-only') : '', h('span', {}, session.user),
    h('button', {class: 'plain', onclick: end}, session.open ? 'Log in' : 'Log out'));
  stopStatus?.();
  stopStatus = listen(showStatus);
  if (!main.hasChildNodes()) open();
}

const unsaved = () => views.some(view => view.unsaved?.());
addEventListener('beforeunload', e => { if (session.token && unsaved()) e.preventDefault(); });

async function end() {
  if (unsaved() && !await confirm({title: 'Discard your changes?', content: h('p', {}, 'An editor has text that is not loaded.'), yes: 'Discard'})) return;
  document.getElementById('toasts')?.replaceChildren();
  document.title = 'evald';
  for (const view of views) view.forget?.();
  close?.();
  close = null;
  who.replaceChildren();
  main.replaceChildren(note('Logging out …'));
  await logout(e => main.replaceChildren(note(`You are still logged in. ${e.message} This page keeps trying to log you out.`, true)));
  main.replaceChildren();
  ask();
}

// ask shows the login above the page.
function ask(text) {
  if (document.querySelector('dialog.login')) return;
  stopStatus?.();
  stopStatus = null;
  session.token = '';
  who.replaceChildren();
  status.textContent = '';
  const user = h('input', {name: 'username', autocomplete: 'username', value: session.user || 'default', required: true, spellcheck: 'false', autocapitalize: 'off'});
  const password = h('input', {name: 'password', type: 'password', autocomplete: 'current-password'});
  const result = h('div', {}, text && note(text));
  const box = h('dialog', {class: 'login', oncancel: e => e.preventDefault()}, h('form', {onsubmit: async e => {
    e.preventDefault();
    try {
      await login(user.value, password.value);
      box.remove();
      begin();
    } catch (error) {
      result.replaceChildren(note(error.message.replace(/^WRONGPASS /, ''), true));
      password.select();
    }
  }}, h('h1', {}, 'Log in'), h('p', {}, 'Log in as an ACL user. Its permissions apply in the console.'),
  h('label', {}, 'User', user), h('label', {}, 'Password', password), h('button', 'main', 'Log in'), result));
  document.body.append(box);
  box.showModal();
  password.focus();
}

async function start(text) {
  try {
    if (!await resume()) ask(text); else if (isLeaving()) end(); else begin();
  } catch (e) {
    status.textContent = e.message;
    status.className = 'bad';
    if (e.status === 0 || e.status === 503) setTimeout(start, 1000, text);
  }
}

onLogout(() => { if (session.token) { session.token = ''; start('Your session has expired: log in again.'); } });
addEventListener('hashchange', open);

// Keys: / filters, g and a letter goes to a view, j and k move between rows, ? explains.
let goes = false;
addEventListener('keydown', e => {
  if (e.ctrlKey || e.metaKey || e.altKey || document.querySelector('dialog[open]')) return;
  if (e.target.matches('input, textarea, select')) {
    if (e.key === 'Escape') e.target.blur();
    return;
  }
  const view = goes && views.find(v => v.key === e.key);
  goes = e.key === 'g' && !goes;
  if (view) location.hash = link(view.name);
  else if (e.key === '/') main.querySelector('input[type=search]')?.focus();
  else if (e.key === 'j' || e.key === 'k') step(e.key === 'j' ? 1 : -1);
  else if (e.key === '?') help();
  else return;
  e.preventDefault();
});

function step(by) {
  const rows = [...main.querySelectorAll('tbody a')];
  rows[Math.max(0, Math.min(rows.length - 1, rows.indexOf(document.activeElement) + by))]?.focus();
}

function help() {
  const key = (k, what) => h('tr', {}, h('td', {}, h('kbd', {}, k)), h('td', {}, what));
  const box = h('dialog', {onclose: () => box.remove()}, h('h2', {}, 'Keys'), h('table', {}, key('/', 'search or filter'),
    menu.map(v => key(`g ${v.key}`, v.title)), key('j  k', 'next and previous row'), key('Esc', 'leave a field')),
    h('form', {method: 'dialog'}, h('button', 'main', 'Close')));
  document.body.append(box);
  box.showModal();
}

showShards();
start();
