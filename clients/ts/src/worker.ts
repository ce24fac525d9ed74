/** Runs the jobs of a queue. The Go and Python workers follow the same rules. */
import { inspect, types } from 'node:util';
import { LostError, UnknownOutcomeError } from './errors.js';
import { isOutage } from './guard.js';
import type { Job, QueueState } from './job.js';
import { Lock, pause, within } from './lock.js';
import type { Log } from './log.js';
import { ERROR_PAUSE, REQUEST_TIMEOUT, silent } from './wake.js';

/** The most that queue_lease takes. */
const MAX_BATCH = 100;
/** The shortest wait in ms. It keeps a lagging replica's counts from causing a busy loop. */
const MIN_IDLE = 5;
/** The longest time of a timer, in ms. */
const LONGEST_WAIT = 2 ** 31 - 1;
const CANNOT_LEASE = 'a worker cannot lease jobs';
/** How long `stop` waits for the server after its deadline, in ms. */
const HAND_BACK_WAIT = 1000;

type Outcome = 'succeeded' | 'failed' | 'interrupted';

/** What a worker needs of its queue. */
interface JobSource {
  readonly name: string;
  claim(n: number, lease: number): Promise<Job[]>;
  reclaim(n: number, lease: number, callId: string): Promise<Job[]>;
  inspect(): Promise<QueueState>;
  extend(job: Job, lease: number): Promise<void>;
  ack(job: Job): Promise<void>;
  nack(job: Job, delay: number): Promise<boolean>;
  handBack(job: Job, delay: number): Promise<void>;
}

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
  private readonly unreported = new Map<Promise<void>, () => void>(); // the report of each job, and what interrupts it
  private readonly done: Promise<void>;
  private woken = new AbortController(); // a job has ended, or there may be a new one
  private abandoned = false; // the deadline of stop has passed

  /** @internal */
  constructor(
    private readonly queue: JobSource,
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
   * Stops leasing and waits for the running jobs. After `timeout` ms it aborts their signals, takes up to a second to hand the jobs
   * back, and returns false. Those jobs are delivered again, even after their last try.
   */
  async stop({ timeout }: { timeout?: number } = {}): Promise<boolean> {
    this.stopping.abort();
    this.woken.abort();
    try {
      await (timeout === undefined ? this.done : within(this.done, timeout, silent));
      return true;
    } catch {
      const finished = this.running.size === 0;
      this.abandoned = true;
      for (const interrupt of this.unreported.values()) interrupt();
      for (const lease of this.leases) void lease.release().catch(() => {});
      await within(Promise.all(this.unreported.keys()), HAND_BACK_WAIT, silent).catch(() => {}); // the program may exit next
      return finished;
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
    if (performance.now() - started > this.options.lease / 2) await this.confirm(jobs);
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

  /**
   * Leases up to n jobs. The jobs in an unread reply would each lose a try. So after an unknown outcome the request is repeated with its
   * call id, until the server answers or the worker stops.
   */
  private async claim(n: number): Promise<Job[]> {
    const { lease } = this.options;
    for (let callId: string | undefined; ; ) {
      try {
        return await this.jobsOf(callId === undefined ? this.queue.claim(n, lease) : this.queue.reclaim(n, lease, callId));
      } catch (error) {
        if (error instanceof UnknownOutcomeError) callId ??= error.callId;
        if (callId === undefined || !(await this.outlasts(error))) throw error;
      }
    }
  }

  /**
   * Renews leases that arrived late. It waits out an outage, because the worker's next request for jobs would end these leases before
   * their handlers have run. A lease that is lost is left for `hold` to report.
   */
  private async confirm(jobs: Job[]): Promise<void> {
    const { signal } = this.stopping;
    for (const job of jobs) {
      for (let again = !signal.aborted; again; ) {
        again = await within(this.queue.extend(job, this.options.lease), LONGEST_WAIT, silent, signal)
          .then(() => false, (error) => !(error instanceof LostError) && this.outlasts(error));
      }
    }
  }

  /** Whether a request that failed with the error should be repeated. If so, it has paused. */
  private async outlasts(error: unknown): Promise<boolean> {
    if (!isOutage(error) || this.stopping.signal.aborted) return false;
    this.log.failure(CANNOT_LEASE, error);
    return pause(ERROR_PAUSE, this.stopping.signal).then(() => true, () => false);
  }

  /** Waits for one request however long it takes, because drivers send it after an outage. */
  private async jobsOf(request: Promise<Job[]>): Promise<Job[]> {
    const late = silent();
    for (;;) {
      try {
        return await within(request, REQUEST_TIMEOUT, () => late);
      } catch (error) {
        if (error !== late) throw error;
        if (this.stopping.signal.aborted) {
          request.then((jobs) => Promise.all(jobs.map((job) => this.report(job, 'interrupted')))).catch(() => {});
          throw error;
        }
        this.log.failure(CANNOT_LEASE, error);
      }
    }
  }

  /** Runs a job whose lease was requested at `started`, and reports the result. */
  private async process(received: Job, started: number): Promise<void> {
    const job = { ...received }; // the handler may change its own
    const attempt = this.attempt(job, started, (signal) => this.handler(received, signal));
    let interrupt = () => {};
    const interrupted = new Promise<Outcome>((resolve) => (interrupt = () => resolve('interrupted')));
    const reported = Promise.race([attempt, interrupted])
      .then((outcome) => this.report(job, outcome))
      .catch((error) => this.warn('the result of a job was not recorded, so it may run again', job, error));
    this.unreported.set(reported, interrupt);
    await reported;
    this.unreported.delete(reported);
    await attempt;
  }

  private async attempt(job: Job, started: number, handle: (signal: AbortSignal) => unknown): Promise<Outcome> {
    let lease: Lock;
    try {
      lease = await this.hold(job, started);
    } catch (error) {
      this.warn('a job lost its lease before it started', job, error);
      return 'interrupted';
    }
    this.leases.add(lease);
    try {
      if (this.abandoned) return 'interrupted';
      const result = await handle(lease.signal);
      if (types.isGeneratorObject(result)) throw new TypeError('the handler returned a generator, whose code has not run');
      return 'succeeded';
    } catch (error) {
      if (!this.abandoned) this.warn('a job failed', job, error);
      return 'failed';
    } finally {
      this.leases.delete(lease);
      await lease.release().catch(() => {}); // the server decides whether the result still counts
    }
  }

  /** A handler can throw any value, also one that cannot be converted to a string. */
  private warn(what: string, job: Job, error: unknown): void {
    const reason = (error instanceof Error && error.stack) || inspect(error);
    this.log.warn(`${what}: queue ${this.queue.name}, job ${job.id}, try ${job.try}: ${reason}`);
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

  /** Sends the outcome of a job, and repeats that after an error while the lease may last. */
  private async report(job: Job, outcome: Outcome): Promise<void> {
    const { lease, backoff, maxBackoff } = this.options;
    const delay = Math.ceil(Math.min(backoff * 2 ** (outcome === 'failed' ? job.try - 1 : 0), maxBackoff) * (1 - Math.random() / 2));
    const send = {
      succeeded: () => this.queue.ack(job),
      failed: () => this.queue.nack(job, delay),
      interrupted: () => this.queue.handBack(job, delay),
    }[outcome];
    for (const end = performance.now() + lease; ; await pause(ERROR_PAUSE)) {
      try {
        await within<unknown>(send(), Math.max(lease, REQUEST_TIMEOUT), silent);
        return;
      } catch (error) {
        if (error instanceof LostError || this.abandoned || performance.now() >= end) throw error;
      }
    }
  }
}
