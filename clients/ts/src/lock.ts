import { randomBytes } from 'node:crypto';
import { LostError, TakenError, UnknownOutcomeError } from './errors.js';
import type { Lock as Functions } from './functions.js';
import { isOutage, isQueueFull } from './guard.js';
import { tagged } from './keys.js';

/** The part of the TTL that a holder relies on. The margin lets it stop first: evald's clock can run a tenth fast. */
const VALIDITY = 0.9;
/** How long, in ms, a request may take when the caller has no time left. */
const GRACE = 1000;
export const RELEASE_TIMEOUT = 5000;
/** The ms between two attempts of a release. */
const RELEASE_PAUSE = 100;
/** The errors of a driver that will not connect again. */
const CLOSED = /Connection is closed|client is closed/;
/** A longer timer would fire at once. */
const MAX_TIMER = 2 ** 31 - 1;

export interface MutexOptions {
  /** How long the lock stays after its holder has died, in ms: 10,000. */
  ttl?: number;
  /** False for names without bound, such as one per order: the counter of a fence never expires. Locks then have fence 0. */
  fence?: boolean;
}

export interface WaitOptions {
  /** Ends the wait. */
  signal?: AbortSignal;
  /** How long to wait, in ms; for ever unless it is given. */
  timeout?: number;
}

/** The calls of one kind of lock: a mutex, a semaphore's permits or a leadership. */
export interface LockCalls {
  /** `retry` is the ms until a refused attempt can succeed, or -1 if that is unknown. With `waits` the caller will try again. */
  acquire(token: string, waits: boolean): Promise<{ held: boolean; fence: number; retry: number }>;
  extend(token: string, fence: number): Promise<boolean>;
  release(token: string): Promise<boolean>;
  /** For a kind whose waiters have a place in a queue, which `release` gives up. */
  waiter?(token: string): Waiter;
}

/** Pauses between attempts, until the time is over or its turn has come. */
export interface Waiter {
  pause(ms: number, signal?: AbortSignal): Promise<void>;
  close(): void;
}

/** A token that all locks of one owner share, such as a candidate's id. A release frees whichever is held. */
export class Owner {
  /** The number of attempts in progress. */
  attempts = 0;
  /** The last lock. */
  lock: Lock | undefined;
  /** The release after an aborted attempt. The next attempt waits for it. */
  releasing: Promise<void> | undefined;

  constructor(readonly token: string) {}
}

/** Acquires locks of any kind. Without an `owner`, each acquisition draws its own token. */
export class Locker {
  constructor(
    private readonly name: string,
    private readonly ttl: number,
    private readonly calls: LockCalls,
    private readonly owner?: Owner,
  ) {}

  async tryAcquire(): Promise<Lock | null> {
    const got = await this.attempt(this.owner?.token ?? randomToken(), false);
    return got instanceof Lock ? got : null;
  }

  async acquire({ signal, timeout = Infinity }: WaitOptions = {}): Promise<Lock> {
    const token = this.owner?.token ?? randomToken();
    const end = performance.now() + timeout;
    const waiter = this.calls.waiter?.(token);
    let queued = false; // an attempt that fails gives up the place by itself
    try {
      for (;;) {
        signal?.throwIfAborted();
        queued = false;
        const got = await this.attempt(token, true, Math.max(end - performance.now(), GRACE), signal);
        if (got instanceof Lock) return got;
        queued = waiter !== undefined;
        const left = end - performance.now();
        if (left <= 0) throw new TakenError(`${this.name} is held by another owner`);
        const ms = Math.min(50 + Math.random() * 200, left, got < 0 ? Infinity : got);
        await (waiter ? waiter.pause(ms, signal) : pause(ms, signal));
      }
    } finally {
      waiter?.close();
      // If this fails, the place ends with its heartbeat.
      if (queued) await within(this.calls.release(token), GRACE, () => new Error('no reply')).catch(() => {});
    }
  }

  async run<T>(work: (lock: Lock) => Promise<T> | T, options?: WaitOptions): Promise<T> {
    const lock = await this.acquire(options);
    let result: T;
    try {
      result = await work(lock);
    } catch (error) {
      await lock.release().catch(() => {}); // the work's own error says more
      throw error;
    }
    await lock.release();
    return result;
  }

  /** One try: the lock, or the ms until the present one frees itself (-1: it does not). */
  private async attempt(token: string, waits: boolean, timeout = Infinity, signal?: AbortSignal): Promise<Lock | number> {
    const owner = this.owner ?? new Owner(token);
    if (owner.releasing) await within(owner.releasing, MAX_TIMER, () => new LostError('the last release has not ended'), signal);
    const started = performance.now();
    const release = async () => ((await this.calls.release(token)) ? 'released' : 'absent');
    const request = this.calls.acquire(token, waits);
    owner.attempts++;
    try {
      const valid = this.ttl * VALIDITY;
      const limit = Math.max(valid, GRACE);
      const silent = () => new (timeout < limit ? TakenError : LostError)(`${this.name}: the server did not reply in time`);
      const got = await within(request, Math.min(timeout, limit), silent, signal);
      if (!got.held) return got.retry;
      if (performance.now() - started >= valid) throw new LostError('the lock expired');
      return (owner.lock = new Lock(got.fence, this.ttl, started, () => this.calls.extend(token, got.fence), release));
    } catch (error) {
      if (isQueueFull(error)) throw error; // it was not sent
      // The server may have taken it. If the release fails too, the TTL frees it. After an error, a shared token is likely to try
      // again, and a delayed release could then free the new lock.
      if (!this.owner) {
        // In a pool, or after a reconnection, the abandoned request can run after the first release.
        void giveBack(release).then(() => request).then((got) => (got.held ? giveBack(release) : undefined), () => {});
      } else if (signal?.aborted && owner.attempts === 1 && (owner.lock?.signal.aborted ?? true)) {
        owner.releasing = within(request, GRACE, () => new Error('no reply')).catch(() => {}).then(() => giveBack(release));
      }
      throw error;
    } finally {
      owner.attempts--;
    }
  }
}

/** Frees a lock whose acquisition has failed. It waits for room in the driver's queue, but not for the end of an outage. */
async function giveBack(free: () => Promise<unknown>): Promise<void> {
  await untilAnswered(free, RELEASE_TIMEOUT, isQueueFull).catch(() => {});
}

/** Repeats a request after a `transient` error, until the time is over. `mayHaveRun` says that a reply was lost. */
export async function untilAnswered<T>(
  request: () => Promise<T>,
  timeout: number,
  transient: (error: unknown) => boolean = isOutage,
): Promise<{ reply: T; mayHaveRun: boolean }> {
  const silent = () => new DOMException('the server did not reply in time', 'TimeoutError');
  const end = performance.now() + timeout;
  for (let mayHaveRun = false; ; await pause(RELEASE_PAUSE)) {
    try {
      return { reply: await within(request(), Math.max(1, end - performance.now()), silent), mayHaveRun };
    } catch (error) {
      const unknown = error instanceof UnknownOutcomeError;
      const closed = !unknown && CLOSED.test(String(error));
      if (!transient(error) || closed || end - performance.now() < 2 * RELEASE_PAUSE) throw error;
      mayHaveRun ||= unknown;
    }
  }
}

export function randomToken(): string {
  return randomBytes(16).toString('hex');
}

/** A lock of one owner at a time. It is the same lock as `client.Mutex` in Go and `Mutex` in Python. */
export class Mutex {
  private readonly locker: Locker;

  constructor(
    functions: Functions,
    readonly name: string,
    { ttl = 10_000, fence = true }: MutexOptions = {},
  ) {
    const lock = tagged('lock', name);
    this.locker = new Locker(name, ttl, {
      async acquire(token) {
        const got = await functions.lockAcquire({ lock, ...(fence && { fence: `${lock}:fence` }), token, ttl });
        return { held: got.held, fence: got.fence, retry: got.ttl };
      },
      extend: async (token) => (await functions.lockExtend({ lock, token, ttl })).outcome === 'extended',
      release: async (token) => (await functions.lockRelease({ lock, channel: `${lock}:free`, token })) === 'released',
    });
  }

  /** Takes the lock, or returns null if another holds it. */
  tryAcquire(): Promise<Lock | null> {
    return this.locker.tryAcquire();
  }

  /** Waits for the lock. Throws TakenError when the time is over, and the signal's reason when it ends. */
  acquire(options: WaitOptions = {}): Promise<Lock> {
    return this.locker.acquire(options);
  }

  /**
   * Runs work under the lock and releases it. Give the signal to what the work calls: it ends when the lock is lost.
   * Throws LostError if that happened.
   */
  run<T>(work: (lock: Lock) => Promise<T> | T, options?: WaitOptions): Promise<T> {
    return this.locker.run(work, options);
  }
}

/** A lock that is held. It renews itself until it is released or lost. */
export class Lock {
  private readonly ended = new AbortController();
  private timer: NodeJS.Timeout | undefined;
  private until = 0;

  /** @internal */
  constructor(
    /**
     * A number higher than that of every earlier holder. Send it along with every write to what the lock protects, and
     * refuse lower ones there: a lock alone cannot stop a holder that slept through its time.
     */
    readonly fence: number,
    private readonly ttl: number,
    started: number,
    private readonly extend: () => Promise<boolean>,
    private readonly free: () => Promise<'released' | 'taken' | 'absent'>,
  ) {
    this.keep(started + ttl * VALIDITY, started + ttl / 3 - performance.now());
  }

  /** Ends when the lock is released, or lost: then its reason is a LostError. */
  get signal(): AbortSignal {
    if (performance.now() >= this.until) this.end(new LostError('the lock expired')); // busy work holds timers up
    return this.ended.signal;
  }

  /** Gives the lock back, and during an outage retries for 5 s. Throws LostError if it was not held any more. */
  async release(): Promise<void> {
    const reason: unknown = this.signal.reason;
    if (reason instanceof LostError) {
      await within(this.free(), GRACE, () => reason).catch(() => {}); // the server may keep it a little longer
      throw reason;
    }
    this.end(new DOMException('the lock was released', 'AbortError'));
    const { reply, mayHaveRun } = await untilAnswered(this.free, RELEASE_TIMEOUT);
    if (reply !== 'released' && !mayHaveRun) throw new LostError('the lock was lost before it was released');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.release();
  }

  /** Renews the lock after a pause. Its time counts from before each request, so it ends here no later than there. */
  private keep(until: number, wait: number): void {
    this.until = until;
    const left = until - performance.now();
    this.timer = setTimeout(() => void this.renew(until), Math.max(0, Math.min(wait, left, MAX_TIMER)));
    this.timer.unref();
  }

  private async renew(until: number): Promise<void> {
    const asked = performance.now();
    if (asked >= until) return this.end(new LostError('the lock expired'));
    // A server that does not answer must not keep the signal from ending in time.
    const late = setTimeout(() => this.end(new LostError('the lock expired')), Math.min(until - asked, MAX_TIMER));
    late.unref();
    try {
      const held = await this.extend();
      if (!held) this.end(new LostError('the lock was lost'));
      if (!this.signal.aborted) this.keep(asked + this.ttl * VALIDITY, asked + this.ttl / 3 - performance.now());
    } catch {
      if (!this.ended.signal.aborted) this.keep(until, this.ttl / 20);
    } finally {
      clearTimeout(late);
    }
  }

  private end(reason: Error): void {
    clearTimeout(this.timer);
    if (!this.ended.signal.aborted) this.ended.abort(reason);
  }
}

/** Waits for a request, but no longer than ms or the signal allows. By default, clients wait for ever. */
export function within<T>(request: Promise<T>, ms: number, late: () => Error, signal?: AbortSignal): Promise<T> {
  let timer: NodeJS.Timeout;
  let stop: () => void;
  return new Promise<T>((resolve, reject) => {
    timer = setTimeout(() => reject(late()), Math.min(ms, MAX_TIMER));
    stop = () => reject(signal!.reason as Error);
    signal?.addEventListener('abort', stop);
    request.then(resolve, reject);
  }).finally(() => {
    clearTimeout(timer);
    signal?.removeEventListener('abort', stop);
  });
}

/** Waits, and throws the signal's reason if it ends first. */
export function pause(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const stop = () => {
      clearTimeout(timer);
      reject(signal!.reason as Error);
    };
    const timer = setTimeout(() => {
      signal?.removeEventListener('abort', stop);
      resolve();
    }, Math.max(1, ms));
    signal?.addEventListener('abort', stop, { once: true });
  });
}
