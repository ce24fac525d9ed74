// A library of one's own: an editor that checks while one types, and the versions to which one can go back.

import {command, map, request, run, session, Reply} from './api.js';
import {h, attempt, toast} from './dom.js';
import {show} from './text.js';
import {link} from './route.js';
import {table} from './table.js';
import {editor} from './source.js';
import {bytes, clock, micros, number} from './format.js';

const template = `#!lua name=mylib

-- Says hello.
-- @arg name (string)
local function hello(keys, args)
  return 'Hello, ' .. args[1]
end

redis.register_function('hello', hello)
`;

export function open(main, [name]) {
  const result = h('div'), mistakes = h('ul', {class: 'plain mistakes', 'aria-live': 'polite'}), place = h('div');
  const owner = h('p', {class: 'soft owner', hidden: true});
  let write = null, timer = 0, current = '';
  const state = h('span', 'count'), load = h('button', {class: 'main', disabled: session.readOnly, title: 'Ctrl S', onclick: () => attempt(result, save)}, 'Load');

  const list = table({search: 'Filter versions', sort: '-since', columns: [
    {name: 'version', title: 'Version', number: true, cell: v => [number(v.version), v.current ? [' ', h('span', 'tag lead', 'current')] : '']},
    {name: 'since', title: 'Current since', number: true, cell: v => clock(v.since, true)},
    {name: 'size', title: 'Size', number: true, cell: v => bytes(v.size)},
    {name: 'calls', title: 'Calls', number: true, cell: v => number(v.calls)},
    {name: 'errors', title: 'Errors', number: true, cell: v => number(v.errors)},
    {name: 'p99', title: 'Slowest p99', number: true, cell: v => v.calls ? micros(v.p99) : '–'},
    {name: 'act', title: '', value: () => '', cell: v => [h('button', {onclick: () => { write.set(v.code); toast(`The editor shows version ${v.version}. Nothing is loaded yet.`); }}, 'Show'), ' ',
      !v.current && !session.readOnly && h('button', {onclick: () => attempt(result, async () => {
        await command('FUNCTION', 'ROLLBACK', name, v.version);
        toast(`Version ${v.version} is current again.`);
        await read(true);
      })}, 'Roll back')]},
  ]});
  main.append(h('p', 'path', h('a', {href: link('functions')}, 'Functions'), ' / '), h('h1', {}, name ? `Library ${name}` : 'New library'), owner, result,
    h('section', {}, h('div', 'tools', h('h2', {}, 'Source'), state, load), place, mistakes), ...(name ? [h('h2', 'next', 'Versions'), list.element] : []));

  // check asks for mistakes a moment after the last key.
  function check(text) {
    result.replaceChildren();
    state.textContent = text === current ? 'This is loaded.' : 'Not loaded yet.';
    clearTimeout(timer);
    timer = setTimeout(() => attempt(mistakes, async () => {
      const found = await request('check', {Source: text});
      if (text !== write.text()) return;
      write.mark(found.map(f => f.line));
      mistakes.replaceChildren(...(found.length ? found.map(f => h('li', {}, h('button', {class: 'plain', onclick: () => write.go(f.line, f.column)}, `Line ${f.line}`), ' ', f.text,
        h('small', {}, ` ${f.rule}`))) : [h('li', 'soft', 'No problems found.')]));
    }), 300);
  }

  async function save() {
    const text = write.text(), library = /^#!.*\bname=(\w+)/i.exec(text)?.[1];
    const [served] = library ? await run([['FUNCTION', 'LIST', 'LIBRARYNAME', library, 'WITHCODE']]) : [[]];
    const changes = served instanceof Reply ? [`It cannot be compared: ${served.message}`]
      : await request('breaking', {Served: served.map(map).find(l => l.library_name === library)?.library_code, Source: text});
    if (!changes.length) return deploy(text);
    result.replaceChildren(h('div', {class: 'note bad', role: 'alert'}, 'Not loaded. This version can break running callers:',
      h('ul', {}, changes.map(c => h('li', {}, c))), h('button', {onclick: () => attempt(result, () => deploy(text))}, 'Accept and load')));
    result.scrollIntoView({block: 'center'});
  }

  async function deploy(text) {
    const loaded = await command('FUNCTION', 'LOAD', 'REPLACE', text);
    toast(`${loaded} is loaded.`, {action: name === loaded && current && 'Undo', seconds: 60, run: () => attempt(result, async () => {
      await command('FUNCTION', 'ROLLBACK', loaded);
      toast('Rolled back to the previous version.');
      await read(true);
    })});
    if (loaded !== name) location.hash = link('library', loaded); else await read(false);
  }

  // Only TRIGGER LIST names the owner of a library without flagged functions.
  async function readOwner() {
    const replies = await run([['FUNCTION', 'LIST', 'ALL', 'LIBRARYNAME', name], ['TRIGGER', 'LIST']]);
    const [libraries, callbacks] = replies.map(r => r instanceof Reply ? [] : r.map(map));
    const owned = libraries.find(l => l.library_name === name && l.run_as_owner) ?? callbacks.find(c => c.library === name);
    owner.hidden = !owned;
    owner.textContent = owned?.owner ? `Owner: ${show(owned.owner)}` : `No owner: run TRIGGER OWNER ${name} <user>.`;
  }

  async function read(replace) {
    if (name) await readOwner();
    const reply = name ? await command('FUNCTION', 'VERSIONS', name, 'WITHCODE') : [];
    const versions = reply.map(map).map(v => {
      const functions = Object.values(map(v.functions)).map(map), sum = f => functions.reduce((n, x) => n + x[f], 0);
      return {...v, code: v.library_code, calls: sum('calls'), errors: sum('errors'), p99: Math.max(0, ...functions.map(f => Number(f.p99_usec)))};
    });
    list.show(versions);
    current = versions.find(v => v.current)?.code ?? '';
    result.replaceChildren();
    if (!write) {
      write = editor({text: current || template, readOnly: session.readOnly, changed: check, save: () => attempt(result, save)});
      place.replaceChildren(write.element);
      check(write.text());
    } else if (replace) write.set(current); else check(write.text());
  }

  attempt(result, () => read(true));
  return () => clearTimeout(timer);
}
