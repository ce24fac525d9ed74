import { randomBytes } from 'node:crypto';
import type { Cache as Functions } from './functions.js';
import { Guard, isFull, isOutage } from './guard.js';
import { namespace, tagged } from './keys.js';
import { pause } from './lock.js';
import { Log } from './log.js';

/** Converts values to text and back. `JSON`, superjson and devalue fit. */
export interface Serializer {
  stringify(value: unknown): string;
  parse(text: string): unknown;
}

export interface CacheOptions {
  /** Keeps this cache's entries apart from those of others. */
  name: string;
  /** Ms for which a value is fresh: 60,000. */
  ttl?: number;
  /** Ms after that in which it is served while one caller reloads it: 0. */
  stale?: number;
  /** Ms after which others take over the load of a process that died: 10,000. A load renews it for six times that, or a minute. */
  lease?: number;
  /** `JSON` by default. */
  serializer?: Serializer;
  /** Ms that one request waits for the server: 500. Then `get` loads, and `set` and `invalidate` throw. */
  timeout?: number;
}

/** The result of a lookup. */
interface Found {
  value: unknown;
  /** Null: there is no such thing. */
  text: string | null;
  /** When the value was last known to be current. A caller that asked later may have seen an invalidation, by any process. */
  current: number;
}

/** One lookup, which the callers that want the same key share. Without a result they must start again. */
interface Flight {
  released: Promise<Found | undefined>;
  release(result?: Promise<Found>): void;
}

interface Load {
  entry: string;
  owner: string;
  ttl: number;
  load: () => Promise<unknown>;
}

/** Returns the ms of an option, or throws if the server would refuse them. */
function duration(name: string, ms: number): number {
  if (!(ms > 0 && ms <= 315_360_000_000)) throw new RangeError(`${name} must be above 0 ms, and at most ten years`);
  return ms;
}

/**
 * Keeps the values that a loader returns. If many ask for a missing one at once, in any process, one of them loads it and
 * the others wait. A value that was loaded before an invalidation is never stored after it.
 */
export class Cache {
  private readonly flights = new Map<string, Flight>();
  /** Logical: it orders calls and requests. */
  private clock = 0;
  private readonly base: string;
  private readonly ttl: number;
  private readonly stale: number;
  private readonly lease: number;
  private readonly serializer: Serializer;
  private readonly guard: Guard;

  constructor(
    private readonly functions: Functions,
    private readonly options: CacheOptions,
    private readonly log = new Log(),
  ) {
    this.base = namespace('cache', options?.name);
    this.ttl = duration('ttl', options.ttl ?? 60_000);
    this.stale = options.stale ? Math.ceil(duration('stale', options.stale)) : 0;
    this.lease = Math.ceil(duration('lease', options.lease ?? 10_000));
    this.serializer = options.serializer ?? JSON;
    if (typeof this.serializer.stringify !== 'function' || typeof this.serializer.parse !== 'function') {
      throw new TypeError('a serializer must have the methods stringify and parse');
    }
    this.guard = new Guard(log, `the cache ${this.base} is unavailable, so values are loaded`, options.timeout);
  }

  /**
   * Returns the value of a key, and loads it if need be. Hits and misses both return a deserialized copy: with JSON, a Date
   * is a string in both. A loader returns undefined if there is no such thing, and that is kept, too, for a tenth of the
   * time. `ttl` applies if this call stores the value. If the server does not answer, get logs that and loads.
   */
  async get<T>(key: string, load: () => Promise<T>, { ttl }: { ttl?: number } = {}): Promise<T> {
    const job = { entry: this.entry(key), ttl: this.checked(ttl), load };
    const asked = ++this.clock;
    for (let running; (running = this.flights.get(job.entry)); ) {
      const found = await running.released;
      if (found && found.current > asked) return this.decode(found.text) as T;
    }
    const flight = this.start(job.entry);
    const result = this.look({ ...job, owner: randomBytes(16).toString('hex') }, flight);
    try {
      return (await result).value as T;
    } finally {
      flight.release(result);
    }
  }

  /**
   * Stores a value; undefined says that there is no such thing. A load in progress is not stored. It stores under a lease, so
   * that a request that arrives after set has failed cannot replace a later value or invalidation.
   */
  async set(key: string, value: unknown, { ttl }: { ttl?: number } = {}): Promise<void> {
    const stored = this.stored(this.entry(key), this.encode(value), this.checked(ttl));
    const owner = randomBytes(16).toString('hex');
    const lease = Math.ceil(Math.min(this.lease, 2 * this.guard.timeout));
    await this.change(stored.entry, () => this.functions.cacheTakeLease({ entry: stored.entry, owner, lease }));
    await this.change(stored.entry, () => this.functions.cacheFill({ ...stored, owner, delta: 0 }));
  }

  /** Says that the source has changed. `soft` lets the old value be served while it is reloaded, until its ttl and stale have passed. */
  async invalidate(key: string, { soft = false } = {}): Promise<void> {
    const entry = this.entry(key);
    const mode = soft ? 'soft' : 'hard';
    await this.change(entry, () => this.functions.cacheInvalidate({ entry, mode, grace: this.lease }));
  }

  /** Makes a request whose failure goes to the caller. Its guard is new, so that it is always sent. */
  private async change(entry: string, request: () => Promise<unknown>): Promise<void> {
    try {
      await new Guard(this.log, `the cache ${this.base} is unavailable`, this.options.timeout).run(request);
    } finally {
      this.flights.get(entry)?.release();
    }
  }

  /** Makes a request that the cache can do without. A failure is logged, and gives null. */
  private async ask<T>(request: () => Promise<T>): Promise<T | null> {
    try {
      return await this.guard.run(request);
    } catch (error) {
      if (!isOutage(error)) this.log.failure(`the cache ${this.base} failed, so values are loaded`, error);
      return null;
    }
  }

  private start(entry: string): Flight {
    let resolve: Flight['release'];
    const flight: Flight = {
      released: new Promise((settle) => (resolve = settle)),
      release: (result) => {
        if (this.flights.get(entry) === flight) this.flights.delete(entry);
        resolve(result);
      },
    };
    flight.released.catch(() => {}); // there may be no waiter
    this.flights.set(entry, flight);
    return flight;
  }

  /** Asks the server until there is a value or the lease to load one. */
  private async look(job: Load, flight: Flight): Promise<Found> {
    for (;;) {
      const current = ++this.clock;
      const r = await this.ask(() => this.read(job));
      if (r === null) {
        void this.abandon(job); // the request may still take the lease
        return this.load(job);
      }
      if (r.value !== null || r.state === 'negative') {
        try {
          const value = this.decode(r.value);
          if (r.lease) this.refresh(job);
          return { value, text: r.value, current };
        } catch (error) {
          this.log.failure(`the cache ${this.base} cannot decode an entry, so its value is loaded`, error);
          if (!r.lease) return this.load(job);
        }
      }
      if (r.lease) return this.fill(job, flight);
      await pause(Math.min(r.wait, 20 + Math.random() * 30));
    }
  }

  /** Reads an entry or takes its lease. A server without free memory or disk refuses that, but can still return a fresh entry. */
  private async read({ entry, owner }: Load): ReturnType<Functions['cacheGetOrLease']> {
    try {
      return await this.functions.cacheGetOrLease({ entry, owner, lease: this.lease, stale: this.stale });
    } catch (error) {
      if (!isFull(error)) throw error;
      const { value, fresh, version } = await this.functions.cacheGetXfetch({ entry, beta: 0 });
      if (fresh === 0) throw error;
      return { state: value === null ? 'negative' : 'hit', value, lease: false, wait: 0, version };
    }
  }

  private async load({ load }: Load): Promise<Found> {
    const current = ++this.clock;
    const text = this.encode(await load());
    return { value: this.decode(text), text, current };
  }

  private refresh(job: Load): void {
    this.fill(job).catch((error: unknown) => {
      this.log.failure(`the cache ${this.base} could not refresh a value, so it serves the stale one`, error);
    });
  }

  /** Loads a value and stores it, or gives the lease back. */
  private async fill(job: Load, flight?: Flight): Promise<Found> {
    const started = performance.now();
    const stop = this.renew(job, flight);
    let found: Found;
    try {
      found = await this.load(job).finally(stop);
    } catch (error) {
      await this.abandon(job);
      throw error;
    }
    const current = ++this.clock;
    const fill = { ...this.stored(job.entry, found.text, job.ttl), owner: job.owner, delta: Math.ceil(performance.now() - started) };
    const r = await this.ask(() => this.functions.cacheFill(fill));
    if (r === null) void this.abandon(job);
    return r?.stored ? { ...found, current } : found;
  }

  /** Extends the lease until the result is called. It gives up in the end, so that a loader that hangs does not block its key. */
  private renew({ entry, owner }: Load, flight?: Flight): () => void {
    const end = performance.now() + Math.max(6 * this.lease, 60_000);
    let stopped = false;
    const extend = async () => {
      const renewed = await this.ask(() => this.functions.cacheRenew({ entries: [entry], owner, lease: this.lease }));
      if (stopped) return;
      if (renewed === 0 || performance.now() > end) flight?.release();
      else timer.refresh();
    };
    const timer = setTimeout(() => void extend(), Math.min(this.lease / 3, 1000)).unref();
    return () => {
      stopped = true;
      clearTimeout(timer);
    };
  }

  private abandon({ entry, owner }: Load): Promise<unknown> {
    return this.ask(() => this.functions.cacheAbandon({ entry, owner }));
  }

  /** The arguments of cache_fill that describe the value. */
  private stored(entry: string, text: string | null, ttl: number) {
    const negative = text === null;
    const fresh = ttl * (negative ? 0.1 : 1) * (1 - 0.1 * Math.random()); // not all at the same moment
    const stale = negative ? 0 : this.stale;
    return { entry, channel: `${entry}:filled`, value: text ?? '', ttl: Math.max(1, Math.ceil(fresh)), stale, negative };
  }

  private checked(ttl: number | undefined): number {
    return ttl === undefined ? this.ttl : duration('ttl', ttl);
  }

  private encode(value: unknown): string | null {
    if (value === undefined) return null;
    const text: unknown = this.serializer.stringify(value);
    if (typeof text !== 'string') throw new TypeError(`the serializer returned no string for this ${typeof value}`);
    return text;
  }

  private decode(text: string | null): unknown {
    return text === null ? undefined : this.serializer.parse(text);
  }

  private entry(key: string): string {
    return tagged(this.base, key);
  }
}
