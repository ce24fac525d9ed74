// Keys: browse them by what their names begin with. SCAN looks at a few at a time, so the server never waits.

import {run, Reply} from './api.js';
import {h, attempt, thead} from './dom.js';
import {show} from './text.js';
import {link, where, setParameter} from './route.js';
import {prefixLink, parseSearch} from './prefix.js';
import {number, bytes, seconds} from './format.js';
import {addKey, mayAddKey} from './add.js';
import {openKey} from './key.js';

const step = 250;      // keys that one SCAN looks at: far below a millisecond
const pause = 200;     // keys or groups found, after which the search waits
const budget = 100e3;  // keys looked at, after which it waits too; ten times as many if somebody looks for a name

export function open(main, [db = '0', ...rest]) {
  return rest.length ? openKey(main, Number(db), rest.join('/')) : browse(main, Number(db) || 0);
}

function browse(main, db) {
  const search = h('input', {type: 'search', 'aria-label': 'Search keys', placeholder: 'Key prefix, or a pattern with *  /',
    value: where().parameters.search ?? '', spellcheck: 'false', autocapitalize: 'off', oninput: () => { clearTimeout(timer); timer = setTimeout(begin, 200); }});
  const databases = h('select', {'aria-label': 'Database', onchange: () => { location.hash = link('keys', databases.value); }});
  const body = h('tbody'), state = h('span', {class: 'count', role: 'status'}), result = h('div');
  const on = h('button', {onclick: () => scan()}, 'Scan more');
  const create = h('button', {hidden: true, onclick: () => addKey(db)}, 'New key …');
  const path = h('p', 'path');
  let timer = 0, cursor = '0', seen = 0, total = 0, found = new Set(), groups = new Map(), search_ = 0, prefix = '', pattern = '*';

  main.append(h('h1', {}, 'Keys'), h('div', 'table', h('div', 'tools', search, databases, state, on, create), path, result,
    h('div', 'scroll', h('table', 'keys', thead(['Name', 'Type', 'TTL', 'Memory', 'Keys'], i => i > 1), body))));

  async function begin() {
    const mine = ++search_;
    setParameter('search', search.value);
    ({prefix, pattern} = parseSearch(search.value));
    cursor = '0'; seen = 0; found = new Set(); groups = new Map();
    const [size, info] = await run([['DBSIZE'], ['INFO', 'keyspace']], db);
    if (mine !== search_) return;
    total = typeof size === 'number' ? size : 0;
    const names = typeof info === 'string' ? [...info.matchAll(/db(\d+):keys=(\d+)/g)].map(m => [Number(m[1]), Number(m[2])]) : [];
    if (!names.some(([n]) => n === db)) names.unshift([db, total]);
    databases.replaceChildren(...names.map(([n, keys]) => h('option', {value: n, selected: n === db}, `database ${n}: ${number(keys)} keys`)));
    databases.hidden = names.length < 2;
    crumbs();
    await scan();
  }

  // scan looks at keys until there is enough to show.
  function scan() {
    const mine = search_;
    return attempt(result, async () => {
      const end = seen + budget * (search.value ? 10 : 1), name = prefix || search.value;
      let drawn = 0, next = 0; // whoever looks for a name sees it before the search ends
      on.disabled = true;
      do {
        const [reply, exact] = await run([['SCAN', cursor, 'MATCH', pattern, 'COUNT', step],
          ...(seen || !search.value ? [] : [['EXISTS', name]])], db);
        if (mine !== search_) return; // outdated
        if (reply instanceof Reply) throw reply;
        if (exact === 1) add(name);
        cursor = reply[0];
        reply[1].forEach(add);
        seen = pattern === '*' ? found.size || 1 : seen + Math.max(step, reply[1].length);
        state.textContent = progress();
        if (search.value && found.size > drawn && performance.now() > next) {
          drawn = found.size;
          await draw(mine);
          if (mine !== search_) return;
          next = performance.now() + 1000;
        }
      } while (cursor !== '0' && seen < end && groups.size < pause);
      on.disabled = cursor === '0';
      state.textContent = progress();
      result.replaceChildren();
      await draw(mine);
    });
  }
  const progress = () => cursor === '0' ? `${number(found.size)} of ${number(Math.max(total, found.size))} keys`
    : pattern === '*' ? `The first ${number(found.size)} of ${number(total)} keys`
      : `${number(found.size)} found in about ${Math.min(99, Math.round(100 * seen / total))} % of ${number(total)} keys`;

  // add groups a key with those whose names go on in the same way up to the next separator.
  function add(key) {
    if (found.has(key)) return; // SCAN may name a key twice
    found.add(key);
    const start = prefix.length, next = key.slice(start).search(/[:/|]/);
    const name = next < 0 ? key : key.slice(0, start + next + 1), group = groups.get(name);
    if (group) group.push(key); else groups.set(name, [key]);
  }

  function rows() {
    return [...groups].map(([name, keys]) => keys.length === 1 ? {key: keys[0], count: 1} : {name, count: keys.length, keys})
      .sort((a, b) => b.count - a.count || ((a.name ?? a.key) < (b.name ?? b.key) ? -1 : 1));
  }

  async function draw(mine) {
    const list = rows().slice(0, pause), keys = list.filter(r => !r.keys), size = key => ['MEMORY', 'USAGE', key, 'SAMPLES', 3];
    const samples = Math.min(10, Math.floor(400 / Math.max(1, list.length - keys.length))); // of a group, for its memory
    const facts = await run(list.flatMap(r => r.keys ? r.keys.slice(0, samples).map(size)
      : [['TYPE', r.key], ['PTTL', r.key], size(r.key)]), db);
    // The new key's name is not known yet, so the searched prefix and some of the listed names stand for it.
    const creates = !create.hidden || await mayAddKey([prefix]) || await mayAddKey(list.slice(0, 20).map(r => r.name ?? r.key));
    if (mine !== search_) return;
    create.hidden = !creates;
    const share = cursor === '0' ? 1 : total / Math.min(seen, total);
    body.replaceChildren(...list.map(r => {
      if (r.keys) {
        const sizes = facts.splice(0, Math.min(samples, r.keys.length)).filter(n => typeof n === 'number');
        const memory = sizes.length && sizes.reduce((a, b) => a + b, 0) / sizes.length * r.count * share;
        return h('tr', {}, h('td', {}, h('a', {class: 'key', href: prefixLink(db, r.name)}, show(r.name) + '…')),
          h('td', {colspan: 2}), h('td', 'number', memory ? '≈ ' + bytes(memory) : '–'),
          h('td', 'number', (share > 1 ? '≈ ' : '') + number(Math.round(r.count * share))));
      }
      const [type, ttl, memory] = facts.splice(0, 3);
      return h('tr', {}, h('td', {}, h('a', {class: 'key', href: link('keys', db, r.key)}, show(r.key))),
        h('td', {}, typeof type === 'string' ? type : '–'), h('td', 'number', ttl >= 0 ? seconds(Math.ceil(ttl / 1000)) : '–'),
        h('td', 'number', typeof memory === 'number' ? bytes(memory) : '–'), h('td', 'number'));
    }));
    if (!list.length) body.append(h('tr', {}, h('td', {class: 'empty', colspan: 5}, cursor === '0' ? 'No key has this prefix.' : 'None yet.')));
  }

  // crumbs lead back to shorter beginnings.
  function crumbs() {
    const parts = [...prefix.matchAll(/[^:/|]*[:/|]/g)];
    path.replaceChildren(h('a', {href: link('keys', db)}, 'All keys'), ...parts.flatMap((m, i) =>
      [' ', h('a', {class: 'key', href: prefixLink(db, parts.slice(0, i + 1).map(p => p[0]).join(''))}, show(m[0]))]));
  }

  attempt(result, begin);
  return () => { clearTimeout(timer); search_++; };
}
