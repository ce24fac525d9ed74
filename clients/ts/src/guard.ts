/** Bounds the wait for the server where the caller can do without it: in middleware and caches. */
import { isReply, UnknownOutcomeError } from './functions.js';
import type { Log } from './log.js';
import type { Check } from './watchdog.js';

const DEFAULT_TIMEOUT = 500;
/** After so many timeouts without a reply in between, one request is sent per interval. Abandoned ones would pile up. */
const MAX_TIMEOUTS = 3;
const PROBE_INTERVAL = 1000;
/** If no request comes within so many ms of a probe being due, the breaker closes: its evidence is too old to let a burst pass. */
const PROBE_WINDOW = 100;

class NoReplyError extends Error {
  override name = 'TimeoutError';
  override message = 'the server did not reply in time';
}

/** A rate limit could not be checked in time, although nothing shows an outage. */
export class OverloadedError extends Error {
  override name = 'OverloadedError';
  override message = 'too many requests are waiting for the server';
}

/** The driver had no room for the request, and did not send it. */
const queueFull = /^(The queue is full|Timeout waiting for a client|Command timed out after \d+ms waiting to be sent|connect EMFILE)/;
// A burst can cause these two on a healthy server.
const timedOut = /timeout|timed out|ETIMEDOUT/i;
const dropped = /^outcome unknown/;
const maxClients = /ERR max number of clients/;
const is = (kind: RegExp, error: unknown) => error instanceof Error && kind.test(error.message);

export const isQueueFull = (error: unknown): boolean => is(queueFull, error);

const unavailable = /^(LOADING|READONLY|CLUSTERDOWN|TRYAGAIN|MASTERDOWN|NOREPLICAS|BUSY|OOM|MISCONF|NOCALLID|MOVED|ERR max number of) /;

/**
 * Whether the error of a call means that the server is unreachable or temporarily cannot serve. Wrong arguments, passwords and
 * permissions are no outage. The drivers have no common class for connection errors.
 */
export function isOutage(error: unknown): boolean {
  if (error instanceof UnknownOutcomeError) return true;
  if (!(error instanceof Error) || error instanceof TypeError || error instanceof RangeError) return false;
  if (error instanceof OverloadedError) return false;
  return !isReply(error) || unavailable.test(error.message);
}

/** Whether the server has refused a write for lack of memory or disk space. */
export const isFull = (error: unknown): boolean => is(/^(OOM|MISCONF|NOCALLID) /, error);

/** Whether the server is full, is not the key's primary or lacks replicas. */
export const refusesWrites = (error: unknown): boolean => isFull(error) || is(/^(READONLY|MOVED|NOREPLICAS) /, error);

/** Gives requests a deadline, acts as a circuit breaker, and logs outages. */
export class Guard {
  private timeouts = 0;
  private replied = -Infinity;
  private probeAt = 0;

  /** `message` says what failed and what happens instead. `timeout` is in ms. */
  constructor(
    private readonly log: Log,
    private readonly message: string,
    readonly timeout = DEFAULT_TIMEOUT,
  ) {
    if (!(timeout > 0)) throw new RangeError('timeout must be a positive number of milliseconds');
  }

  /**
   * Makes a request. Its errors are thrown, and logged if they are an outage. With `check` it is the request of a rate limit, which
   * must not take a backlog for an outage: it throws OverloadedError instead.
   */
  async run<T>(request: () => Promise<T>, check?: Check): Promise<T> {
    const started = performance.now();
    if (check && this.log.watchdog.isBacklogged()) this.timeouts = 0; // the server is alive, so the breaker closes
    try {
      if (!this.admit(started)) throw new NoReplyError();
      return await this.send(request, started, check);
    } catch (error) {
      if (error instanceof OverloadedError) this.log.failure(`${this.message}, so requests get 503`, error);
      else if (isOutage(error)) this.log.failure(this.message, error);
      throw error;
    }
  }

  private admit(now: number): boolean {
    if (this.timeouts < MAX_TIMEOUTS) return true;
    if (now < this.probeAt) return false;
    if (now - this.probeAt > PROBE_WINDOW) this.timeouts = MAX_TIMEOUTS - 1;
    this.probeAt = now + PROBE_INTERVAL;
    return true;
  }

  /** Asks the server. Recent evidence counts too, because a connection may have become free since the refusal. */
  private async isServerFull(): Promise<boolean> {
    if (await this.log.isServerFull()) this.log.watchdog.serverFull();
    return this.log.watchdog.isBacklogged();
  }

  private send<T>(request: () => Promise<T>, started: number, check?: Check): Promise<T> {
    const { watchdog } = this.log;
    return new Promise<T>((resolve, reject) => {
      let failure: unknown;
      const answered = () => {
        this.timeouts = 0;
        this.replied = performance.now();
        watchdog.answered(waiter);
      };
      const watched = check && {
        id: check.id,
        probe: () => Promise.all([check.probe().then(answered, (error) => isOutage(error) || answered()), this.isServerFull()]),
      };
      const waiter = watchdog.add(this.timeout, watched, (verdict) => {
        if (verdict === 'overloaded') return reject(new OverloadedError());
        // If another request got a reply meanwhile, other shards still work.
        if (this.replied < started && ++this.timeouts === MAX_TIMEOUTS) this.probeAt = performance.now() + PROBE_INTERVAL;
        reject(failure ?? new NoReplyError());
      });
      const attempt = async () => {
        try {
          resolve(await request());
          answered();
        } catch (error) {
          if (is(queueFull, error)) return watchdog.park(waiter, attempt);
          if (is(maxClients, error)) watchdog.serverFull();
          if (check && isOutage(error)) {
            failure = error;
            if (is(timedOut, error) || is(dropped, error)) return watchdog.lose(waiter, is(timedOut, error));
            if (is(maxClients, error) || (!isReply(error) && (await this.isServerFull()))) return watchdog.park(waiter, attempt);
          }
          if (isOutage(error)) watchdog.refused();
          else answered();
          reject(error);
        }
        watchdog.remove(waiter);
      };
      void attempt();
    });
  }
}
