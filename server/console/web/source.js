// Lua source with its lines numbered, coloured, and the time of each where it was measured.

import {h} from './dom.js';
import {micros, number, percent} from './format.js';

const words = 'and break do else elseif end false for function if in local nil not or repeat return then true until while';
const tokens = new RegExp('(--\\[\\[[^]*?\\]\\]|--[^\\n]*)|(\\[\\[[^]*?\\]\\]|"(?:\\\\.|[^"\\\\\\n])*"|\'(?:\\\\.|[^\'\\\\\\n])*\')|' +
  `\\b(${words.replaceAll(' ', '|')})\\b|\\b(\\d[\\w.]*)\\b`, 'g');

// lua returns the source's lines, each a list of texts and coloured elements.
export function lua(text) {
  const lines = [[]];
  const add = (part, kind) => part.split('\n').forEach((piece, i) => {
    if (i > 0) lines.push([]);
    if (piece) lines.at(-1).push(kind ? h('span', kind, piece) : piece);
  });
  let at = 0;
  for (const m of text.matchAll(tokens)) {
    add(text.slice(at, m.index));
    add(m[0], m[1] ? 'comment' : m[2] ? 'string' : m[3] ? 'word' : 'digit');
    at = m.index + m[0].length;
  }
  add(text.slice(at));
  return lines;
}

export function source() {
  const body = h('div', {class: 'source', tabindex: 0, role: 'region', 'aria-label': 'Source'});
  let shown = null, times = [];
  return {
    element: body,
    text: () => shown ?? '',
    // show shows a library or script. It begins where a function is defined. lines are those of SCRIPT PROFILE, of so many runs.
    show(text, name, lines, runs, uncounted) {
      if (text !== shown) {
        shown = text;
        times = [];
        body.replaceChildren(...lua(text.replace(/\n$/, '')).map((parts, i) => {
          const time = h('span', 'time');
          times.push(time);
          return h('div', {}, h('span', 'no', i + 1), time, h('code', {}, parts.length ? parts : ' '));
        }));
        const at = definition(text, name);
        if (at > 0) body.scrollTop = body.children[at].offsetTop - body.offsetTop - 8;
      }
      const total = lines.reduce((sum, l) => sum + Number(l.usec), 0) || 1;
      for (const t of times) { t.textContent = t.title = ''; t.className = 'time'; }
      for (const l of lines) {
        const t = times[l.line - 1], share = l.usec / total;
        if (!t) continue;
        t.textContent = micros(l.usec / runs);
        t.title = `${percent(share)} of the time; it ran ${uncounted > total / 20 ? 'at least ' : ''}${number(l.runs / runs)} times per call` + (l.calls ? `, ${micros(l.call_usec / runs)} of it in commands` : '');
        t.className = share > .25 ? 'time hot' : share > .08 ? 'time warm' : 'time';
      }
      body.classList.toggle('measured', lines.length > 0);
    },
  };
}

// definition returns the line, from 0, at which a function begins, with the comment above it.
function definition(text, name) {
  if (!name) return 0;
  const lines = text.split('\n'), word = name.replace(/\W/g, '\\$&');
  let at = lines.findIndex(l => new RegExp(`function\\s+(\\w+\\.)?${word}\\b`, 'i').test(l));
  if (at < 0) at = lines.findIndex(l => new RegExp(`['"]${word}['"]`, 'i').test(l));
  while (at > 0 && /^(--|redis\.register)/.test(lines[at - 1])) at--;
  return Math.max(at, 0);
}

// editor is a text field that shows Lua in colours, with the number of each line. mark(lines) marks those with mistakes.
export function editor({text, readOnly, changed, save}) {
  const colours = h('pre', {'aria-hidden': 'true'}), numbers = h('div', {class: 'numbers', 'aria-hidden': 'true'});
  let marked = new Set();
  const field = h('textarea', {spellcheck: 'false', autocapitalize: 'off', wrap: 'off', 'aria-label': 'Source', readonly: readOnly, value: text, oninput: () => { draw(); changed(field.value); },
    onkeydown: e => {
      if (e.key === 'Tab' && !e.shiftKey && !left) { // after Escape, Tab leaves the field
        e.preventDefault();
        field.setRangeText('  ', field.selectionStart, field.selectionEnd, 'end');
        field.dispatchEvent(new Event('input'));
      } else if (e.key === 's' && (e.ctrlKey || e.metaKey)) {
        e.preventDefault();
        save();
      }
      left = e.key === 'Escape';
    }});
  let left = false;
  function draw() {
    const lines = lua(field.value);
    colours.replaceChildren(...lines.flatMap(parts => [...parts, '\n']));
    numbers.replaceChildren(...lines.map((_, i) => h('span', marked.has(i + 1) && 'wrong', i + 1)));
    field.rows = lines.length;
  }
  draw();
  return {
    element: h('div', 'editor', numbers, h('div', 'layers', colours, field)),
    text: () => field.value,
    set(text) { field.value = text; draw(); changed(text); },
    mark(lines) { marked = new Set(lines); draw(); },
    go(line, column) {
      const at = field.value.split('\n').slice(0, line - 1).reduce((sum, l) => sum + l.length + 1, 0) + column - 1;
      field.focus();
      field.setSelectionRange(at, at);
      numbers.children[line - 1]?.scrollIntoView({block: 'center'});
    },
  };
}
