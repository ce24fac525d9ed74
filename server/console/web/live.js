// What the server says of itself every two seconds. Nothing is asked for while nobody looks at the page.

import {request} from './api.js';

const listeners = new Set();
let source = null, newest = null, heard = 0, tell = () => {};

// onState calls f with a text when the server is silent, and with "" when it speaks again.
export function onState(f) { tell = f; }

// listen calls f with each snapshot, and with the newest at once. It returns how to stop.
export function listen(f) {
  listeners.add(f);
  if (newest) f(newest);
  follow();
  return () => { listeners.delete(f); follow(); };
}

export const latest = () => newest;

function follow() {
  const wanted = listeners.size > 0 && !document.hidden;
  if (wanted && !source) {
    source = new EventSource('live');
    heard = Date.now();
    source.onmessage = e => {
      newest = JSON.parse(e.data);
      heard = Date.now();
      tell('');
      for (const f of listeners) f(newest);
    };
    source.onerror = () => {
      if (source.readyState === EventSource.CLOSED) { // refused: the reason is in the answer to a request
        stop();
        newest = null;
        request('history').then(follow, e => {
          if (e.status === 401) return; // whoever logs in again listens again
          tell(e.status === 403 ? '' : e.message);
          setTimeout(follow, e.status === 403 ? 60e3 : 1000);
        });
      }
    };
  } else if (!wanted && source) stop();
}

function stop() { source?.close(); source = null; }

document.addEventListener('visibilitychange', follow);

// The stream stays open while a command blocks the loop.
setInterval(() => {
  const silent = Math.round((Date.now() - heard) / 1000);
  if (!source || silent <= 6) return;
  tell(source.readyState === EventSource.OPEN ? `The event loop has been busy for ${silent} s` : 'The server is not responding');
}, 1000);
