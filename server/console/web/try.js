// "Try it": a form that calls a function or script, as a dry run or for real.

import {runToShow, map, Reply} from './api.js';
import {h, attempt, toast} from './dom.js';
import {words, prose} from './text.js';
import {bytesInput} from './input.js';
import {offer} from './offer.js';
import {reply} from './reply.js';
import {buildKeys, isScript} from './header.js';

/** @typedef {{label: string, hint?: string, many?: boolean, optional?: boolean, fallback?: string}} Field */

/** @param {Field[]} fields */
function inputs(fields) {
  const boxes = fields.map(f => bytesInput({label: f.label, hint: f.hint, lines: f.many,
    placeholder: f.many ? 'one per line' : f.fallback}));
  return {
    labels: boxes.map(box => box.element),
    /** Optional fields at the end are left out if they are empty. */
    values() {
      let n = fields.length;
      while (n && fields[n - 1].optional && !boxes[n - 1].value()) n--;
      return fields.slice(0, n).flatMap((f, i) => f.many ? boxes[i].lines() : boxes[i].value() || f.fallback || '');
    },
  };
}

/** @type {(name: string, source: () => string) => {element: HTMLElement, asCommand: () => void, describe: (about: any) => void}} */
export function tryIt(name, source) {
  const any = (/** @type {string} */ label) => inputs([{label, many: true, optional: true}]);
  const prefix = inputs([{label: 'Prefix', hint: 'of the application, if it has one'}]);
  const form = h('div'), purpose = h('p', 'soft'), returns = h('p', 'soft'), result = h('div', {'aria-live': 'polite'});
  let keys = any('Keys'), args = any('Arguments'), isCommand = false, templates = false, declared = [''], shown = '';
  const draw = () => form.replaceChildren(...templates ? prefix.labels : [], ...isCommand ? [] : keys.labels, ...args.labels);

  /** call returns the words of FCALL that follow the name. */
  async function call() {
    const Keys = keys.values(), Args = args.values();
    const all = templates ? await buildKeys(name, source(), prefix.values()[0], Keys, Args) : Keys;
    return [all.length, ...all, ...Args];
  }
  const answer = (/** @type {unknown} */ r) => r instanceof Reply && declared.includes(r.message.split(' ')[0])
    ? h('p', {}, h('code', {}, prose(r.message)), h('span', 'tag', 'declared error')) : reply(r);

  const verb = isScript(name) ? 'EVALSHA' : 'FCALL';
  const real = h('button', {onclick: () => attempt(result, async () => {
    const r = await runToShow(isCommand ? [name, ...args.values()] : [verb, name, ...await call()]);
    result.replaceChildren(h('h3', {}, 'Reply'), answer(r));
    if (!(r instanceof Reply)) toast(`${isScript(name) ? 'The script' : name} has run.`);
  })}, 'Run for real');
  const dry = h('button', {class: 'main', onclick: () => attempt(result, async () => {
    const explained = await runToShow(['SCRIPT', 'EXPLAIN', isScript(name) ? source() : `#!lua function=${name}\n`, ...await call()]);
    if (explained instanceof Reply) throw explained;
    /** @type {Record<string, any>} */
    const r = map(explained);
    const writes = r.effects.map((/** @type {unknown} */ e) => h('li', {}, Array.isArray(e) ? h('code', {}, words(e)) : reply(e)));
    result.replaceChildren(h('h3', {}, 'Dry-run reply'), answer(r.result), h('h3', {}, 'Dry-run writes'),
      r.rolled_back ? h('p', 'empty', 'Nothing: the error rolls back all writes.') :
      writes.length ? h('ol', 'commands', writes) : h('p', 'empty', 'Nothing.'));
  })}, 'Dry run');
  draw();
  offer(real, [verb, name, 0]);
  return {
    element: h('section', 'try', h('h2', {}, 'Try it'), purpose, form, returns,
      h('p', {}, offer(dry, ['SCRIPT', 'EXPLAIN']), ' ', real), result),
    // A library's command has its keys among the arguments, and no dry run.
    asCommand() {
      if (isCommand) return;
      [isCommand, templates, args] = [true, false, any('Arguments')];
      draw();
      dry.remove();
      offer(real, [name]);
    },
    describe(about) {
      purpose.textContent = about.purpose;
      returns.textContent = about.reply.length ? 'Returns ' + about.reply.join('; ') : '';
      declared = about.errors;
      const next = JSON.stringify(about.form);
      if (next === shown || isCommand) return; // keep what has been typed
      shown = next;
      templates = about.form.templates;
      keys = about.keys.length ? inputs(about.form.keys) : any('Keys');
      args = about.args.length ? inputs(about.form.args) : any('Arguments');
      draw();
    },
  };
}
