/** Locks, rate limits, leaderboards, sessions and caches on Redis 7 or evald. Every call is one atomic function. */
import { Board, type BoardOptions } from './board.js';
import { Cache, type CacheOptions } from './cache.js';
import { capacity } from './capacity.js';
import * as functions from './functions.js';
import { Limiter, type Limit } from './limiter.js';
import { Mutex, type MutexOptions } from './lock.js';
import { Log, type Logger } from './log.js';
import { connect, load, type RedisClient } from './redis.js';
import { Sessions, type SessionOptions } from './sessions.js';

export interface EvaldOptions {
  /** This and a colon are put before every key and channel, also in `functions`, so that applications can share a server. */
  prefix?: string;
  /** Receives warnings: `console` by default. */
  logger?: Logger;
}

/** The five uses over one client, which the caller closes. */
export class Evald {
  /** Typed calls of every function of the library, for what the classes of this package do not have. */
  readonly functions: {
    lock: functions.Lock;
    ratelimit: functions.Ratelimit;
    leaderboard: functions.Leaderboard;
    session: functions.Session;
    cache: functions.Cache;
    util: functions.Util;
  };

  /** @internal */
  readonly log: Log;

  constructor(
    private readonly client: RedisClient,
    { prefix = '', logger }: EvaldOptions = {},
  ) {
    this.log = new Log(logger, capacity(client));
    const send = connect(client, () => this.log.watchdog.progress(), (message, error) => this.log.failure(message, error));
    const start = prefix === '' || prefix.endsWith(':') ? prefix : `${prefix}:`;
    const call: functions.Call = (name, keys, args, reads) => send(name, keys.map((key) => start + key), args, reads);
    call.watch = (name, keys, args, options) => send.watch!(name, keys.map((key) => start + key), args, options);
    this.functions = {
      lock: new functions.Lock(call),
      ratelimit: new functions.Ratelimit(call),
      leaderboard: new functions.Leaderboard(call),
      session: new functions.Session(call),
      cache: new functions.Cache(call),
      util: new functions.Util(call),
    };
  }

  /** Loads the functions, except where a newer version is loaded. Calls load what is missing or older by themselves. */
  load(): Promise<void> {
    return load(this.client);
  }

  mutex(name: string, options?: MutexOptions): Mutex {
    return new Mutex(this.functions.lock, name, options);
  }

  limiter(limit: Limit): Limiter {
    this.log.instance('limiter', limit.name);
    return new Limiter(this.functions.ratelimit, limit, this.log);
  }

  board(group: string, name: string, options?: BoardOptions): Board {
    return new Board(this.functions.leaderboard, group, name, options);
  }

  sessions(options?: SessionOptions): Sessions {
    this.log.instance('session store', options?.name);
    return new Sessions(this.functions.session, options);
  }

  cache(options?: CacheOptions): Cache {
    this.log.instance('cache', options?.name);
    return new Cache(this.functions.cache, options, this.log);
  }
}

export { Board, Cache, Limiter, Mutex, Sessions, functions };
export { Lock } from './lock.js';
export * from './errors.js';
export type { BoardOptions, Row } from './board.js';
export type { CacheOptions, Serializer } from './cache.js';
export type { Decision, Limit } from './limiter.js';
export type { MutexOptions, WaitOptions } from './lock.js';
export type { Logger } from './log.js';
export type { RedisClient } from './redis.js';
export type { Session, SessionOptions } from './sessions.js';
