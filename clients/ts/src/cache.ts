import { randomBytes } from 'node:crypto';
import type { Cache as Functions } from './functions.js';
import { namespace } from './keys.js';
import { pause } from './lock.js';

export interface CacheOptions {
  /** Keeps this cache's entries apart from those of others. */
  name?: string;
  /** Ms for which a value is fresh: 60,000. */
  ttl?: number;
  /** Ms after that in which it is served while one caller loads it anew: as long as ttl. */
  stale?: number;
  /** Ms that a load may take: 10,000. */
  lease?: number;
}

/**
 * Keeps the values that a loader returns. If many ask for a missing one at once, in any process, one of them loads it and
 * the others wait. A value that was loaded before an invalidation is never stored after it.
 */
export class Cache {
  private readonly flight = new Map<string, Promise<unknown>>();
  private readonly options: Required<CacheOptions>;

  constructor(
    private readonly functions: Functions,
    { name = '', ttl = 60_000, stale = ttl, lease = 10_000 }: CacheOptions = {},
  ) {
    this.options = { name, ttl, stale, lease };
  }

  /**
   * Returns the value of a key, and loads it if need be. Values are kept as JSON. A loader returns undefined if there is
   * no such thing, and that is kept, too, for a tenth of the time. If the server does not answer, get loads.
   */
  async get<T>(key: string, load: () => Promise<T>): Promise<T> {
    const under = this.flight.get(key) as Promise<T> | undefined;
    if (under) return under;
    const value = this.ask(key, load).finally(() => this.flight.delete(key));
    this.flight.set(key, value);
    return value;
  }

  /** Says that the source has changed. `soft` lets the old value be served while it is loaded anew. */
  async invalidate(key: string, { soft = false } = {}): Promise<void> {
    await this.functions.cacheInvalidate({ entry: this.entry(key), mode: soft ? 'soft' : 'hard', grace: this.options.lease });
  }

  private async ask<T>(key: string, load: () => Promise<T>): Promise<T> {
    const owner = randomBytes(16).toString('hex');
    for (;;) {
      const r = await this.functions.cacheGetOrLease({ entry: this.entry(key), owner, lease: this.options.lease }).catch(() => null);
      if (r === null) return load(); // a cache that is down makes a service slower, and does not stop it
      if (r.value !== null) {
        if (r.lease) void this.fill(key, owner, load).catch(() => {}); // the next reader tries again
        return JSON.parse(r.value) as T;
      }
      if (r.state === 'negative') return undefined as T;
      if (r.lease) return this.fill(key, owner, load);
      await pause(Math.min(r.wait, 20 + Math.random() * 30));
    }
  }

  /** Loads a value and stores it, or gives the lease back. */
  private async fill<T>(key: string, owner: string, load: () => Promise<T>): Promise<T> {
    const started = performance.now();
    let value: T;
    try {
      value = await load();
    } catch (error) {
      await this.functions.cacheAbandon({ entry: this.entry(key), owner }).catch(() => {});
      throw error;
    }
    const negative = value === undefined;
    const ttl = this.options.ttl * (negative ? 0.1 : 1) * (1 - 0.1 * Math.random()); // not all at the same moment
    await this.functions
      .cacheFill({
        entry: this.entry(key),
        channel: `${this.entry(key)}:filled`,
        owner,
        value: negative ? '' : JSON.stringify(value),
        ttl: Math.max(1, Math.ceil(ttl)),
        stale: negative ? 0 : this.options.stale,
        negative,
        delta: Math.ceil(performance.now() - started),
      })
      .catch(() => {}); // the caller has its value
    return value;
  }

  private entry(key: string): string {
    return `${namespace('cache', this.options.name)}:{${key}}`;
  }
}
