/** The store for express-session. */
import type { Evald } from './index.js';
import { namespace } from './keys.js';

interface SessionData {
  cookie: { maxAge?: number | null | undefined };
  /** Set on a session that was read: only one without it is new. */
  _stored?: true;
}
type Done = (error?: unknown) => void;

/** The methods that express-session calls. */
export interface SessionStore {
  get(sid: string, done: (error: unknown, session?: SessionData | null) => void): void;
  set(sid: string, session: SessionData, done?: Done): void;
  touch(sid: string, session: SessionData, done?: Done): void;
  destroy(sid: string, done?: Done): void;
}

/**
 * A store for express-session: `session({ store: sessionStore(session.Store, evald, { name: 'shop' }), ... })`. A request that
 * saves a session which another request has ended does not bring it back.
 */
export function sessionStore<Store extends object>(
  Base: new (...args: never[]) => Store, // express-session wants its own class to be the parent
  evald: Evald,
  { name, idle = 24 * 3_600_000, absolute = 30 * 24 * 3_600_000 }: { name?: string; idle?: number; absolute?: number } = {},
): Store & SessionStore {
  const functions = evald.functions.session;
  const base = namespace('sess', name);
  const keys = (sid: string) => ({ sess: `${base}:{${sid}}`, idx: `${base}:{${sid}}:idx` });
  evald.log.instance('session store', name);

  async function save(sid: string, session: SessionData): Promise<void> {
    const { _stored: known, ...rest } = session;
    const json = JSON.stringify(rest);
    const time = session.cookie.maxAge ?? idle;
    if (known) {
      await functions.sessUpdate({ ...keys(sid), expected: -1, idle: time, nset: 1, changes: ['json', json, '0'] });
      return;
    }
    const fields = [{ name: 'json', value: json }];
    await functions.sessCreate({ ...keys(sid), sid, idle: time, abs: Math.max(time, absolute), max: 0, policy: 'oldest', fields });
  }

  async function read(sid: string): Promise<SessionData | null> {
    const r = await functions.sessGet({ ...keys(sid), touch: true });
    const json = r?.fields.find((f) => f.name === 'json')?.value;
    return json === undefined ? null : { ...(JSON.parse(json) as SessionData), _stored: true };
  }

  const methods: SessionStore = {
    get: (sid, done) => void read(sid).then((session) => done(null, session), done),
    set: (sid, session, done = () => {}) => void save(sid, session).then(() => done(), done),
    touch: (sid, session, done = () => {}) =>
      void functions.sessTouch({ ...keys(sid), idle: session.cookie.maxAge ?? 0 }).then(() => done(), done),
    destroy: (sid, done = () => {}) => void functions.sessDestroy(keys(sid)).then(() => done(), done),
  };
  return Object.assign(new Base(), methods);
}
