/** Runs requests once, under idempotency keys. The Go and Python clients follow the same rules. */
import { ConflictError, LostError, TakenError, UnknownOutcomeError } from './errors.js';
import { isReply, text, type Util } from './functions.js';
import { tagged } from './keys.js';
import { Locker, RELEASE_TIMEOUT, untilAnswered } from './lock.js';

/** Ten years, in ms. */
export const MAX_TTL = 315_360_000_000;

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

export interface WorkResponse {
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
  if (text(key) === '') throw new TypeError('an idempotency key must not be empty'); // all requests without one would share a response
  // The server would refuse it only after the work has run.
  if (!(ttl > 0 && ttl <= MAX_TTL)) throw new RangeError('the ttl of an idempotency key must be above 0, and at most ten years');
  const record = tagged('idem', key);
  return runOnce(`the idempotency key ${key}`, lease, work, {
    // The record need not outlive its lease, because the completion has the fingerprint.
    begin: (token) => functions.idemBegin({ record, token, fingerprint, lock: lease, keep: 0 }),
    extend: (token) => functions.idemExtend({ record, token, lock: lease }),
    abort: (token) => functions.idemAbort({ record, token }),
    async complete(token, response) {
      return (await functions.idemComplete({ record, token, ...response, ttl, fingerprint })) ? response : undefined;
    },
  });
}

/** The calls of one attempt at work that must take effect once. */
interface RequestCalls {
  begin(token: string): Promise<StoredResponse & { state: 'started' | 'in_flight' | 'done' | 'mismatch' }>;
  extend(token: string): Promise<boolean>;
  abort(token: string): Promise<boolean>;
  /** Returns the response that is stored, if there is one. */
  complete(token: string, response: StoredResponse): Promise<StoredResponse | undefined>;
}

/** Runs work under a lease, and stores its response. `name` is for errors. */
export async function runOnce(name: string, lease: number, work: IdempotentWork, calls: RequestCalls): Promise<StoredResponse> {
  let begun!: Awaited<ReturnType<RequestCalls['begin']>> & { token: string };
  let abortable = true; // the attempt may have started, and its work has had no effect
  const lock = await new Locker(name, lease, {
    async acquire(token) {
      try {
        begun = { ...(await calls.begin(token)), token };
      } catch (error) {
        abortable = !(error instanceof TakenError || isReply(error));
        throw error;
      }
      return { held: begun.state === 'started', fence: 0, retry: -1 };
    },
    extend: (token) => calls.extend(token),
    release: async (token) => !abortable || calls.abort(token),
  }).tryAcquire();
  if (!lock) {
    if (begun.state === 'done') return { status: begun.status, body: begun.body };
    if (begun.state === 'mismatch') throw new ConflictError(`${name} belongs to another request`);
    throw new TakenError(`the first request with ${name} is still running`);
  }

  let result: WorkResponse;
  try {
    result = await work(lock.signal);
    abortable = false;
  } catch (error) {
    abortable = !(error instanceof UnknownOutcomeError);
    throw error;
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
  const complete = () => calls.complete(begun.token, response);
  const { reply: stored } = await untilAnswered(complete, Math.max(lease, RELEASE_TIMEOUT)).catch((error: unknown) => {
    throw new NotStoredError(response, error);
  });
  if (!stored) throw new NotStoredError(response);
  if (invalid) throw new NotStoredError(response, new TypeError('it is not text, so repeats get an empty one', { cause: invalid }));
  return stored;
}
