// Keeps a view current, and marks its figures as old when they are not.

import {h, note} from './dom.js';
import {clock} from './format.js';

/** Why the view's figures are old, by who says so. @type {Map<unknown, string>} */
const marks = new Map();

/** Marks the open view as old. An empty text takes the source's mark away. @param {unknown} source @param {string} text @returns {void} */
export function markOld(source, text) {
  if (text) marks.set(source, text); else marks.delete(source);
  const banner = document.getElementById('old') ?? document.body.appendChild(h('p', {id: 'old', role: 'alert', hidden: true}));
  const [first = ''] = marks.values();
  if (banner.textContent === first) return;
  banner.textContent = first;
  banner.hidden = !first;
  document.body.classList.toggle('old', !!first);
}

/**
 * Runs load now, and then every ms while the page is visible. Two loads never overlap, so an older one cannot overwrite a newer one.
 * @param {HTMLElement} result shows why the first load failed
 * @param {number} ms
 * @param {() => Promise<unknown>} load may return a sentence that says why it should not be repeated until refresh is called
 * @returns {{refresh: () => Promise<void>, close: () => void}} refresh ends after a load that began after its call
 */
export function refreshing(result, ms, load) {
  const source = {};
  let loadedAt = 0, startedAt = 0, loading = 0, problem = '', paused = false, closed = false, last = Promise.resolve();
  /** @type {HTMLElement | undefined} */
  let failure;

  function mark() {
    const why = problem || (loading && Date.now() - loadedAt > ms + 3000 ? 'Waiting for the server.' : '');
    markOld(source, !closed && loadedAt && why ? `${why} These figures are from ${clock(loadedAt, true)}.` : '');
  }

  async function once() {
    if (closed) return;
    const began = startedAt = Date.now();
    try {
      const reason = await load();
      paused = typeof reason === 'string';
      [loadedAt, problem] = [began, paused ? String(reason) : ''];
      failure?.remove();
    } catch (e) {
      problem = /** @type {Error} */ (e).message.replace(/\.?$/, '.');
      if (!loadedAt && /** @type {{status?: number}} */ (e).status !== 401) result.replaceChildren(failure = note(problem, true));
    }
  }

  function refresh() {
    loading++;
    return last = last.then(once).then(() => { loading--; mark(); });
  }

  const timer = setInterval(() => {
    if (!document.hidden && !loading && !paused && Date.now() - startedAt >= ms) refresh();
    mark();
  }, 250);
  refresh();
  return {refresh, close() { closed = true; clearInterval(timer); mark(); }};
}
