/** The values that queues and workers share. */

export interface Job {
  id: string;
  /** Has a lone surrogate for each byte that is not UTF-8. */
  payload: string;
  /** The payload as bytes. Every job that comes from a queue has them. */
  readonly bytes?: Uint8Array;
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

/** A job that has no tries left. A queue keeps them all, unless `capDead` limits them. */
export interface DeadJob {
  id: string;
  /** Has a lone surrogate for each byte that is not UTF-8. */
  payload: string;
  /** The payload as bytes. Every job that comes from a queue has them. */
  readonly bytes?: Uint8Array;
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
