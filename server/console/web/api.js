// The page's connection with the server: it logs in, and runs commands as the user.
// @ts-nocheck: untyped, but typed files import it.

export const session = {user: '', token: '', readOnly: false, open: false};

// Refused is an answer that is no success. Its status is that of HTTP, 0 if the server did not answer.
export class Refused extends Error {
  constructor(status, text) { super(text); this.status = status; }

  // unknown says whether the request may have been carried out all the same.
  get unknown() { return this.status === 0 || this.status === 502 || this.status === 504; }
}

// Reply is an error that a command replied.
export class Reply extends Error {}

// Marked is a part of a reply of runToShow. Its kind is text (a status or a report), integer (too large for a number), string (one that
// is cut), or elements (the end of an array that is cut). more counts the bytes or elements that are left out.
export class Marked {
  constructor({kind, text = '', more = 0}) { Object.assign(this, {kind, text: fromBytes(text), more}); }

  toString() { return this.text + (this.more ? '…' : ''); }
}

export const maxCommands = 1000; // of a request
const timeout = 35e3; // longer than the server's own. In a network partition a request would otherwise wait for minutes

let loggedOut = () => {};
// onLogout calls f when the server does not know the session any more.
export function onLogout(f) { loggedOut = f; }

export async function request(path, body, token = session.token) {
  const options = {headers: {'X-Token': token}, signal: AbortSignal.timeout(timeout)};
  if (body !== undefined) {
    options.method = 'POST';
    options.headers['Content-Type'] = 'application/json';
    options.headers['X-Request'] = crypto.getRandomValues(new BigUint64Array(1))[0]; // a browser may send a request twice
    options.body = JSON.stringify(body);
  }
  let response, answer;
  try {
    response = await fetch(path, options);
    if (response.status === 204) return null;
    answer = await (response.ok ? response.json() : response.json().catch(() => ({error: response.statusText || `HTTP ${response.status}`})));
  } catch {
    throw new Refused(0, 'The server is not responding.');
  }
  if (response.ok) return answer;
  if (response.status === 401 && path !== 'login' && path !== 'session') loggedOut();
  throw new Refused(response.status, answer.error);
}

// adopt takes up a session. For another user it reloads the page and never returns: views, caches, dialogs and requests in flight all
// belong to the previous one.
async function adopt(next) {
  if (session.user && session.user !== next.user) {
    session.token = '';
    document.body.replaceChildren();
    location.reload();
    await new Promise(() => {});
  }
  Object.assign(session, next);
}

// All tabs share the session's cookie, so they tell each other of a login or logout.
const tabs = new BroadcastChannel(location.pathname);
tabs.onmessage = e => { if (e.data === session.user) loggedOut(); else location.reload(); };

// A logout that the server has not confirmed is noted in the browser, so that a page that is opened later completes it.
const leaving = 'leaving ' + location.pathname;
export const isLeaving = () => !!localStorage.getItem(leaving);

// logout ends the session, and repeats its request until the server confirms that. It passes each failure to failed.
export async function logout(failed) {
  localStorage.setItem(leaving, 'yes');
  const {token} = session;
  session.token = '';
  for (let done = false; !done;) {
    done = await request('logout', {}, token).then(() => true, async e => {
      if (e.status === 401) return true;
      if (e.status === 403) location.reload(); // another tab has begun a new session
      failed(e);
      await new Promise(next => setTimeout(next, 1000));
    });
  }
  localStorage.removeItem(leaving);
  tabs.postMessage(null);
}

export async function login(user, password) {
  const next = await request('login', {User: user, Password: password});
  localStorage.removeItem(leaving);
  tabs.postMessage(next.user);
  await adopt(next);
}

// resume takes up the browser's session, or begins one without a password. It returns false if the server wants one.
export async function resume() {
  for (const begin of [() => request('session'), () => request('login', {})]) {
    try {
      await adopt(await begin());
      return true;
    } catch (e) {
      if (e.status !== 401) throw e;
    }
  }
  return false;
}

// run sends commands together and returns their replies. An error reply stands among them as a Reply.
export async function run(commands, db = 0) {
  const replies = await send(commands.slice(0, maxCommands), {DB: db});
  return commands.length > maxCommands ? replies.concat(await run(commands.slice(maxCommands), db)) : replies;
}

// runToShow sends one command whose reply is for a person. A large reply is cut instead of refused, and may have Marked parts.
export async function runToShow(args, db = 0) { return (await send([args], {DB: db, Show: true}))[0]; }

async function send(commands, options) {
  const bytes = commands.map(args => args.map(a => toBytes(String(a))));
  return (await request('run', {...options, Commands: bytes})).map(decode);
}

// command sends one command, and throws the error that it replies.
export async function command(...args) { return one(args); }

export async function one(args, db = 0) {
  const [reply] = await run([args], db);
  if (reply instanceof Reply) throw reply;
  return reply;
}

// map makes an object of a reply that lists names and values in turn.
export function map(list) {
  const m = Object.create(null); // a name may be __proto__
  for (let i = 0; i + 1 < (list?.length ?? 0); i += 2) m[list[i]] = list[i + 1];
  return m;
}

export function decode(reply) {
  if (typeof reply === 'string') return fromBytes(reply);
  if (Array.isArray(reply)) return reply.map(decode);
  if (reply?.kind) return new Marked(reply);
  if (reply?.error === undefined) return reply;
  const moved = /^MOVED \d+ (.*)/.exec(reply.error);
  if (moved && document.getElementById('shards')) return new Reply(`${moved[1]} serves this key. Use the console of that shard's leader.`);
  return new Reply(moved ? `This node is a follower. Use the console of the leader, ${moved[1]}.` : fromBytes(reply.error));
}

// Texts travel as strings of bytes. Here they are text. A byte that is not UTF-8 becomes a lone surrogate, U+DC80 to U+DCFF, and
// is the same byte again when it is sent.
const sequences = new RegExp('[\\xc2-\\xdf][\\x80-\\xbf]|\\xe0[\\xa0-\\xbf][\\x80-\\xbf]|[\\xe1-\\xec\\xee\\xef][\\x80-\\xbf]{2}|' +
  '\\xed[\\x80-\\x9f][\\x80-\\xbf]|\\xf0[\\x90-\\xbf][\\x80-\\xbf]{2}|[\\xf1-\\xf3][\\x80-\\xbf]{3}|\\xf4[\\x80-\\x8f][\\x80-\\xbf]{2}|[\\x80-\\xff]', 'g');
const decoder = new TextDecoder('utf-8', {ignoreBOM: true}); // by default it drops U+FEFF
const encoder = new TextEncoder();

export function fromBytes(s) {
  return s.replace(sequences, m => m.length === 1 ? String.fromCharCode(0xdc00 + m.charCodeAt(0))
    : decoder.decode(Uint8Array.from(m, c => c.charCodeAt(0))));
}

export function toBytes(s) {
  return s.replace(/[\ud800-\udbff][\udc00-\udfff]|[\u0080-\uffff]/g, m => {
    const code = m.charCodeAt(0);
    return m.length === 1 && code >= 0xdc80 && code <= 0xdcff ? String.fromCharCode(code - 0xdc00)
      : String.fromCharCode(...encoder.encode(m));
  });
}
