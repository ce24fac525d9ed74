/** The store for express-session. */
import { createHash } from 'node:crypto';
import { Guard } from './guard.js';
import type { Evald } from './index.js';
import { namespace, tagged } from './keys.js';

interface SessionData {
  cookie: { maxAge?: number | null | undefined; originalMaxAge?: number | null | undefined };
  /** Set on a session that was read. It names the id, because Passport can copy all properties to a new session. */
  _stored?: string;
}
type Done = (error?: unknown) => void;

/** The methods that express-session calls. */
export interface SessionStore {
  get(sid: string, done: (error: unknown, session?: SessionData | null) => void): void;
  set(sid: string, session: SessionData, done?: Done): void;
  touch(sid: string, session: SessionData, done?: Done): void;
  destroy(sid: string, done?: Done): void;
}

const MAX_MS = 315_360_000_000;

/** The cookie's lifetime in ms, if it has one. maxAge alone counts down from the last save, although a touch renews the session. */
function lifetime({ cookie }: SessionData): number | undefined {
  const time = cookie.originalMaxAge ?? cookie.maxAge;
  return typeof time === 'number' ? Math.min(Math.ceil(time), MAX_MS) : undefined;
}

const mark = (sid: string) => createHash('sha256').update(sid).digest('base64url').slice(0, 12);

/**
 * A store for express-session: `session({ store: sessionStore(session.Store, evald, { name: 'shop' }), ... })`. A request that
 * saves a session which another request has ended does not bring it back.
 *
 * A session ends after the cookie's `maxAge` without use, or else after `idle`: a day. A `maxAge` of 0 or less ends it at once. It
 * ends in any case after `absolute`, 30 days, or after its first `maxAge` if that is longer. Each call waits `timeout` for the
 * server, 2,000 ms; then it fails, and the outage is logged.
 */
export function sessionStore<Store extends object>(
  Base: new (...args: never[]) => Store, // express-session wants its own class to be the parent
  evald: Evald,
  options: { name: string; idle?: number; absolute?: number; timeout?: number },
): Store & SessionStore {
  const base = namespace('sess', options?.name);
  const { idle = 24 * 3_600_000, absolute = 30 * 24 * 3_600_000, timeout = 2000 } = options;
  const functions = evald.functions.session;
  const keys = (sid: string) => ({ sess: tagged(base, sid), idx: `${tagged(base, sid)}:idx` });
  const guard = new Guard(evald.log, `the session store ${base} is unavailable`, timeout);
  /** The last save of each session object. It gives the id under which the object has been stored. */
  const saves = new WeakMap<SessionData, Promise<string | undefined>>();

  async function write(sid: string, json: string, time: number, known: boolean): Promise<unknown> {
    if (time <= 0) return functions.sessDestroy(keys(sid));
    const r = await functions.sessUpdate({ ...keys(sid), expected: -1, idle: time, nset: 1, changes: ['json', json, '0'] });
    if (r.outcome === 'updated' || known) return;
    const fields = [{ name: 'json', value: json }];
    return functions.sessCreate({ ...keys(sid), sid, idle: time, abs: Math.max(time, absolute), max: 0, policy: 'oldest', fields });
  }

  /** Saves of one session run in order: the application need not wait for one before the next. */
  async function save(sid: string, session: SessionData): Promise<void> {
    const { _stored: read, ...rest } = session;
    const [json, time, earlier] = [JSON.stringify(rest), lifetime(session) ?? idle, saves.get(session)];
    const saved = (async () => {
      const known = (await earlier) === sid || read === mark(sid);
      await guard.run(() => write(sid, json, time, known));
      return sid;
    })();
    saves.set(session, saved.catch(() => earlier));
    await saved;
  }

  async function read(sid: string): Promise<SessionData | null> {
    const r = await guard.run(() => functions.sessGet({ ...keys(sid), touch: false }));
    const json = r?.fields.find((f) => f.name === 'json')?.value;
    if (json === undefined) return null;
    const session = JSON.parse(json) as SessionData;
    const time = lifetime(session) ?? idle; // which durations apply depends on the stored cookie
    if (time <= 0) return null;
    const live = await guard.run(() => functions.sessRead({ ...keys(sid), touch: true, idle: time, abs: Math.max(time, absolute) }));
    return live && { ...session, _stored: mark(sid) };
  }

  function touch(sid: string, time: number | undefined): Promise<unknown> {
    return time !== undefined && time <= 0 ? functions.sessDestroy(keys(sid)) : functions.sessTouch({ ...keys(sid), idle: time ?? 0 });
  }

  const methods: SessionStore = {
    get: (sid, done) => void read(sid).then((session) => done(null, session), done),
    set: (sid, session, done = () => {}) => void save(sid, session).then(() => done(), done),
    touch: (sid, session, done = () => {}) => void guard.run(() => touch(sid, lifetime(session))).then(() => done(), done),
    destroy: (sid, done = () => {}) => void guard.run(() => functions.sessDestroy(keys(sid))).then(() => done(), done),
  };
  return Object.assign(new Base(), methods);
}
