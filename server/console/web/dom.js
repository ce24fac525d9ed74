// Elements of the page. Data only ever becomes text: nothing here reads HTML.
// @ts-nocheck: untyped, but typed files import it.

// h makes an element. An attribute whose name begins with "on" is a listener; false, null and undefined leave it out.
// A string instead of the attributes is the class.
export function h(name, attributes, ...children) { return fill(document.createElement(name), attributes, children); }

// s makes an element of SVG.
export function s(name, attributes, ...children) {
  return fill(document.createElementNS('http://www.w3.org/2000/svg', name), attributes, children);
}

function fill(element, attributes, children) {
  if (typeof attributes === 'string') attributes = {class: attributes};
  for (const [name, value] of Object.entries(attributes ?? {})) {
    if (name.startsWith('on')) element.addEventListener(name.slice(2), value);
    else if (name === 'value') element.value = value;
    else if (value !== false && value != null) element.setAttribute(name, value === true ? '' : value);
  }
  element.append(...children.flat(2).filter(c => c != null && c !== false));
  return element;
}

// show writes a value's text so that every character can be seen: bytes that are no text, and control characters, as \x00.
export function show(text) {
  return String(text).replace(/[\x00-\x08\x0b-\x1f\x7f]|[\udc80-\udcff]/g, (c, at, all) => {
    const code = c.charCodeAt(0);
    if (code >= 0xdc80 && isHigh(all.charCodeAt(at - 1))) return c; // half of a pair
    return '\\x' + (code & 0xff).toString(16).padStart(2, '0');
  });
}

const isHigh = code => code >= 0xd800 && code <= 0xdbff;

// note is a line about what happened.
export function note(text, bad) { return h('p', {class: bad ? 'note bad' : 'note', role: bad ? 'alert' : 'status'}, text); }

// attempt runs f, and shows its error where it belongs.
export async function attempt(where, f) {
  try {
    await f();
  } catch (e) {
    if (e.status !== 401) where.replaceChildren(note(e.message, true));
  }
}

// toast tells at the bottom of the page what has been done. It may offer one more action, for as long as it stays.
export function toast(text, {action, run, seconds = 6, bad = false} = {}) {
  const close = () => { clearTimeout(timer); box.remove(); };
  const box = h('div', {class: bad ? 'toast bad' : 'toast', role: 'status'}, h('span', {}, text),
    action && h('button', {onclick: () => { close(); run(); }}, action),
    h('button', {class: 'plain', 'aria-label': 'Close', onclick: close}, '×'));
  let shelf = document.getElementById('toasts');
  if (!shelf) document.body.append(shelf = h('div', {id: 'toasts'}));
  shelf.append(box);
  const timer = setTimeout(close, seconds * 1000);
  return close;
}

// poll repeats f while the page is visible, until its result is called.
export function poll(ms, f) {
  const timer = setInterval(() => document.hidden || f(), ms);
  return () => clearInterval(timer);
}

// thead is a row of titles. isNumber(i, title) aligns a column.
export const thead = (titles, isNumber) => h('thead', {}, h('tr', {}, titles.map((t, i) => h('th', {scope: 'col', class: isNumber(i, t) && 'number'}, t))));
