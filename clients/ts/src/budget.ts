import type { AccountCalls } from './account.js';
import { InsufficientError } from './errors.js';
import type { Ratelimit } from './functions.js';

/** The calls of the holds on a token bucket. */
export function budgetCalls(
  functions: Ratelimit,
  bucket: string,
  { capacity, refill, interval }: { capacity: number; refill: number; interval: number },
): AccountCalls {
  const budget = { bucket, holds: `${bucket}:holds`, costs: `${bucket}:costs`, capacity, refill, interval };
  return {
    async reserve(id, estimate, hold, token) {
      const { limited, remaining, retryAfter } = await functions.rlReserve({ ...budget, id, estimate, hold, ...(token && { token }) });
      if (limited) throw new InsufficientError(remaining, retryAfter < 0 ? Infinity : retryAfter);
      return remaining;
    },
    extend: (id, hold) => functions.rlExtend({ ...budget, id, hold }),
    settle: (id, actual, token) => functions.rlSettle({ ...budget, id, actual, ...(token && { token }) }),
    cancel: async (id, token) => (await functions.rlCancel({ ...budget, id, ...(token && { token }) })).cancelled,
  };
}
