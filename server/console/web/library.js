// A library of one's own: an editor that checks while one types, and the versions to which one can go back.

import {command, map, request, run, Reply} from './api.js';
import {h, attempt, toast, ask} from './dom.js';
import {show} from './text.js';
import {offer, may} from './offer.js';
import {refreshing} from './refresh.js';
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

// drafts has the texts that are not loaded, by library; '' is the new one. base is the code that the text began from.
const drafts = new Map();

export const unsaved = () => drafts.size > 0;
export const forget = () => drafts.clear();

// same compares two sources as a text field holds them.
const same = (a, b) => a.replace(/\r\n?/g, '\n') === b.replace(/\r\n?/g, '\n');

// served returns the code of a library, or '' if there is none. So it does for a user who may not read it: IFEQ then keeps it.
async function served(library) {
  if (!await may(['FUNCTION', 'LIST'])) return '';
  const list = await command('FUNCTION', 'LIST', 'LIBRARYNAME', library, 'WITHCODE');
  return list.map(map).find(l => l.library_name === library)?.library_code ?? '';
}

// replace sends a command that changes a library on the condition IFEQ.
const replace = (...args) => command('FUNCTION', ...args).catch(e => {
  throw e.message.includes('given with IFEQ') ? new Error('Nothing was changed: the server has another version of this library.') : e;
});

// undo puts back the code that a load has replaced. Unlike a load, a rollback keeps the library's owner.
async function undo(library, loaded, before) {
  const kept = (await command('FUNCTION', 'VERSIONS', library, 'WITHCODE')).map(map).find(v => v.library_code === before);
  await (kept ? replace('ROLLBACK', library, kept.version, 'IFEQ', loaded) : replace('LOAD', 'REPLACE', 'IFEQ', loaded, before));
  toast(kept ? `Version ${kept.version} of ${library} is current again.` : `The earlier code of ${library} is loaded again.`);
}

export function open(main, [name = '']) {
  const result = h('div'), mistakes = h('ul', {class: 'plain mistakes', 'aria-live': 'polite'}), place = h('div');
  const owner = h('p', {class: 'soft owner', hidden: true}), state = h('span', 'count');
  let write = null, timer = 0, current = '', base = '', codes = new Map(), listed = '';
  const load = offer(h('button', {class: 'main', title: 'Ctrl S', onclick: () => attempt(result, save)}, 'Load'), ['FUNCTION', 'LOAD']);
  const discard = h('button', {hidden: true, onclick: () => edit(current)}, 'Discard changes');

  const list = table({search: 'Filter versions', sort: '-version', columns: [
    {name: 'version', title: 'Version', number: true, cell: v => [number(v.version), v.current ? [' ', h('span', 'tag lead', 'current')] : '']},
    {name: 'since', title: 'Current since', number: true, cell: v => clock(v.since, true)},
    {name: 'size', title: 'Size', number: true, cell: v => bytes(v.size)},
    {name: 'calls', title: 'Calls', number: true, cell: v => number(v.calls)},
    {name: 'errors', title: 'Errors', number: true, cell: v => number(v.errors)},
    {name: 'p99', title: 'Slowest p99', number: true, cell: v => v.calls ? micros(v.p99) : '–'},
    {name: 'act', title: '', value: () => '', cell: v => [
      h('button', {onclick: async () => await edit(v.code) && toast(`The editor shows version ${v.version}. Nothing is loaded yet.`)}, 'Show'), ' ',
      !v.current && offer(h('button', {onclick: () => attempt(result, async () => {
        await replace('ROLLBACK', name, v.version, 'IFEQ', v.replaces).finally(view.refresh);
        toast(`Version ${v.version} is current again.`);
      })}, 'Roll back'), ['FUNCTION', 'ROLLBACK'])]},
  ]});
  main.append(h('p', 'path', h('a', {href: link('functions')}, 'Functions'), ' / '), h('h1', {}, name ? `Library ${show(name)}` : 'New library'), owner, result,
    h('section', {}, h('div', 'tools', h('h2', {}, 'Source'), state, discard, load), place, mistakes), ...(name ? [h('h2', 'next', 'Versions'), list.element] : []));

  // edit replaces the editor's text with a code of the server, and returns whether it has.
  async function edit(code) {
    const lost = drafts.has(name) && ![...codes.values()].some(known => same(known, write.text()));
    if (lost && !await ask({title: 'Discard your changes?', content: h('p', {}, 'The text in the editor has not been loaded.'), yes: 'Discard'})) return false;
    base = current;
    write.set(code || template);
    return true;
  }

  // describe keeps the draft, and says how it relates to what the server runs.
  function describe() {
    const text = write.text();
    if (same(text, current)) base = current;
    if (same(text, base || template)) drafts.delete(name); else drafts.set(name, {text, base});
    discard.hidden = !drafts.has(name);
    state.textContent = current && same(text, current) ? 'This is loaded.'
      : 'Not loaded yet.' + (base === current ? '' : ' The library has changed since you began.');
  }

  // check asks for mistakes a moment after the last key.
  function check(text) {
    result.replaceChildren();
    describe();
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
    const text = write.text(), library = /^#!.*[ \t]name=["']?(\w+)/i.exec(text)?.[1];
    const before = library ? await served(library) : '', seen = library === name ? base : '';
    if (before && same(before, text)) return toast(`${library} already has this code.`);
    if (before && before !== seen && !await ask({title: seen ? `Replace a newer version of ${library}?` : `Replace the library ${library}?`, yes: 'Replace',
      content: [h('p', {}, seen ? 'This code was loaded after you began to edit:' : 'A library of this name exists, with this code:'), h('pre', 'other', before)]})) return;
    const changes = await request('breaking', {Served: before, Source: text});
    if (!changes.length) return deploy(text, before);
    result.replaceChildren(h('div', {class: 'note bad', role: 'alert'}, 'Not loaded. This version can break running callers:',
      h('ul', {}, changes.map(c => h('li', {}, c))), h('button', {onclick: () => attempt(result, () => deploy(text, before))}, 'Accept and load')));
    result.scrollIntoView({block: 'center'});
  }

  async function deploy(text, before) {
    const loaded = await replace('LOAD', 'REPLACE', 'IFEQ', before, text), next = write.text();
    toast(`${loaded} is loaded.`, {action: before && 'Undo', seconds: 60, run: () => undo(loaded, text, before).finally(view.refresh)});
    result.replaceChildren();
    drafts.delete(name);
    if (next !== text) drafts.set(loaded, {text: next, base: text}); // typed while it loaded
    if (loaded === name) base = text; else if (place.isConnected) location.hash = link('library', loaded);
    if (loaded === name) await view.refresh();
  }

  // Only TRIGGER LIST names the owner of a library without flagged functions.
  async function readOwner() {
    const replies = await run([['FUNCTION', 'LIST', 'LOADED', 'LIBRARYNAME', name], ['TRIGGER', 'LIST']]);
    const [libraries, callbacks] = replies.map(r => r instanceof Reply ? [] : r.map(map));
    const owned = libraries.find(l => l.library_name === name && l.run_as_owner) ?? callbacks.find(c => c.library === name);
    owner.hidden = !owned;
    owner.textContent = owned?.owner ? `Owner: ${show(owned.owner)}` : `No owner: run TRIGGER OWNER ${name} <user>.`;
  }

  // readVersions fetches the code only if the versions have changed.
  async function readVersions() {
    const ids = list => list.map(v => `${v.version} ${v.since}`).join();
    let versions = (await command('FUNCTION', 'VERSIONS', name)).map(map);
    if (ids(versions) !== listed) {
      versions = (await command('FUNCTION', 'VERSIONS', name, 'WITHCODE')).map(map);
      [listed, codes] = [ids(versions), new Map(versions.map(v => [v.version, v.library_code]))];
    }
    current = codes.get(versions.find(v => v.current)?.version) ?? '';
    list.show(versions.map(v => {
      const functions = Object.values(map(v.functions)).map(map), sum = f => functions.reduce((n, x) => n + x[f], 0);
      return {...v, code: codes.get(v.version), replaces: current, calls: sum('calls'), errors: sum('errors'),
        p99: Math.max(0, ...functions.map(f => Number(f.p99_usec)))};
    }));
  }

  // The editor follows the server for as long as it has no draft.
  const view = refreshing(result, 5000, async () => {
    if (name) await Promise.all([readOwner(), readVersions()]);
    const readOnly = !await may(['FUNCTION', 'LOAD']);
    if (!place.isConnected) return;
    if (!write) {
      base = drafts.get(name)?.base ?? current;
      write = editor({text: drafts.get(name)?.text ?? (current || template), readOnly, changed: check, save: () => load.hidden || load.click()});
      place.replaceChildren(write.element);
      check(write.text());
    } else if (!drafts.has(name) && base !== current) await edit(current); else describe();
  });
  return () => { clearTimeout(timer); view.close(); };
}
