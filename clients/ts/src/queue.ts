import { DeadError, LostError } from './errors.js';
import type { Util } from './functions.js';
import { tagged } from './keys.js';
import type { Log } from './log.js';
import type { RedisClient } from './redis.js';
import { listen } from './wake.js';
import { Worker, type Handler, type WorkerOptions } from './worker.js';

export interface Job {
  id: string;
  payload: string;
  /** Which try this is, from 1. */
  try: number;
  /** Identifies this try among all tries of the queue. */
  lease: number;
}

export interface JobOptions {
  /** The time until the job is due, in ms: 0. */
  delay?: number;
  /** 0 (first, the default) to 255. */
  priority?: number;
  /** 5 by default. */
  maxTries?: number;
  /** Drops a dead job with the same id, which otherwise blocks the new one. */
  replaceDead?: boolean;
}

/** A job that has no tries left. A queue keeps the last 1,000. */
export interface DeadJob {
  id: string;
  payload: string;
  tries: number;
  died: Date;
}

export interface QueueState {
  waiting: number;
  delayed: number;
  leased: number;
  dead: number;
  /** The ms until a job is due or a lease expires, or -1 if there is no such job. */
  next: number;
}

type Keys = Record<'ready' | 'delayed' | 'leased' | 'body' | 'dead', string>;

/**
 * A queue of jobs, the same as `client.Queue` in Go. Each job is delivered at least once. `work` runs the jobs; `claim`, `extend`,
 * `ack` and `nack` are for a loop of your own.
 */
export class Queue {
  private readonly keys: Keys;
  private readonly wake: string;

  /** @internal */
  constructor(
    private readonly functions: Util,
    readonly name: string,
    private readonly client: RedisClient,
    private readonly prefix: string,
    private readonly log: Log,
  ) {
    const q = tagged('q', name);
    this.keys = { ready: `${q}:ready`, delayed: `${q}:delayed`, leased: `${q}:leased`, body: `${q}:body`, dead: `${q}:dead` };
    this.wake = `${q}:wake`;
  }

  /** Adds a job. Returns false if a job with that id waits or runs, and throws DeadError if a dead job has it. */
  async add(id: string, payload: string, options: JobOptions = {}): Promise<boolean> {
    const { delay = 0, priority = 0, maxTries = 5, replaceDead = false } = options;
    const job = { id, payload, delay, prio: priority, maxTries, replaceDead };
    const outcome = await this.waking((keys) => this.functions.queueAdd({ ...keys, ...job }));
    if (outcome === 'dead') throw new DeadError(`add job ${id}: a dead job has this id`);
    return outcome === 'added';
  }

  /** Starts a worker, which calls the handler for each job. It opens one connection of its own. */
  work(handler: Handler, options?: WorkerOptions): Worker {
    return new Worker(this, handler, options ?? {}, this.log, (woken, stop) =>
      listen(this.client, this.prefix + this.wake, woken, this.log, stop),
    );
  }

  /** Counts the jobs by state. */
  inspect(): Promise<QueueState> {
    return this.functions.queueInspect(this.keys);
  }

  /** Lists up to n dead jobs (1 to 100), oldest first, after skipping `offset` of them. */
  async dead(offset = 0, n = 100): Promise<DeadJob[]> {
    const { jobs } = await this.functions.queueDead({ ...this.keys, offset, n });
    return jobs.map((job) => ({ ...job, died: new Date(job.died) }));
  }

  /** Requeues one dead job with so many more tries. Returns false if no dead job has that id. */
  retry(id: string, tries = 5): Promise<boolean> {
    return this.waking((keys) => this.functions.queueRetry({ ...keys, id, tries }));
  }

  /** Requeues up to n dead jobs (1 to 100), oldest first, and returns how many. */
  redrive(n = 100, tries = 5): Promise<number> {
    return this.waking((keys) => this.functions.queueRedrive({ ...keys, n, tries }));
  }

  /** Leases up to n jobs (1 to 100) for so many ms. */
  async claim(n: number, lease: number): Promise<Job[]> {
    return (await this.functions.queueLease({ ...this.keys, n, lease })).jobs;
  }

  /** Renews a job's lease. Like `ack` and `nack`, it throws LostError if the job has been redelivered. */
  async extend(job: Job, lease: number): Promise<void> {
    const { extended } = await this.functions.queueExtend({ ...this.keys, id: job.id, try: job.lease, lease });
    if (!extended) throw lost(job);
  }

  /** Completes a job. */
  async ack(job: Job): Promise<void> {
    if (!(await this.functions.queueAck({ ...this.keys, id: job.id, try: job.lease }))) throw lost(job);
  }

  /** Fails a job, which is retried after `delay` ms. Returns true if it has no tries left and is dead. */
  async nack(job: Job, delay = 0): Promise<boolean> {
    const { taken, dead } = await this.waking((keys) => this.functions.queueNack({ ...keys, id: job.id, try: job.lease, delay }));
    if (!taken) throw lost(job);
    return dead;
  }

  /** Makes a call with the wake key. If an older library or an ACL rule refuses that key, nothing has run: it is left out. */
  private async waking<T>(call: (keys: Keys & { wake?: string }) => Promise<T>): Promise<T> {
    try {
      return await call({ ...this.keys, wake: this.wake });
    } catch (error) {
      if (error instanceof Error && /^(BADARG|NOPERM)/.test(error.message)) return call(this.keys);
      throw error;
    }
  }
}

function lost(job: Job): LostError {
  return new LostError(`the lease of job ${job.id} was lost`);
}
