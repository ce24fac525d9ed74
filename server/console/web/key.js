// One key: its value as people think of it, its time to live, and changes that can be taken back for a minute.

import {run, Reply} from './api.js';
import {h, attempt, toast, note} from './dom.js';
import {show} from './text.js';
import {link} from './route.js';
import {prefixLink} from './prefix.js';
import {bytes, seconds} from './format.js';
import {addButton} from './add.js';
import {keyButtons} from './keyactions.js';
import {structureOf} from './structure.js';
import {values} from './values.js';
import {showModuleValue} from './module.js';
import {showSeries} from './series.js';
import {showDocument} from './document.js';

const undoTime = 60;

export function openKey(main, db, key) {
  const facts = h('div', 'figures'), panel = h('div'), value = h('section'), result = h('div');
  const prefix = key.match(/^.*[:/|]/s)?.[0];
  const reload = async () => { if (main.contains(value)) await attempt(result, load); };
  const refresh = h('button', {onclick: reload}, 'Refresh'), actions = h('span', 'tools', refresh);
  let latest = 0;
  main.append(h('p', 'path', h('a', {href: link('keys', db)}, 'All keys'),
    prefix && [' ', h('a', {class: 'key', href: prefixLink(db, prefix)}, show(prefix))]),
    h('div', 'tools', h('h1', 'key', show(key)), actions), result, facts, panel, value);

  // done says what has been written, and offers to undo it.
  function done(text, undo, undone = 'Change undone.') {
    toast(text, {seconds: undoTime, action: undo && 'Undo', run: async () => {
      await undo();
      toast(undone);
      reload();
    }});
    return reload();
  }

  async function load() {
    const mine = ++latest;
    const [type, ttl, expiry, size, encoding] = await run([['TYPE', key], ['PTTL', key], ['PEXPIRETIME', key], ['MEMORY', 'USAGE', key],
      ['OBJECT', 'ENCODING', key]], db);
    if (type instanceof Reply) throw type;
    const structure = await structureOf({db, key, type, reload}), writable = type !== 'none' && !structure?.locked;
    const view = {db, key, type, size: typeof size === 'number' ? size : 0, box: value, writable, reload, done};
    const buttons = writable ? [addButton(view), ...await keyButtons(view, ttl, expiry, f => attempt(result, f))] : [];
    if (mine !== latest) return;
    result.replaceChildren();
    actions.replaceChildren(refresh, ...buttons);
    panel.replaceChildren(structure?.element ?? '');
    if (type === 'none') {
      facts.replaceChildren();
      return value.replaceChildren(note('The key does not exist.'));
    }
    const figure = (title, reply, write) => h('div', {}, h('span', {}, title), h('strong', {}, reply instanceof Reply ? '–' : write(reply)));
    facts.replaceChildren(figure('Type', type, String), figure('Time to live', ttl, ms => ms >= 0 ? seconds(Math.ceil(ms / 1000)) : 'no expiry'),
      figure('Memory', size, bytes), figure('Encoding', encoding, String));
    const showValue = type === 'ReJSON-RL' ? showDocument : type === 'TSDB-TYPE' ? showSeries
      : Object.hasOwn(values, type) ? values[type] : showModuleValue;
    await showValue(view);
  }

  attempt(result, load);
}
