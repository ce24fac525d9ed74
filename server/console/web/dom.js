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
    if (name === 'onsubmit' || name === 'onclick' && element.localName === 'button') element.addEventListener(name.slice(2), once(element, value));
    else if (name.startsWith('on')) element.addEventListener(name.slice(2), value);
    else if (name === 'value') element.value = value;
    else if (value !== false && value != null) element.setAttribute(name, value === true ? '' : value);
  }
  element.append(...children.flat(2).filter(c => c != null && c !== false));
  return element;
}

// once makes the handler of a button or a form ignore events until the promise that it has returned ends.
function once(element, handler) {
  return async event => {
    if (element.ariaBusy) return event.preventDefault();
    element.ariaBusy = 'true';
    try { await handler(event); } finally { element.ariaBusy = null; }
  };
}

// The second click of a double click, and a key that is held down, would hit whatever has taken the button's place.
for (const type of ['click', 'keydown']) {
  addEventListener(type, e => {
    const again = type === 'click' ? e.detail > 1 : e.repeat && e.key === 'Enter';
    if (!again || !e.target.closest('button:not([data-repeat])')) return;
    e.preventDefault();
    e.stopPropagation();
  }, true);
}

// note is a line about what happened.
export function note(text, bad) { return h('p', {class: bad ? 'note bad' : 'note', role: bad ? 'alert' : 'status'}, text); }

// attempt runs f, and shows its error where it belongs.
export async function attempt(where, f) {
  try {
    await f();
  } catch (e) {
    if (e.status !== 401) where.replaceChildren(note(explain(e), true));
  }
}

const explain = e => e.unknown ? e.message.replace(/\.?$/, '. A change that was sent may or may not have been made.') : e.message;

// toast tells at the bottom of the page what has been done. It may offer one more action, for as long as it stays. If run throws, the
// toast shows the error, and the action can be tried again. An error may bring an element as its rescue.
export function toast(text, {action, run, seconds = 6, bad = false} = {}) {
  const close = () => { clearTimeout(timer); box.remove(); };
  const failure = h('span', {class: 'below', role: 'alert'});
  async function act() {
    clearTimeout(timer); // after a failure it stays until it is closed
    try {
      await run();
      close();
    } catch (e) {
      failure.replaceChildren(`${action} failed. ${explain(e)} `, e.rescue ?? '');
      box.classList.add('bad');
    }
  }
  const box = h('div', {class: bad ? 'toast bad' : 'toast', role: 'status'}, h('span', {}, text, failure),
    action && h('button', {onclick: act}, action),
    h('button', {class: 'plain', 'aria-label': 'Close', onclick: close}, '×'));
  let shelf = document.getElementById('toasts');
  if (!shelf) document.body.append(shelf = h('div', {id: 'toasts'}));
  shelf.prepend(box); // the older ones stay where they are
  const timer = setTimeout(close, seconds * 1000);
  return close;
}

// ask shows a question, and resolves to whether the user has pressed the button named yes.
export function ask({title, content, yes}) {
  return new Promise(resolve => {
    const box = h('dialog', {onclose: () => { box.remove(); resolve(box.returnValue === 'yes'); }}, h('h2', {}, title), content,
      h('form', {method: 'dialog'}, h('button', {class: 'main', value: 'yes'}, yes), ' ', h('button', {value: 'no', autofocus: true}, 'Cancel')));
    document.body.append(box);
    box.showModal();
  });
}

// thead is a row of titles. isNumber(i, title) aligns a column.
export const thead = (titles, isNumber) => h('thead', {}, h('tr', {}, titles.map((t, i) => h('th', {scope: 'col', class: isNumber(i, t) && 'number'}, t))));
