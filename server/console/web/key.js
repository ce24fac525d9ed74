// One key: its value as people think of it, its time to live, and changes that can be taken back for a minute.

import {run, one, session, Reply} from './api.js';
import {h, attempt, toast, note} from './dom.js';
import {show} from './text.js';
import {link} from './route.js';
import {prefixLink} from './prefix.js';
import {bytes, seconds} from './format.js';
import {addButton} from './add.js';
import {sameSlot} from './shards.js';
import {values} from './values.js';
import {showModuleValue} from './module.js';
import {showSeries} from './series.js';
import {showDocument} from './document.js';

const undoTime = 60;
const smallDump = 256 << 10; // bytes: DUMP of more would hold the loop up
const other = new Error('Another client has changed this value. Refresh to see it.');

export function openKey(main, db, key) {
  const facts = h('div', 'figures'), value = h('section'), result = h('div');
  const prefix = key.match(/^.*[:/|]/s)?.[0];
  const actions = h('span', 'tools');
  main.append(h('p', 'path', h('a', {href: link('keys', db)}, 'All keys'),
    prefix && [' ', h('a', {class: 'key', href: prefixLink(db, prefix)}, show(prefix))]),
    h('div', 'tools', h('h1', 'key', show(key) || '(empty name)'), actions), result, facts, value);

  // all runs commands, and throws the first error among the replies. A SET that finds another value than expected replies null.
  async function all(commands) {
    const replies = await run(commands, db);
    for (const reply of replies) if (reply === null || reply instanceof Reply) throw reply ?? other;
    return replies;
  }

  // change runs a command. For a minute the page offers to run another that takes it back. Where an element has no name of its own,
  // read tells what stands there: before must, or somebody else has changed it, and after before it is taken back.
  async function change(text, command, back, {read, before, after} = {}) {
    const expect = async value => { if (read && await one(read, db) !== value) throw other; };
    await expect(before);
    const until = await one(['PEXPIRETIME', key], db).catch(() => 0);
    const [, stored] = await all(read && after === undefined ? [command, read] : [command]);
    after ??= stored;
    // A key that loses its last element loses its time to live, too.
    const again = until > 0 ? [['PEXPIREAT', key, until, 'NX']] : [];
    return told(text, back && (async () => { await expect(after); await all([back, ...again]); }));
  }

  // told says what has been done, and offers to undo it.
  async function told(text, undo, done = 'Change undone.') {
    toast(text, {seconds: undoTime, action: undo && 'Undo', run: () => attempt(result, async () => {
      await undo();
      toast(done);
      if (main.contains(value)) await load();
    })});
    if (main.contains(value)) await load();
  }

  // remove deletes the key in a way that the user may take back.
  async function remove(size) {
    const text = `${show(key).slice(0, 60)} is deleted.`;
    // As long as the key exists RESTORE fails in any case: the question is why.
    if (size <= smallDump && !(await run([['DUMP', key], ['RESTORE', key, 0, '']], db)).some(r => r?.message?.startsWith('NOPERM'))) {
      const [dump, until] = await all([['DUMP', key], ['PEXPIRETIME', key], ['UNLINK', key]]);
      return told(text, () => all([['RESTORE', key, Math.max(until, 0), dump, 'ABSTTL']]), 'Key restored.');
    }
    // A big one, or one that the user may not restore, only gets another name, and a minute to live. In a cluster both names must have
    // the same slot.
    const end = `:deleted:${Date.now()}`, [near] = await run([['EXISTS', key, key + end]], db);
    const bin = near?.message?.startsWith('CROSSSLOT') ? sameSlot(key, end) : key + end, until = await one(['PEXPIRETIME', key], db);
    const keep = until > 0 ? ['PEXPIREAT', bin, until] : ['PERSIST', bin], minute = ['PEXPIRE', bin, undoTime * 1000];
    await all([['UNLINK', bin], minute, keep]); // nobody has this name yet: this only tells whether the user may do it
    await all([['RENAMENX', key, bin], minute]);
    return told(text, async () => {
      const [, back] = await all([keep, ['RENAMENX', bin, key]]);
      if (back) return;
      await all([minute]);
      throw new Error('Another key now has this name.');
    }, 'Key restored.');
  }

  async function load() {
    const [type, ttl, size, encoding] = await run([['TYPE', key], ['PTTL', key], ['MEMORY', 'USAGE', key], ['OBJECT', 'ENCODING', key]], db);
    if (type instanceof Reply) throw type;
    result.replaceChildren();
    actions.replaceChildren(h('button', {onclick: () => attempt(result, load)}, 'Refresh'));
    if (type === 'none') {
      facts.replaceChildren();
      return value.replaceChildren(note('The key does not exist.'));
    }
    const figure = (title, text) => h('div', {}, h('span', {}, title), h('strong', {}, text));
    const lives = figure('Time to live', ttl >= 0 ? seconds(Math.ceil(ttl / 1000)) : 'no expiry');
    facts.replaceChildren(figure('Type', type), lives, figure('Memory', size instanceof Reply ? '–' : bytes(size)),
      figure('Encoding', encoding instanceof Reply ? '–' : encoding));
    if (!session.readOnly) {
      actions.append(addButton(db, key, type, told), h('button', {onclick: () => expiry(ttl)}, 'Time to live …'),
        h('button', {class: 'danger', onclick: () => attempt(result, () => remove(size))}, 'Delete'));
    }
    const view = type === 'ReJSON-RL' ? showDocument : type === 'TSDB-TYPE' ? showSeries
      : Object.hasOwn(values, type) ? values[type] : showModuleValue;
    await view({db, key, type, size: typeof size === 'number' ? size : 0, box: value, change, writable: !session.readOnly});
  }

  function expiry(ttl) {
    const field = h('input', {type: 'number', min: 0, value: ttl >= 0 ? Math.ceil(ttl / 1000) : '', placeholder: 'no expiry'});
    const until = Date.now() + ttl, back = ttl >= 0 ? ['PEXPIREAT', key, until] : ['PERSIST', key];
    const box = h('dialog', {onclose: () => box.remove()}, h('h2', {}, 'Time to live'), h('form', {method: 'dialog', onsubmit: () => attempt(result, () =>
      field.value === '' ? change('The key no longer expires.', ['PERSIST', key], back)
        : change(`The key expires in ${seconds(Number(field.value))}.`, ['EXPIRE', key, field.value], Number(field.value) > 0 && back))},
    h('label', {}, 'Seconds; empty for no expiry', field), h('button', 'main', 'Set')));
    document.body.append(box);
    box.showModal();
  }

  attempt(result, load);
}
