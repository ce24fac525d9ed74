export { UnknownOutcomeError } from './functions.js';

/** Somebody else holds it: a lock, or the place of a session. */
export class TakenError extends Error {
  override name = 'TakenError';
}

/** It ran out, or was taken away: a lock's time passed before it could be renewed. */
export class LostError extends Error {
  override name = 'LostError';
}

/** It was changed since it was read. */
export class ConflictError extends Error {
  override name = 'ConflictError';
}

/** A job was not added because a dead job has its id. Retry that job, or pass `replaceDead`. */
export class DeadError extends Error {
  override name = 'DeadError';
}
