/** Runs requests once, under idempotency keys. The Go and Python clients follow the same rules. */
import { ConflictError, LostError, TakenError } from './errors.js';
import { text, type Util } from './functions.js';
import { tagged } from './keys.js';
import { Locker, RELEASE_TIMEOUT, untilAnswered } from './lock.js';

/** Ten years, in ms. */
const MAX_TTL = 315_360_000_000;

export interface IdempotentOptions {
  /** How long the key stays taken after its holder has died, in ms: 30,000. */
  lease?: number;
  /** How long the response is kept, in ms: a day. */
  ttl?: number;
}

/** What all requests with one idempotency key get. */
export interface StoredResponse {
  status: string;
  body: string;
}

/** Does the work of a request. The signal aborts if the lease is lost. */
export type IdempotentWork = (signal: AbortSignal) => Promise<WorkResponse> | WorkResponse;

interface WorkResponse {
  status: string | number;
  body?: string | null;
}

/** The work has run, but its response was not stored: another caller has the key. With a `cause`, the server has not confirmed it. */
export class NotStoredError extends LostError {
  override name = 'NotStoredError';

  constructor(
    readonly response: StoredResponse,
    cause?: unknown,
  ) {
    super(`the work has run, but its response was not stored: ${cause instanceof Error ? cause.message : 'the key was lost'}`, { cause });
  }
}

export async function idempotent(
  functions: Util,
  key: string,
  fingerprint: string,
  work: IdempotentWork,
  { lease = 30_000, ttl = 86_400_000 }: IdempotentOptions = {},
): Promise<StoredResponse> {
  // The server would refuse it only after the work has run.
  if (!(ttl > 0 && ttl <= MAX_TTL)) throw new RangeError('the ttl of an idempotency key must be above 0, and at most ten years');
  const record = tagged('idem', key);
  let begun!: Awaited<ReturnType<Util['idemBegin']>> & { token: string };
  let ran = false;
  const lock = await new Locker(key, lease, {
    async acquire(token) {
      // The record need not outlive its lease, because the completion has the fingerprint.
      begun = { ...(await functions.idemBegin({ record, token, fingerprint, lock: lease, keep: 0 })), token };
      return { held: begun.state === 'started', fence: 0, retry: begun.retry };
    },
    extend: (token) => functions.idemExtend({ record, token, lock: lease }),
    release: async (token) => ran || functions.idemAbort({ record, token }), // after the work's effect the key is never given back
  }).tryAcquire();
  if (!lock) {
    if (begun.state === 'done') return { status: begun.status, body: begun.body };
    if (begun.state === 'mismatch') throw new ConflictError(`the idempotency key ${key} belongs to another request`);
    throw new TakenError(`the first request with the idempotency key ${key} is still running`);
  }
  let result: WorkResponse;
  try {
    result = await work(lock.signal);
    ran = true;
  } finally {
    await lock.release().catch(() => {}); // the work's error or the completion says more
  }
  let invalid: unknown;
  const storable = (value: string | number) => {
    try {
      return text(value);
    } catch (error) {
      invalid = error;
      return ''; // the key must still be completed, or the work would run again
    }
  };
  const response = { status: storable(result?.status), body: storable(result?.body ?? '') };
  const complete = () => functions.idemComplete({ record, token: begun.token, ...response, ttl: Math.ceil(ttl), fingerprint });
  const { reply: stored } = await untilAnswered(complete, Math.max(lease, RELEASE_TIMEOUT)).catch((error: unknown) => {
    throw new NotStoredError(response, error);
  });
  if (!stored) throw new NotStoredError(response);
  if (invalid) throw new NotStoredError(response, new TypeError('it is not text, so repeats get an empty one', { cause: invalid }));
  return response;
}
