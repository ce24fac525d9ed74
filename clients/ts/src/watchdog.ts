/**
 * Tells an outage from a backlog, for all guarded requests of an `Evald`. The Go and Python clients follow the same rules.
 *
 * A rate limit check is in an outage after its timeout has passed without a sign of life. That is a reply to an earlier request,
 * which shows that the queue ahead of it moves, or a reply for the same id. Other replies do not count: they may come from another
 * shard. Time in which the event loop was stalled does not count either.
 */

const TICK_INTERVAL = 10;
/** A longer gap between two ticks, in ms, is a stall of the event loop. */
const MAX_TICK = 25;
/** A check waits this many timeouts for a server that answers others. */
const MAX_BACKLOG = 10;
/** For so many ms a full queue is blamed on an unanswered request, which may still be in it. */
const OUTAGE_MEMORY = 10_000;
/** For so many ms silence is blamed on maxclients. Drivers wait for seconds before they connect again. */
const FULL_MEMORY = 10_000;

/** What a rate limit check has that other requests do not. Those have a fixed deadline. */
export interface Check {
  id: string;
  /** Makes a request for the id that changes nothing. */
  probe(): Promise<unknown>;
}

type Verdict = 'silent' | 'overloaded';

/** One guarded request. Its times are those of `Watchdog.now`. */
export interface Waiter {
  readonly timeout: number;
  readonly check: Check | undefined;
  readonly expire: (verdict: Verdict) => void;
  readonly serial: number;
  readonly started: number;
  heard: number;
  sendsFrom: number;
  probed: number;
  /** When it failed in a way that a backlog can cause too; else Infinity. */
  lostAt: number;
}

/** Its timer runs only while requests wait. */
export class Watchdog {
  private readonly waiters = new Set<Waiter>(); // oldest first
  private readonly parked = new Map<Waiter, () => unknown>(); // waiting for room in the driver's queue
  private serial = 0;
  private ticking = false;
  private ticked = 0;
  private elapsed = 0; // until ticked, without stalls
  // The replies since the last tick.
  private readonly answeredIds = new Set<string>();
  private oldestAnswered = Infinity;
  // The last reply, and the last outage that a sent request met.
  private replied = -Infinity;
  private unanswered = -Infinity;
  private backlogUntil = -Infinity; // see shed and serverFull

  add(timeout: number, check: Check | undefined, expire: (verdict: Verdict) => void): Waiter {
    if (!this.ticking) {
      this.ticking = true;
      this.ticked = performance.now();
      this.schedule();
    }
    const now = this.now();
    const times = { started: now, heard: now, sendsFrom: now, probed: -Infinity, lostAt: Infinity };
    const waiter = { timeout, check, expire, serial: ++this.serial, ...times };
    this.waiters.add(waiter);
    return waiter;
  }

  remove(waiter: Waiter): void {
    this.waiters.delete(waiter);
    this.parked.delete(waiter);
  }

  /** Records a reply to a request or its probe. The queue then has room. */
  answered(waiter: Waiter): void {
    this.replied = performance.now();
    if (!this.ticking) return;
    this.oldestAnswered = Math.min(this.oldestAnswered, waiter.serial);
    if (waiter.check) this.answeredIds.add(waiter.check.id);
    this.unpark();
  }

  /** Records that a request met an outage at once. The queue then has room. */
  refused(): void {
    this.unanswered = performance.now();
    this.unpark();
  }

  /** Records a reply after which a call starts again, such as "Function not found". It counts for all requests. */
  progress(): void {
    this.oldestAnswered = 0;
  }

  /** Records that the server is at maxclients. It is alive, so for a while its silence shows no outage. */
  serverFull(): void {
    this.backlogUntil = Math.max(this.backlogUntil, performance.now() + FULL_MEMORY);
  }

  isBacklogged(): boolean {
    return performance.now() < this.backlogUntil;
  }

  /** Calls `retry` when the request should try the queue again. */
  park(waiter: Waiter, retry: () => unknown): void {
    if (this.waiters.has(waiter)) this.parked.set(waiter, retry);
  }

  /**
   * Records that a request will get no reply. The next reply for its id shows that there is no outage. So does a timeout of the
   * driver if replies were arriving for most of that time. The server may stall briefly just as it expires.
   */
  lose(waiter: Waiter, timedOut: boolean): void {
    waiter.lostAt = this.now();
    const answering = waiter.heard - waiter.started;
    if (timedOut && answering > 0 && waiter.lostAt - waiter.heard <= Math.max(2 * MAX_TICK, answering)) {
      this.remove(waiter);
      waiter.expire(this.shed(waiter));
    }
  }

  /**
   * Gives up on a request although the server answers. The server still works through such requests, and their replies may go
   * unseen, so for a while its silence shows no outage.
   */
  private shed(waiter: Waiter): Verdict {
    this.backlogUntil = Math.max(this.backlogUntil, performance.now() + MAX_BACKLOG * waiter.timeout);
    return 'overloaded';
  }

  private now(): number {
    return this.elapsed + Math.min(performance.now() - this.ticked, MAX_TICK);
  }

  /** After a stall of the event loop, setImmediate lets the replies that have arrived be read first. */
  private schedule(): void {
    setTimeout(() => setImmediate(() => this.tick()), TICK_INTERVAL);
  }

  private unpark(): void {
    for (const [waiter, retry] of this.parked) {
      this.parked.delete(waiter);
      waiter.sendsFrom = this.now();
      retry();
      return;
    }
  }

  private tick(): void {
    const previous = this.elapsed;
    const now = (this.elapsed = this.now());
    this.ticked = performance.now();
    let suspect: Waiter | undefined; // at most one probe starts per tick
    const seen = new Set<string>();
    for (const waiter of this.waiters) {
      const { check, timeout } = waiter;
      if (check && (this.answeredIds.has(check.id) || this.oldestAnswered < waiter.serial)) waiter.heard = now;
      const verdict = this.verdict(waiter, previous);
      if (verdict) {
        this.remove(waiter);
        waiter.expire(verdict);
      } else if (check && !suspect && !this.parked.has(waiter) && !seen.has(check.id)) {
        if (waiter.lostAt === Infinity && now - waiter.heard < timeout / 2) continue;
        seen.add(check.id);
        if (now - waiter.probed >= timeout / 4) suspect = waiter;
      }
    }
    this.answeredIds.clear();
    this.oldestAnswered = Infinity;
    this.ticking = this.waiters.size > 0;
    if (this.ticking) this.schedule();
    if (suspect) {
      suspect.probed = now;
      void suspect.check?.probe();
    }
    this.unpark(); // other users of the connection make room too
  }

  /** Returns why a request must stop waiting, if it must. `previous` is the time of the tick before this one. */
  private verdict(waiter: Waiter, previous: number): Verdict | undefined {
    const { check, timeout } = waiter;
    const silence = this.elapsed - waiter.heard;
    if (check && waiter.lostAt < previous && this.answeredIds.has(check.id)) return 'overloaded';
    if (silence < timeout) return this.elapsed - waiter.started >= MAX_BACKLOG * timeout ? this.shed(waiter) : undefined;
    if (check && this.ticked < this.backlogUntil) return 'overloaded';
    if (!this.parked.has(waiter) && this.elapsed - waiter.sendsFrom >= timeout / 2) {
      this.unanswered = this.ticked;
      return 'silent';
    }
    // It was not sent, so only other requests can show an outage.
    if (!check || this.unanswered > this.replied || this.ticked - this.unanswered < OUTAGE_MEMORY) return 'silent';
    return silence >= 2 * timeout ? 'overloaded' : undefined;
  }
}
