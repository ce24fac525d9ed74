// What the server says of itself every two seconds, and whether that is still current. Nothing is asked for while nobody looks at the page.

import {request, session} from './api.js';
import {markOld} from './refresh.js';
import {clock} from './format.js';

const maxSilence = 6000; // ms
const listeners = new Map();
let source = null, newest = null, problem = '', forbidden = false, tell = () => {};
// When the newest snapshot came, since when the next is awaited, when the stream last gave a sign of life, and when to open another one.
let heardAt = 0, awaitedAt = 0, aliveAt = 0, retryAt = 0;
let stuck = false; // the stream works, but the event loop gives it no snapshots

// onState calls f with a text when the server is silent, and with "" when it speaks again.
export function onState(f) { tell = f; }

// listen calls f with each snapshot, and with a current one at once. It calls lost when there is none any more, with the reason if that
// is known. It returns how to stop.
export function listen(f, lost = () => {}) {
  listeners.set(f, lost);
  if (latest()) f(newest); else lost(problem);
  follow();
  return () => { listeners.delete(f); follow(); };
}

// latest returns the newest snapshot, unless that is old.
export const latest = () => Date.now() - heardAt <= maxSilence ? newest : null;

function report(text) {
  if (text !== problem) tell(problem = text);
  markOld(report, text && `${text}. What is shown may be out of date${heardAt ? `: the last contact was at ${clock(heardAt, true)}` : ''}.`);
}

function connect() {
  source = new EventSource('live');
  aliveAt = Date.now();
  source.onmessage = e => {
    newest = JSON.parse(e.data);
    heardAt = awaitedAt = aliveAt = Date.now();
    stuck = forbidden = false;
    report('');
    for (const f of listeners.keys()) f(newest);
  };
  source.addEventListener('stuck', () => { stuck = true; aliveAt = Date.now(); });
  source.onerror = () => {
    stuck = false;
    if (source.readyState !== EventSource.CLOSED) return void (forbidden = false); // the browser tries again
    disconnect(1000);
    request('history').catch(e => { // refused: the reason is in the answer to a request
      if (forbidden = e.status === 403) retryAt = Date.now() + 60e3;
    });
  };
}

function disconnect(pause) {
  source?.close();
  [source, stuck, retryAt] = [null, false, Date.now() + pause];
}

// follow keeps the stream open while it is wanted, and judges its silence.
function follow() {
  const now = Date.now(), wanted = listeners.size > 0 && !document.hidden && !!session.token;
  // In a network partition a stream neither fails nor recovers.
  if (source && (!wanted || now - aliveAt > maxSilence)) disconnect(wanted ? 500 : 0);
  if (wanted && !source && now >= retryAt) connect();
  if (forbidden) report('');
  if (!wanted || forbidden) awaitedAt = 0; else awaitedAt ||= now;
  if (awaitedAt && now - awaitedAt > maxSilence) {
    report(stuck ? `The event loop has been busy for ${Math.round((now - awaitedAt) / 1000)} s` : 'The server is not responding');
  }
  if (!latest()) for (const lost of listeners.values()) lost(problem);
}

document.addEventListener('visibilitychange', follow);
setInterval(follow, 500);
