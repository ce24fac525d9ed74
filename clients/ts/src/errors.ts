import { ConflictError as ConflictReply } from './functions.js';

export { SettledError, UnknownOutcomeError } from './functions.js';

/** Somebody else holds it: a lock, or the place of a session. */
export class TakenError extends Error {
  override name = 'TakenError';
}

/** A budget or balance cannot cover a hold. */
export class InsufficientError extends TakenError {
  override name = 'InsufficientError';

  /** `retryAfter` is the ms until a budget covers the hold; Infinity for a balance, or a hold above the capacity. */
  constructor(
    readonly available: number,
    readonly retryAfter: number,
  ) {
    super(`only ${available} is available`);
  }
}

/** It ran out, or was taken away: a lock's time passed before it could be renewed. */
export class LostError extends Error {
  override name = 'LostError';
}

/** It was changed since it was read, or a board has other options. `instanceof` also holds for the reply CONFLICT of a function. */
export class ConflictError extends Error {
  override name = 'ConflictError';

  static override [Symbol.hasInstance](error: unknown): boolean {
    return Function.prototype[Symbol.hasInstance].call(this, error) || (this === ConflictError && error instanceof ConflictReply);
  }
}

/** A job was not added because a dead job has its id. Retry that job, or pass `replaceDead`. */
export class DeadError extends Error {
  override name = 'DeadError';
}
