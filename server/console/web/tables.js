// Slow log, clients and users: tables that one can filter.

import {run, command, map, session, Reply} from './api.js';
import {h, attempt, toast, poll} from './dom.js';
import {show} from './text.js';
import {link} from './route.js';
import {table} from './table.js';
import {micros, seconds, bytes, clock, number} from './format.js';

const few = 500; // rows. CLIENT LIST takes some microseconds for each client

// view shows a table whose rows load() returns, anew every few seconds if they are few.
function view(main, title, list, load, every, intro) {
  const result = h('div');
  let rows = [];
  const refresh = () => attempt(result, async () => { list.show(rows = await load()); result.replaceChildren(); });
  main.append(h('h1', {}, title), intro ?? '', result, list.element);
  refresh();
  return {refresh, close: poll(every, () => rows.length <= few && !main.querySelector('table :focus') && refresh())};
}

export const slow = {open(main) {
  const limit = h('p', 'soft', '\u00a0');
  const forget = h('button', {disabled: session.readOnly, onclick: () => command('SLOWLOG', 'RESET').then(v.refresh, e => toast(e.message, {bad: true}))}, 'Clear the log');
  const list = table({search: 'Filter slow commands', sort: '-at', empty: 'No command was slow.', more: forget, columns: [
    {name: 'at', title: 'When', number: true, cell: e => clock(e.at * 1000, true)},
    {name: 'took', title: 'Duration', number: true, cell: e => micros(e.took)},
    {name: 'call', title: 'Command', class: 'value', cell: e => e.name ? [e.call.split(' ')[0], ' ', h('a', {href: link('functions', e.name.split('@')[0])}, e.label ?? e.name), e.rest] : e.call},
    {name: 'client', title: 'Client'},
  ]});
  const v = view(main, 'Slow log', list, async () => (await command('SLOWLOG', 'GET', 500)).map(([id, at, took, args, addr, name]) => {
    const words = args.map(show), calls = /^(fcall|evalsha)(_ro)?$/i.test(words[0]);
    const label = /^eval.*\(script (\S+)\)$/is.exec(words.join())?.[1];
    if (label) words.pop();
    return {id, at, took, label, call: (label ? words.with(1, label) : words).join(' ').slice(0, 600), name: calls && words[1], rest: ' ' + words.slice(2).join(' ').slice(0, 500), client: name ? `${show(name)} ${addr}` : addr};
  }), 5000, limit);
  command('CONFIG', 'GET', 'slowlog-log-slower-than').then(r => {
    limit.textContent = r[1] < 0 ? 'slowlog-log-slower-than is off: nothing is logged.' : `Commands that took ${micros(Number(r[1]))} or longer (slowlog-log-slower-than).`;
  }, () => {});
  return v.close;
}};

export const clients = {open(main) {
  const list = table({search: 'Filter clients', sort: '-memory', columns: [
    {name: 'addr', title: 'Address'},
    {name: 'name', title: 'Name', value: c => [c.name, c['lib-name']].filter(Boolean).map(show).join(' · ')},
    {name: 'user', title: 'User', cell: c => show(c.user)},
    {name: 'db', title: 'DB', number: true},
    {name: 'cmd', title: 'Last command', value: c => c.cmd?.replace('|', ' ').toUpperCase()},
    {name: 'age', title: 'Age', number: true, cell: c => seconds(c.age)},
    {name: 'idle', title: 'Idle for', number: true, cell: c => seconds(c.idle)},
    {name: 'memory', title: 'Memory', number: true, cell: c => bytes(c.memory)},
    {name: 'close', title: '', value: () => '', cell: c => !session.readOnly && h('button', {class: 'plain danger', onclick: async () => {
      const reply = await command('CLIENT', 'KILL', 'ID', c.id).catch(e => e);
      toast(reply instanceof Error ? reply.message : `The connection of ${c.addr} is closed.`, {bad: reply instanceof Error});
      v.refresh();
    }}, 'Close')},
  ]});
  const v = view(main, 'Clients', list, async () => (await command('CLIENT', 'LIST')).trim().split('\n').map(line => {
    const c = Object.fromEntries(line.split(' ').map(f => [f.slice(0, f.indexOf('=')), f.slice(f.indexOf('=') + 1)]));
    return {...c, db: Number(c.db), age: Number(c.age), idle: Number(c.idle), memory: Number(c['tot-mem'])};
  }), 5000);
  return v.close;
}};

export const users = {open(main) {
  const list = table({search: 'Filter users', sort: 'name', columns: [
    {name: 'name', title: 'User', cell: u => [show(u.name), u.name === session.user && [' ', h('span', 'tag', 'you')]]},
    {name: 'state', title: 'Login', cell: u => h('span', u.state === 'no password' ? 'tag bad' : '', u.state)},
    {name: 'commands', title: 'Commands', class: 'value'},
    {name: 'keys', title: 'Keys', class: 'value'},
    {name: 'channels', title: 'Channels', class: 'value'},
  ]});
  const denied = table({id: 'refused-', search: 'Filter denials', sort: '-count', empty: 'No ACL denials.', columns: [
    {name: 'age', title: 'Last', number: true, cell: d => seconds(Math.round(d.age)) + ' ago'},
    {name: 'count', title: 'Count', number: true, cell: d => number(d.count)},
    {name: 'user', title: 'User'},
    {name: 'object', title: 'Object', class: 'value'},
    {name: 'reason', title: 'Reason'},
    {name: 'addr', title: 'From'},
  ]});
  const v = view(main, 'Users', list, async () => {
    const names = await command('ACL', 'USERS');
    const [log, ...rules] = await run([['ACL', 'LOG', 100], ...names.map(n => ['ACL', 'GETUSER', n])]);
    if (!(log instanceof Reply)) {
      denied.show(log.map(map).map(d => ({age: Number(d['age-seconds']), count: d.count, user: show(d.username), object: show(d.object), reason: d.reason,
        addr: /\baddr=(\S+)/.exec(d['client-info'])?.[1] ?? ''})));
    }
    return names.map((name, i) => {
      if (rules[i] instanceof Reply || !rules[i]) return {name, state: '–'};
      const u = map(rules[i]), has = f => u.flags.includes(f);
      const also = u.selectors?.length ? ` and ${u.selectors.length} more rules` : '';
      return {name, state: has('off') ? 'off' : has('nopass') ? 'no password' : u.passwords.length ? 'password' : 'no password set',
        commands: u.commands + also, keys: show(u.keys) || 'none', channels: show(u.channels) || 'none'};
    });
  }, 10000);
  main.append(h('h2', 'next', 'Recent ACL denials'), denied.element);
  return v.close;
}};
