/** Locks, rate limits, leaderboards, sessions and caches on Redis 7 or evald. Every call is one atomic function. */
import { Balance, type BalanceOptions } from './balance.js';
import { Board, type BoardOptions } from './board.js';
import { Cache, type CacheOptions } from './cache.js';
import { capacity } from './capacity.js';
import { Election, type ElectionOptions } from './election.js';
import * as functions from './functions.js';
import { idempotent, type IdempotentOptions, type IdempotentWork, type StoredResponse } from './idempotent.js';
import { Limiter, type Limit } from './limiter.js';
import { Mutex, type MutexOptions } from './lock.js';
import { Log, type Logger } from './log.js';
import { Queue } from './queue.js';
import { connect, load, type RedisClient } from './redis.js';
import { Semaphore, type SemaphoreOptions } from './semaphore.js';
import { Sessions, type SessionOptions } from './sessions.js';
import { Slots } from './slots.js';
import { Waiters } from './waiters.js';

export interface EvaldOptions {
  /** This and a colon are put before every key and channel, also in `functions`, so that applications can share a server. */
  prefix?: string;
  /** Receives warnings: `console` by default. */
  logger?: Logger;
}

function typedCalls(call: functions.Call): Evald['functions'] {
  return {
    lock: new functions.Lock(call),
    ratelimit: new functions.Ratelimit(call),
    leaderboard: new functions.Leaderboard(call),
    session: new functions.Session(call),
    cache: new functions.Cache(call),
    util: new functions.Util(call),
  };
}

/** All patterns over one client, which the caller closes. */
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
  private readonly prefix: string;
  private readonly call: functions.Call;
  private readonly waiters: Waiters;

  constructor(
    private readonly client: RedisClient,
    { prefix = '', logger }: EvaldOptions = {},
  ) {
    this.log = new Log(logger, capacity(client));
    const send = connect(client, () => this.log.watchdog.progress(), (message, error) => this.log.failure(message, error));
    const start = prefix === '' || prefix.endsWith(':') ? prefix : `${prefix}:`;
    this.prefix = start;
    this.waiters = new Waiters(client, start, this.log);
    const slots = new Slots(client, start);
    const call: functions.Call = (name, keys, ...rest) => {
      const located = slots.locate(name, keys);
      return Array.isArray(located) ? send(name, located, ...rest) : located.then((keys) => send(name, keys, ...rest));
    };
    call.watch = (name, keys, args, options) => send.watch!(name, slots.asLastLocated(name, keys), args, options);
    call.command = (name, key, ...rest) => send.command!(name, start + key, ...rest);
    this.call = call;
    this.functions = typedCalls(call);
  }

  /**
   * Returns a view for one write, which then has this call id, such as an order number, instead of an automatic one. For the server's
   * call-id-ttl, a repeat with the same id and arguments gets the first reply. Another write with the id fails with CALLID, so do not make a
   * worker from the view. Locks, holds and checkouts ignore it.
   */
  withCallId(id: string): Evald {
    const call = functions.withCallId(this.call, id);
    return Object.assign(Object.create(this) as Evald, { call, functions: typedCalls(call) });
  }

  /**
   * Sends a write command whose first argument is a key, such as a module's, so that it applies at most once. It has a call id and is
   * retried like a function. Only that key gets the prefix. The reply is the driver's.
   */
  command(name: string, key: string, ...args: (string | number | bigint)[]): Promise<unknown> {
    return this.functions.util.command(name, key, ...args);
  }

  /**
   * Loads the functions, except where a newer version is loaded. Calls load what is missing or older by themselves. A user's library
   * of the same name is never replaced.
   */
  load(): Promise<void> {
    return load(this.client);
  }

  mutex(name: string, options?: MutexOptions): Mutex {
    return new Mutex(this.functions.lock, name, options);
  }

  /** A semaphore with `max` permits. All its users should agree on `max`. */
  semaphore(name: string, max: number, options?: SemaphoreOptions): Semaphore {
    return new Semaphore(this.functions.lock, this.waiters, name, max, options);
  }

  /** One candidate in a leader election. */
  election(name: string, options?: ElectionOptions): Election {
    return new Election(this.functions.lock, name, options);
  }

  /**
   * Runs a request that must take effect once. The first caller with a key runs `work`, and every repeat gets its response.
   *
   * Throws TakenError while the first caller is still working, and ConflictError if the key was used with another `fingerprint`, a
   * digest of the request. If `work` throws, the request may be tried again, so it must throw only if it had no effect. After an
   * UnknownOutcomeError of `work`, the key stays taken until its lease ends. An empty key is an error.
   *
   * The key's lease is renewed while `work` runs. Its response is stored even if the lease was lost, unless another caller has
   * started. During an outage that is retried for the time of the lease, and at least 5 s. If it fails, NotStoredError has the response.
   */
  idempotent(key: string, fingerprint: string, work: IdempotentWork, options?: IdempotentOptions): Promise<StoredResponse> {
    return idempotent(this.functions.util, key, fingerprint, work, options);
  }

  queue(name: string): Queue {
    return new Queue(this.call, name, this.client, this.prefix, this.log);
  }

  limiter(limit: Limit): Limiter {
    return new Limiter(this.functions.ratelimit, limit, this.log);
  }

  /** A prepaid balance, which is 0 until its first top-up. */
  balance(name: string, options?: BalanceOptions): Balance {
    return new Balance(this.functions.ratelimit, name, options);
  }

  board(group: string, name: string, options?: BoardOptions): Board {
    return new Board(this.functions.leaderboard, group, name, options);
  }

  sessions(options: SessionOptions): Sessions {
    return new Sessions(this.functions.session, options);
  }

  cache(options: CacheOptions): Cache {
    return new Cache(this.functions.cache, options, this.log);
  }
}

export { Board, Cache, Election, Limiter, Mutex, Queue, Semaphore, Sessions, functions };
export { Account, Hold } from './account.js';
export { Balance };
export { Worker } from './worker.js';
export { Lock } from './lock.js';
export * from './errors.js';
export type { HoldOptions, Settlement } from './account.js';
export type { BalanceEntry, BalanceOptions, BalanceState, CheckoutOptions, Refund } from './balance.js';
export { NotStoredError, type IdempotentOptions, type IdempotentWork, type StoredResponse } from './idempotent.js';
export type { BoardOptions, Row } from './board.js';
export type { CacheOptions, Serializer } from './cache.js';
export type { CampaignOptions, ElectionOptions, Leader } from './election.js';
export type { Decision, Limit } from './limiter.js';
export type { MutexOptions, WaitOptions } from './lock.js';
export type { Logger } from './log.js';
export type { DeadJob, Job, JobOptions, QueueState } from './job.js';
export type { RedisClient } from './redis.js';
export type { PermitOptions, SemaphoreOptions } from './semaphore.js';
export type { Session, SessionOptions } from './sessions.js';
export type { Handler, WorkerOptions } from './worker.js';
