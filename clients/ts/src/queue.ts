import { encode, hasEscapes } from './bytes.js';
import { DeadError, LostError } from './errors.js';
import { Util, withCallId, type Call } from './functions.js';
import type { DeadJob, Job, JobOptions, QueueState } from './job.js';
import { tagged } from './keys.js';
import type { Log } from './log.js';
import type { RedisClient } from './redis.js';
import { listen } from './wake.js';
import { Worker, type Handler, type WorkerOptions } from './worker.js';

/** The places of the id and the payload among the arguments of the queue functions. */
const ID = 0;
const PAYLOAD = 4;

type Keys = Record<'ready' | 'delayed' | 'leased' | 'body' | 'dead', string>;

/**
 * A queue of jobs, the same as `client.Queue` in Go. Each job is delivered at least once. `work` runs the jobs; `claim`, `extend`,
 * `ack` and `nack` are for a loop of your own.
 */
export class Queue {
  private readonly functions: Util;
  private readonly keys: Keys;
  private readonly wake: string;

  /** @internal */
  constructor(
    private readonly call: Call,
    readonly name: string,
    private readonly client: RedisClient,
    private readonly prefix: string,
    private readonly log: Log,
  ) {
    this.functions = new Util(call);
    const q = tagged('q', name);
    this.keys = { ready: `${q}:ready`, delayed: `${q}:delayed`, leased: `${q}:leased`, body: `${q}:body`, dead: `${q}:dead` };
    this.wake = `${q}:wake`;
  }

  /** Adds a job. Returns false if a job with that id waits or runs, and throws DeadError if a dead job has it. */
  add(id: string, payload: string, options?: JobOptions): Promise<boolean>;
  /** Adds a job whose payload may be any bytes. */
  add(id: string, payload: string | Uint8Array, options?: JobOptions): Promise<boolean>;
  async add(id: string, payload: string | Uint8Array, options: JobOptions = {}): Promise<boolean> {
    const { delay = 0, priority = 0, maxTries = 5, replaceDead = false } = options;
    const binary = payload instanceof Uint8Array;
    const functions = binary ? this.withBytes(PAYLOAD, payload) : this.functions;
    const job = { id, payload: binary ? '' : payload, delay, prio: priority, maxTries, replaceDead };
    const outcome = await this.waking((keys) => functions.queueAdd({ ...keys, ...job }));
    if (outcome === 'dead') throw new DeadError(`add job ${id}: a dead job has this id`);
    return outcome === 'added';
  }

  /** Starts a worker, which calls the handler for each job. It opens one connection of its own. */
  work(handler: Handler, options?: WorkerOptions): Worker {
    const failed = (error: unknown) => this.log.failure('a worker cannot wait for new jobs and checks at intervals', error);
    return new Worker(this, handler, options ?? {}, this.log, (woken, stop) =>
      listen(this.client, this.prefix, this.wake, woken, failed, stop),
    );
  }

  /** Counts the jobs by state. */
  inspect(): Promise<QueueState> {
    return this.functions.queueInspect(this.keys);
  }

  /** Lists up to n dead jobs (1 to 100), oldest first, after skipping `offset` of them. */
  async dead(offset = 0, n = 100): Promise<DeadJob[]> {
    const { jobs } = await this.functions.queueDead({ ...this.keys, offset, n });
    return jobs.map((job) => received({ ...job, died: new Date(job.died) }));
  }

  /** Requeues one dead job with so many more tries. Returns false if no dead job has that id. */
  retry(id: string, tries = 5): Promise<boolean> {
    const [functions, text] = this.forId(id);
    return this.waking((keys) => functions.queueRetry({ ...keys, id: text, tries }));
  }

  /** Requeues up to n dead jobs (1 to 100), oldest first, and returns how many. */
  redrive(n = 100, tries = 5): Promise<number> {
    return this.waking((keys) => this.functions.queueRedrive({ ...keys, n, tries }));
  }

  /**
   * Keeps only the newest n dead jobs, and returns how many it has deleted now. The server stores the cap. With -1 the queue keeps
   * all, as it does by default.
   */
  async capDead(n: number): Promise<number> {
    for (let deleted = 0; ; ) {
      const batch = await this.functions.queueCapDead({ ...this.keys, cap: n });
      deleted += batch;
      if (batch < 1000) return deleted;
    }
  }

  /** Leases up to n jobs (1 to 100) for so many ms. */
  async claim(n: number, lease: number): Promise<Job[]> {
    return (await this.functions.queueLease({ ...this.keys, n, lease })).jobs.map(received);
  }

  /** Repeats a `claim` whose outcome is unknown. @internal */
  async reclaim(n: number, lease: number, callId: string): Promise<Job[]> {
    return (await new Util(withCallId(this.call, callId)).queueLease({ ...this.keys, n, lease })).jobs.map(received);
  }

  /** Renews a job's lease. Like `ack` and `nack`, it throws LostError if the job has been redelivered. */
  async extend(job: Job, lease: number): Promise<void> {
    const [functions, id] = this.forId(job.id);
    const { extended } = await functions.queueExtend({ ...this.keys, id, try: job.lease, lease });
    if (!extended) throw lost(job);
  }

  /** Completes a job. */
  async ack(job: Job): Promise<void> {
    const [functions, id] = this.forId(job.id);
    if (!(await functions.queueAck({ ...this.keys, id, try: job.lease }))) throw lost(job);
  }

  /** Fails a job, which is retried after `delay` ms. Returns true if it has no tries left and is dead. */
  async nack(job: Job, delay = 0): Promise<boolean> {
    const [functions, id] = this.forId(job.id);
    const { taken, dead } = await this.waking((keys) => functions.queueNack({ ...keys, id, try: job.lease, delay }));
    if (!taken) throw lost(job);
    return dead;
  }

  /** Ends a try that was interrupted. The job gets another in its place. @internal */
  async handBack(job: Job, delay: number): Promise<void> {
    const [functions, id] = this.forId(job.id);
    const { taken } = await this.waking((keys) => functions.queueNack({ ...keys, id, try: job.lease, delay, interrupted: true }));
    if (!taken) throw lost(job);
  }

  /** Returns functions that send bytes in place of one argument. Typed calls take only text, but both drivers take Buffers. */
  private withBytes(place: number, bytes: Uint8Array): Util {
    const word = Buffer.from(bytes) as unknown as string;
    return new Util((name, keys, args, reads) => this.call(name, keys, args.map((arg, i) => (i === place ? word : arg)), reads));
  }

  /** Returns the functions and the argument for a job's id, which a producer in another language may have made of any bytes. */
  private forId(id: string): [Util, string] {
    return hasEscapes(id) ? [this.withBytes(ID, encode(id)), ''] : [this.functions, id];
  }

  /** Makes a call with the wake key. If an ACL rule refuses that key, nothing has run: it is left out. */
  private async waking<T>(call: (keys: Keys & { wake?: string }) => Promise<T>): Promise<T> {
    try {
      return await call({ ...this.keys, wake: this.wake });
    } catch (error) {
      if (error instanceof Error && error.message.startsWith('NOPERM')) return call(this.keys);
      throw error;
    }
  }
}

/** Adds `bytes`, which is computed on first use. It is not enumerable, so that a job's JSON has its payload only once. */
function received<T extends { payload: string }>(job: T): T {
  let bytes: Uint8Array | undefined;
  return Object.defineProperty({ ...job }, 'bytes', { get: () => (bytes ??= encode(job.payload)) });
}

function lost(job: Job): LostError {
  return new LostError(`the lease of job ${job.id} was lost`);
}
