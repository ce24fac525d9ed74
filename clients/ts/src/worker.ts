/** Runs the jobs of a queue. The Go and Python workers follow the same rules. */
import { LostError } from './errors.js';
import { Lock, pause, within } from './lock.js';
import type { Log } from './log.js';
import type { Job, Queue } from './queue.js';
import { ERROR_PAUSE, REQUEST_TIMEOUT, silent } from './wake.js';

/** The most that queue_lease takes. */
const MAX_BATCH = 100;
/** The shortest wait in ms. It keeps a lagging replica's counts from causing a busy loop. */
const MIN_IDLE = 5;
const CANNOT_LEASE = 'a worker cannot lease jobs';

/**
 * Returning completes the job. After an exception it is retried with backoff, until it has no tries left and is dead.
 * The signal aborts with a LostError if the lease is lost, and at the deadline of `stop`.
 */
export type Handler = (job: Job, signal: AbortSignal) => unknown;

export interface WorkerOptions {
  /** How many jobs run at once: 1. */
  concurrency?: number;
  /** How long a job stays with a worker that has died, in ms: 30,000. A live worker renews it. */
  lease?: number;
  /** The ms before the first retry: 1,000. The delay doubles with each try, and jitter shortens it by up to half. */
  backoff?: number;
  /** The longest delay before a retry, in ms: 600,000. */
  maxBackoff?: number;
  /** How often an idle worker looks for jobs whose producer did not wake it, in ms: 5,000. */
  checkInterval?: number;
}

/** Runs jobs until it is stopped. It logs errors of the server or the connection, and keeps trying. */
export class Worker {
  private readonly options: Required<WorkerOptions>;
  private readonly stopping = new AbortController();
  private readonly running = new Set<Promise<void>>();
  private readonly leases = new Set<Lock>();
  private readonly done: Promise<void>;
  private woken = new AbortController(); // a job has ended, or there may be a new one
  private abandoned = false; // the deadline of stop has passed

  /** @internal */
  constructor(
    private readonly queue: Queue,
    private readonly handler: Handler,
    { concurrency = 1, lease = 30_000, backoff = 1000, maxBackoff = 600_000, checkInterval = 5000 }: WorkerOptions,
    private readonly log: Log,
    listen: (woken: () => void, stop: AbortSignal) => Promise<void>,
  ) {
    if (typeof handler !== 'function') throw new TypeError('the handler must be a function');
    this.options = { concurrency, lease, backoff, maxBackoff, checkInterval };
    for (const [name, value] of Object.entries(this.options)) {
      if (!Number.isInteger(value) || value < 1 || value >= 2 ** 31) {
        throw new RangeError(`${name} must be a whole number from 1 to 2147483647`);
      }
    }
    void listen(() => this.woken.abort(), this.stopping.signal);
    this.done = this.run();
  }

  /**
   * Stops leasing and waits for the running jobs. After `timeout` ms it aborts their signals, stops renewing their leases and
   * returns false. Other workers then get those jobs again.
   */
  async stop({ timeout }: { timeout?: number } = {}): Promise<boolean> {
    this.stopping.abort();
    this.woken.abort();
    try {
      await (timeout === undefined ? this.done : within(this.done, timeout, silent));
      return true;
    } catch {
      this.abandoned = true;
      for (const lease of this.leases) void lease.release().catch(() => {});
      return this.running.size === 0;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }

  private async run(): Promise<void> {
    while (!this.stopping.signal.aborted) {
      this.woken = new AbortController();
      const idle = await this.fill().catch((error: unknown) => {
        if (!this.stopping.signal.aborted) this.log.failure(CANNOT_LEASE, error);
        return ERROR_PAUSE;
      });
      if (idle > 0) await pause(idle, this.woken.signal).catch(() => {});
    }
    await Promise.all(this.running);
  }

  /** Starts jobs in the free slots, and returns how many ms to wait before the next attempt. */
  private async fill(): Promise<number> {
    const { concurrency, checkInterval } = this.options;
    const n = Math.min(concurrency - this.running.size, MAX_BATCH);
    if (n === 0) return checkInterval;
    const started = performance.now();
    const jobs = await this.claim(n);
    for (const job of jobs) {
      const task: Promise<void> = this.process(job, started).finally(() => {
        this.running.delete(task);
        this.woken.abort();
      });
      this.running.add(task);
    }
    if (jobs.length === n || this.stopping.signal.aborted) return 0;
    const { next } = await within(this.queue.inspect(), REQUEST_TIMEOUT, silent, this.stopping.signal);
    return next < 0 ? checkInterval : Math.min(Math.max(next, MIN_IDLE), checkInterval);
  }

  /** Waits for one request however long it takes: drivers send it after an outage, and the jobs in an unread reply would lose a try. */
  private async claim(n: number): Promise<Job[]> {
    const request = this.queue.claim(n, this.options.lease);
    const late = silent();
    for (;;) {
      try {
        return await within(request, REQUEST_TIMEOUT, () => late);
      } catch (error) {
        if (error !== late || this.stopping.signal.aborted) throw error;
        this.log.failure(CANNOT_LEASE, error);
      }
    }
  }

  /** Runs a job whose lease was requested at `started`, and reports the result. */
  private async process(job: Job, started: number): Promise<void> {
    const where = `queue ${this.queue.name}, job ${job.id}, try ${job.try}`;
    const warn = (what: string, error: unknown) => this.log.warn(`${what}: ${where}: ${(error instanceof Error && error.stack) || error}`);
    let lease: Lock;
    try {
      lease = await this.hold(job, started);
    } catch (error) {
      return warn('a job lost its lease before it started', error);
    }
    this.leases.add(lease);
    let succeeded = false;
    try {
      if (!this.abandoned) {
        await this.handler({ ...job }, lease.signal);
        succeeded = true;
      }
    } catch (error) {
      warn('a job failed', error);
    }
    this.leases.delete(lease);
    await lease.release().catch(() => {}); // the server decides whether the result still counts
    await this.report(job, succeeded).catch((error) => warn('the result of a job was not recorded, so it may run again', error));
  }

  /** Starts to renew a job's lease. After a slow reply, it first confirms that the lease is still held. */
  private async hold(job: Job, started: number): Promise<Lock> {
    const { lease } = this.options;
    if (performance.now() - started > lease / 2) {
      started = performance.now();
      await within(this.queue.extend(job, lease), REQUEST_TIMEOUT, silent);
    }
    const extend = async () => {
      try {
        await this.queue.extend(job, lease);
        return true;
      } catch (error) {
        if (error instanceof LostError) return false;
        throw error;
      }
    };
    return new Lock(0, lease, started, extend, async () => 'released'); // report ends the lease
  }

  /** Acknowledges or fails a job, and repeats that after an error while the lease may last. */
  private async report(job: Job, succeeded: boolean): Promise<void> {
    const { lease, backoff, maxBackoff } = this.options;
    const delay = Math.ceil(Math.min(backoff * 2 ** (job.try - 1), maxBackoff) * (1 - Math.random() / 2));
    for (const end = performance.now() + lease; ; await pause(ERROR_PAUSE)) {
      try {
        await within<unknown>(succeeded ? this.queue.ack(job) : this.queue.nack(job, delay), Math.max(lease, REQUEST_TIMEOUT), silent);
        return;
      } catch (error) {
        if (error instanceof LostError || this.abandoned || performance.now() >= end) throw error;
      }
    }
  }
}
