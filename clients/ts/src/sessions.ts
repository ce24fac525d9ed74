import { createHash, randomBytes } from 'node:crypto';
import { ConflictError, TakenError } from './errors.js';
import { text, type Session as Functions } from './functions.js';
import { namespace } from './keys.js';

/** A shorter `idle` or `absolute` applies to an existing session when it is next read. Longer ones apply to new sessions. */
export interface SessionOptions {
  /** Keeps this store's sessions apart from those of others: it accepts only its own tokens. */
  name: string;
  /** Ms without use after which a session ends: 30 minutes. */
  idle?: number;
  /** Ms after which it ends in any case: 24 hours. */
  absolute?: number;
  /** Sessions that a user may have; any number unless it is given. */
  max?: number;
  /** Which one ends beyond that: the oldest (the default), the one unused for longest, or none: then create throws. */
  policy?: 'oldest' | 'lru' | 'reject';
}

export interface Session {
  /** For the cookie. It is a secret: the server keeps only a digest of it. */
  token: string;
  /** Names the session in lists; not a secret. */
  id: string;
  version: number;
  fields: Record<string, string>;
  /** Ms until it ends without use. */
  ttl: number;
}

/** Ms for which a replaced token is still recognized. */
const GRACE = 10_000;

/** Stores sessions. They are the same as those of `client.Sessions` in Go and `Sessions` in Python. */
export class Sessions {
  private readonly base: string;
  private readonly options: Required<Omit<SessionOptions, 'name'>>;

  constructor(
    private readonly functions: Functions,
    options: SessionOptions,
  ) {
    this.base = namespace('sess', options?.name);
    const { idle = 30 * 60_000, absolute = 24 * 3_600_000, max = 0, policy = 'oldest' } = options;
    this.options = { idle, absolute, max, policy };
  }

  /** Starts a session. Without a user there is no cap. `ended` are the ids of sessions that the cap has ended. */
  async create(user: string | null, fields: Record<string, string> = {}): Promise<Session & { ended: string[] }> {
    return this.start(user, fields);
  }

  /**
   * Starts a session of the user under a new token, and ends the request's `previous` session at once. The fields of that
   * one are carried over if it is anonymous or the same user's, and `fields` are added. If the cap refuses, it stays.
   */
  async login(
    previous: Session | null | undefined,
    user: string,
    fields: Record<string, string> = {},
  ): Promise<Session & { ended: string[] }> {
    if (!named(user)) throw new TypeError('login needs a user');
    if (!previous) return this.start(user, fields);
    const old = this.keysOf(previous);
    if (previous.token.startsWith(`${digest(user, 12)}.`)) return this.start(user, { ...previous.fields, ...fields }, old.sess);
    const session = await this.start(user, anonymous(previous) ? { ...previous.fields, ...fields } : fields);
    await this.functions.sessRetire({ ...old, grace: GRACE }); // it is in another slot
    return session;
  }

  /** Starts a session. The same call ends the user's session with the key `old`. */
  private async start(user: string | null, fields: Record<string, string>, old?: string): Promise<Session & { ended: string[] }> {
    const tag = named(user) ? digest(user, 12) : `anon-${randomBytes(12).toString('hex')}`;
    const secret = randomBytes(24).toString('base64url');
    const id = digest(secret, 16);
    const { idle, absolute, max, policy } = this.options;
    const call = {
      ...this.keys(tag, id),
      sid: id,
      idle,
      abs: absolute,
      max: named(user) ? max : 0,
      policy,
      fields: Object.entries(fields).map(([name, value]) => ({ name, value })),
    };
    const r = await (old ? this.functions.sessReplace({ ...call, old, grace: GRACE }) : this.functions.sessCreate(call));
    if (r.outcome !== 'created') throw new TakenError(`session not created: ${r.outcome}`);
    return { token: `${tag}.${secret}`, id, version: r.version, fields, ttl: Math.min(idle, absolute), ended: r.ended };
  }

  /** Reads a session, and counts as a use of it unless `touch` is false. Null if there is none, or it has ended. */
  async get(token: string | null | undefined, { touch = true } = {}): Promise<Session | null> {
    if (!token) return null; // no cookie
    const at = parse(token);
    for (let id = at?.id, tries = 0; at && id && tries < 3; tries++) {
      const r = await this.functions.sessRead({ ...this.keys(at.tag, id), touch, idle: this.options.idle, abs: this.options.absolute });
      if (r === null) return null;
      const fields = Object.fromEntries(r.fields.map((f) => [f.name, f.value]));
      if (r.version > 0) return { token, id, version: r.version, fields, ttl: r.ttl };
      id = fields['_to']; // rotated a moment ago
    }
    return null;
  }

  /** Changes fields (null deletes one) if nobody else has since the session was read. Returns it as it is then. */
  async update(session: Session, change: Record<string, string | null>): Promise<Session> {
    const set = Object.entries(change).filter((c): c is [string, string] => c[1] !== null);
    const remove = Object.keys(change).filter((name) => change[name] === null);
    const r = await this.functions.sessUpdate({
      ...this.keysOf(session),
      expected: session.version,
      idle: 0,
      nset: set.length,
      changes: [...set.flat(), String(remove.length), ...remove],
    });
    if (r.outcome !== 'updated') throw new ConflictError(r.outcome === 'changed' ? 'the session was changed by another client' : 'the session has ended');
    const fields = { ...session.fields, ...Object.fromEntries(set) };
    for (const name of remove) delete fields[name];
    return { ...session, version: r.version, fields };
  }

  /**
   * Gives the session a new token. It is not for a login or any other gain of permissions, because the old token of a user's
   * session finds it for ten more seconds: use `login`. A session that was found by an old token cannot be rotated.
   */
  async rotate(session: Session): Promise<Session> {
    const { tag, id: presented } = parse(session.token)!;
    if (presented !== session.id) throw new ConflictError('the session was rotated by another client');
    const grace = anonymous(session) ? 0 : GRACE; // an attacker may have planted the token
    const secret = randomBytes(24).toString('base64url');
    const id = digest(secret, 16);
    const old = this.keys(tag, session.id);
    const fresh = this.keys(tag, id).sess;
    const r = await this.functions.sessRotate({ old: old.sess, new: fresh, idx: old.idx, oldSid: session.id, newSid: id, grace });
    if (!r.rotated) throw new ConflictError('the session has ended');
    return { ...session, token: `${tag}.${secret}`, id, version: r.version };
  }

  /** Ends a session; false if there was none. */
  async destroy(token: string | null | undefined): Promise<boolean> {
    const session = await this.get(token, { touch: false }); // the token may be from before a rotation
    return session ? this.functions.sessDestroy(this.keysOf(session)) : false;
  }

  /** Ends all sessions of a user except `keep`, and returns how many. */
  async destroyAll(user: string, keep?: Session): Promise<number> {
    const { idx } = this.keys(digest(user, 12), '');
    for (let total = 0; ; ) {
      const { count } = await this.functions.sessDestroyAll({ idx, keep: keep?.id ?? '' });
      total += count;
      if (count < 1000) return total;
    }
  }

  /** The sessions of a user, the latest to expire first. */
  async list(user: string): Promise<{ id: string; expires: Date; created: Date }[]> {
    const { sessions } = await this.functions.sessList({ idx: this.keys(digest(user, 12), '').idx, limit: 1000 });
    return sessions.map((s) => ({ id: s.sid, expires: new Date(s.expiresAt), created: new Date(s.created) }));
  }

  private keysOf(session: Session) {
    const at = parse(session.token);
    if (!at) throw new TypeError('the session has no valid token');
    return this.keys(at.tag, session.id);
  }

  /** All keys of a user share a slot, which the tag decides. */
  private keys(tag: string, id: string) {
    const user = `${this.base}:{${tag}}`;
    return { sess: `${user}:${id}`, idx: `${user}:idx` };
  }
}

/** Whether there is a user. A numeric id can be 0. */
const named = (user: unknown): user is string => Boolean(user) || user === 0 || user === 0n;

const anonymous = (session: Session) => session.token.startsWith('anon-');

const digest = (value: string, bytes: number) => createHash('sha256').update(text(value)).digest('hex').slice(0, 2 * bytes);

/** A token is "tag.secret"; anything else is refused before it becomes part of a key. */
function parse(token: string): { tag: string; id: string } | null {
  const m = /^([\w-]{1,64})\.([\w-]{32,64})$/.exec(token);
  return m && { tag: m[1]!, id: digest(m[2]!, 16) };
}
