// Slow log, clients and users: tables that one can filter.

import {run, command, map, session, Reply} from './api.js';
import {h, attempt, toast} from './dom.js';
import {show, words, cut} from './text.js';
import {offer} from './offer.js';
import {refreshing} from './refresh.js';
import {link} from './route.js';
import {table} from './table.js';
import {micros, seconds, bytes, clock, number} from './format.js';

const few = 500; // clients. CLIENT LIST takes some microseconds for each

// view shows a table, which load fills every few seconds. act(f) runs an action, and then load.
function view(main, title, list, load, every, intro) {
  const result = h('div');
  main.append(h('h1', {}, title), intro ?? '', result, list.element);
  const v = refreshing(result, every, load);
  return {...v, act: f => attempt(result, () => f().then(() => result.replaceChildren()).finally(v.refresh))};
}

export const slow = {open(main) {
  const limit = h('p', 'soft', '\u00a0');
  const forget = offer(h('button', {onclick: () => v.act(() => command('SLOWLOG', 'RESET'))}, 'Clear the log'), ['SLOWLOG', 'RESET']);
  const list = table({search: 'Filter slow commands', sort: '-at', empty: 'No command was slow.', more: forget, key: e => `${e.id} ${e.at}`, columns: [
    {name: 'at', title: 'When', number: true, cell: e => clock(e.at * 1000, true)},
    {name: 'took', title: 'Duration', number: true, cell: e => micros(e.took)},
    {name: 'call', title: 'Command', class: 'value', cell: e => e.name ? [e.call.split(' ')[0], ' ', h('a', {href: link('functions', e.name.split('@')[0])}, show(e.label ?? e.name)), e.rest] : e.call},
    {name: 'client', title: 'Client'},
  ]});
  const v = view(main, 'Slow log', list, async () => list.show((await command('SLOWLOG', 'GET', 500)).map(([id, at, took, args, addr, name]) => {
    const calls = /^(fcall|evalsha)(_ro)?$/i.test(args[0]);
    const label = /^eval/i.test(args[0]) ? /^\(script (\S+)\)$/.exec(args.at(-1))?.[1] : undefined;
    if (label) args.pop();
    return {id, at, took, label, call: cut(words(label ? args.with(1, label) : args), 600), name: calls && args[1],
      rest: ' ' + cut(words(args.slice(2)), 500), client: name ? `${show(name)} ${addr}` : addr};
  })), 5000, limit);
  command('CONFIG', 'GET', 'slowlog-log-slower-than').then(r => {
    limit.textContent = r[1] < 0 ? 'slowlog-log-slower-than is off: nothing is logged.' : `Commands that took ${micros(Number(r[1]))} or longer (slowlog-log-slower-than).`;
  }, () => {});
  return v.close;
}};

export const clients = {open(main) {
  const again = h('button', {hidden: true, onclick: () => v.refresh()}, 'Refresh');
  const list = table({search: 'Filter clients', sort: '-memory', more: again, key: c => `${c.id} ${c.addr}`, columns: [
    {name: 'addr', title: 'Address'},
    {name: 'name', title: 'Name', value: c => [c.name, c['lib-name']].filter(Boolean).map(show).join(' · ')},
    {name: 'user', title: 'User', cell: c => show(c.user)},
    {name: 'db', title: 'DB', number: true},
    {name: 'cmd', title: 'Last command', value: c => c.cmd?.replace('|', ' ').toUpperCase()},
    {name: 'age', title: 'Age', number: true, cell: c => seconds(c.age)},
    {name: 'idle', title: 'Idle for', number: true, cell: c => seconds(c.idle)},
    {name: 'memory', title: 'Memory', number: true, cell: c => bytes(c.memory)},
    {name: 'close', title: '', value: () => '', cell: c =>
      offer(h('button', {class: 'plain danger', onclick: () => v.act(() => disconnect(c))}, 'Close'), ['CLIENT', 'KILL'])},
  ]});
  const v = view(main, 'Clients', list, async () => {
    const rows = (await command('CLIENT', 'LIST')).trim().split('\n').map(line => {
      const c = Object.fromEntries(line.split(' ').map(f => [f.slice(0, f.indexOf('=')), f.slice(f.indexOf('=') + 1)]));
      return {...c, db: Number(c.db), age: Number(c.age), idle: Number(c.idle), memory: Number(c['tot-mem'])};
    });
    list.show(rows);
    again.hidden = rows.length <= few;
    if (rows.length > few) return `A list of over ${few} clients is not refreshed by itself.`;
  }, 5000);
  return v.close;
}};

// disconnect closes the connection of a row. Its id alone would not do: a server that has restarted gives it to another client.
async function disconnect(c) {
  const closed = await command('CLIENT', 'KILL', 'ID', c.id, 'ADDR', c.addr, 'SKIPME', 'no', ...c.age > 0 ? ['MAXAGE', c.age] : []);
  toast(closed ? `The connection of ${c.addr} is closed.` : `Nothing was closed: the connection of ${c.addr} had ended.`, {bad: !closed});
}

// rules is a column with a line for each selector of a user. A command needs all three parts of one line.
const rules = (name, title) => ({name, title, class: 'value', value: u => u.selectors?.map(s => s[name] ? show(s[name]) : 'none')
  .map((text, i) => i ? `(${i}) ${text}` : text).join('\n')});

export const users = {open(main) {
  const list = table({search: 'Filter users', sort: 'name', columns: [
    {name: 'name', title: 'User', cell: u => [show(u.name), u.name === session.user && [' ', h('span', 'tag', 'you')]]},
    {name: 'state', title: 'Login', cell: u => h('span', u.state === 'no password' ? 'tag bad' : '', u.state)},
    rules('commands', 'Commands'), rules('keys', 'Keys'), rules('channels', 'Channels'),
  ]});
  const denials = h('h2', 'next', 'Recent ACL denials');
  const denied = table({id: 'refused-', key: d => d.id, search: 'Filter denials', sort: '-count', empty: 'No ACL denials.', columns: [
    {name: 'age', title: 'Last', number: true, cell: d => seconds(Math.round(d.age)) + ' ago'},
    {name: 'count', title: 'Count', number: true, cell: d => number(d.count)},
    {name: 'user', title: 'User'},
    {name: 'object', title: 'Object', class: 'value'},
    {name: 'reason', title: 'Reason'},
    {name: 'addr', title: 'From'},
  ]});
  const v = view(main, 'Users', list, async () => {
    const names = await command('ACL', 'USERS');
    const [log, ...replies] = await run([['ACL', 'LOG', 100], ...names.map(n => ['ACL', 'GETUSER', n])]);
    if (!(log instanceof Reply)) {
      denied.show(log.map(map).map(d => ({id: d['entry-id'], age: Number(d['age-seconds']), count: d.count, user: show(d.username), object: show(d.object),
        reason: d.reason, addr: /\baddr=(\S+)/.exec(d['client-info'])?.[1] ?? ''})));
    }
    denied.element.hidden = denials.hidden = log instanceof Reply;
    list.show(names.map((name, i) => {
      if (replies[i] instanceof Reply || !replies[i]) return {name, state: '–'};
      const u = map(replies[i]), has = f => u.flags.includes(f);
      return {name, state: has('off') ? 'off' : has('nopass') ? 'no password' : u.passwords.length ? 'password' : 'no password set',
        selectors: [u, ...u.selectors.map(map)]};
    }));
  }, 10000);
  main.append(denials, denied.element);
  return v.close;
}};
