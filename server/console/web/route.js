// Addresses of views: #/functions/lock_acquire?sort=-calls. Whoever opens one sees the same.
// @ts-nocheck: untyped, but typed files import it.

import {toBytes, fromBytes} from './api.js';

// link returns the address of a view. Parts may hold any bytes.
export function link(...parts) {
  return '#/' + parts.map(p => encodeURIComponent(toBytes(String(p)))).join('/');
}

// where returns the parts and the parameters of the present address.
export function where() {
  const [path, query = ''] = location.hash.replace(/^#\/?/, '').split('?');
  return {parts: path.split('/').map(p => { try { return fromBytes(decodeURIComponent(p)); } catch { return p; } }),
    parameters: Object.fromEntries(new URLSearchParams(query))};
}

// setParameter changes the address without opening the view again. "" removes the parameter.
export function setParameter(name, value) {
  const [path, query = ''] = location.hash.split('?'), all = new URLSearchParams(query);
  if (value) all.set(name, value); else all.delete(name);
  history.replaceState(null, '', (path || '#/now') + (all.size ? '?' + all : ''));
}
