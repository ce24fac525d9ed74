/** Bounds the wait for the server where the caller can do without it: in middleware and caches. */
import { UnknownOutcomeError } from './functions.js';
import type { Log } from './log.js';

const DEFAULT_TIMEOUT = 500;
/** After so many timeouts without a reply in between, one request is sent per interval. Abandoned ones would pile up. */
const MAX_TIMEOUTS = 3;
const PROBE_INTERVAL = 1000;

class NoReplyError extends Error {
  override name = 'TimeoutError';
  override message = 'the server did not reply in time';
}

const unavailable = /^(LOADING|READONLY|CLUSTERDOWN|TRYAGAIN|MASTERDOWN|NOREPLICAS|BUSY|OOM|MISCONF|MOVED|ERR max number of) /;

/**
 * Whether the error of a call means that the server is unreachable or temporarily cannot serve. Wrong arguments, passwords and
 * permissions are no outage. The drivers have no common class for connection errors.
 */
export function isOutage(error: unknown): boolean {
  if (error instanceof UnknownOutcomeError) return true;
  if (!(error instanceof Error) || error instanceof TypeError || error instanceof RangeError) return false;
  for (let e: object | null = error; e; e = Object.getPrototypeOf(e) as object | null) {
    if (/^(ReplyError|ErrorReply)$/.test(e.constructor.name)) return unavailable.test(error.message);
  }
  return true;
}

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

  /** Makes a request. Its errors are thrown, and logged if they are an outage. */
  async run<T>(request: () => Promise<T>): Promise<T> {
    try {
      return await this.send(request);
    } catch (error) {
      if (isOutage(error)) this.log.failure(this.message, error);
      throw error;
    }
  }

  private async send<T>(request: () => Promise<T>): Promise<T> {
    const started = performance.now();
    if (this.timeouts >= MAX_TIMEOUTS) {
      if (started < this.probeAt) throw new NoReplyError();
      this.probeAt = started + PROBE_INTERVAL;
    }
    let timer: NodeJS.Timeout | undefined;
    const late = new Promise<never>((_, reject) => {
      // After a stall of the event loop, setImmediate lets a reply that has arrived be read first.
      timer = setTimeout(() => setImmediate(() => reject(new NoReplyError())), Math.min(this.timeout, 2 ** 31 - 1));
    });
    try {
      const reply = await Promise.race([request(), late]);
      this.timeouts = 0;
      this.replied = performance.now();
      return reply;
    } catch (error) {
      if (!isOutage(error)) this.timeouts = 0;
      // If another request got a reply meanwhile, other shards still work.
      if (error instanceof NoReplyError && this.replied < started && ++this.timeouts === MAX_TIMEOUTS) {
        this.probeAt = performance.now() + PROBE_INTERVAL;
      }
      throw error;
    } finally {
      clearTimeout(timer);
    }
  }
}
