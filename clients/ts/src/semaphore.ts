import type { Lock as Functions } from './functions.js';
import { tagged } from './keys.js';
import { Locker, type Lock, type WaitOptions } from './lock.js';
import type { Waiters } from './waiters.js';

/** How long, in ms, a waiter keeps its place without another attempt. */
const HEARTBEAT = 1000;

export interface SemaphoreOptions {
  /** How long permits stay taken after their holder has died, in ms: 10,000. */
  ttl?: number;
}

export interface PermitOptions extends WaitOptions {
  /** How many permits to take: 1. */
  weight?: number;
}

/** A fair counting semaphore, the same as `client.Semaphore` in Go. Permits renew themselves like a mutex's lock, and have fence 0. */
export class Semaphore {
  private readonly ttl: number;
  private readonly keys: { holders: string; weights: string };
  private readonly waiterKeys: { queue: string; alive: string; wants: string };
  private readonly wake: string;

  /** @internal */
  constructor(
    private readonly functions: Functions,
    private readonly waiters: Waiters,
    readonly name: string,
    private readonly max: number,
    { ttl = 10_000 }: SemaphoreOptions = {},
  ) {
    this.ttl = ttl;
    const holders = tagged('sem', name);
    this.keys = { holders, weights: `${holders}:weights` };
    this.waiterKeys = { queue: `${holders}:queue`, alive: `${holders}:alive`, wants: `${holders}:wants` };
    this.wake = `${holders}:wake`;
  }

  /** Takes permits, or returns null if too few are free. Those that waiters need are not. */
  async tryAcquire({ weight }: Pick<PermitOptions, 'weight'> = {}): Promise<Lock | null> {
    return this.locker(weight).tryAcquire();
  }

  /** Waits for permits, as `Mutex.acquire` does for its lock. Waiters are served in the order in which they came. */
  async acquire(options: PermitOptions = {}): Promise<Lock> {
    return this.locker(options.weight).acquire(options);
  }

  /** Runs work with permits, as `Mutex.run` does under its lock. */
  async run<T>(work: (lock: Lock) => Promise<T> | T, options: PermitOptions = {}): Promise<T> {
    return this.locker(options.weight).run(work, options);
  }

  /** Returns how many permits are taken. */
  async inUse(): Promise<number> {
    return (await this.functions.semInspect(this.keys)).inUse;
  }

  private locker(weight = 1): Locker {
    if (!(weight >= 1)) throw new RangeError('weight must be at least 1');
    const { functions, keys, waiterKeys, wake, max, ttl: lease } = this;
    return new Locker(this.name, lease, {
      async acquire(id, waits) {
        if (waits && weight > max) throw new RangeError(`weight ${weight} exceeds the semaphore's ${max} permits`);
        const got = await functions.semAcquire({ ...keys, ...waiterKeys, id, max, weight, lease, heartbeat: waits ? HEARTBEAT : 0 });
        return { ...got, fence: 0 };
      },
      extend: async (id) => (await functions.semRefresh({ ...keys, id, lease })).outcome === 'extended',
      release: async (id) => (await functions.semRelease({ ...keys, ...waiterKeys, wake, id })) === 'released',
      waiter: (id) => this.waiters.join(wake, id),
    });
  }
}
