import { Account, type AccountCalls, type Settlement } from './account.js';
import { InsufficientError, LostError } from './errors.js';
import type { Ratelimit } from './functions.js';
import { MAX_TTL, runOnce, type StoredResponse, type WorkResponse } from './idempotent.js';
import { segment, tagged } from './keys.js';

export interface BalanceOptions {
  /**
   * How long the id of a charge is known, and so how long it can be refunded, in ms: 24 hours, at least a minute, and at most ten years.
   * All users of a balance should agree on it.
   */
  retention?: number;
}

export interface BalanceState {
  /** Top-ups and refunds minus charges; negative: a debt. */
  balance: number;
  held: number;
  /** `balance` minus `held`. */
  available: number;
}

export interface Refund {
  /** False: a repeat, which added nothing. */
  applied: boolean;
  /** The sum of the charge's refunds. */
  refunded: number;
  balance: number;
}

/** One change of a balance. */
export interface BalanceEntry {
  kind: 'top_up' | 'charge' | 'refund';
  /** Of the top-up or the charge. A refund has that of its charge. */
  id: string;
  amount: number;
  /** After it. */
  balance: number;
  at: Date;
}

export interface CheckoutOptions {
  /**
   * Says what is ordered. A repeat of the id with another fingerprint is a conflict, and one with the same keeps the first price.
   * Without a fingerprint, another price is a conflict.
   */
  fingerprint?: string;
  /** How long repeats get TakenError after this process has died, in ms: 30,000. */
  lease?: number;
  /** How long after that the price stays on hold, so that a retry is funded, in ms: 15 minutes. */
  hold?: number;
}

interface Keys {
  account: string;
  holds: string;
  costs: string;
}

/**
 * A prepaid account, which does not refill and never expires. Amounts are whole numbers up to 10^15, such as cents. A hold throws
 * SettledError if its id has been charged, and ConflictError if the id has a hold of another amount.
 */
export class Balance extends Account {
  private readonly keys: Keys;
  private readonly retention: number;

  /** @internal */
  constructor(
    private readonly functions: Ratelimit,
    readonly name: string,
    { retention = 86_400_000 }: BalanceOptions = {},
  ) {
    if (!(retention >= 60_000 && retention <= MAX_TTL)) { // the server would refuse it only after the work has run
      throw new RangeError('the retention of a balance must be at least a minute, and at most ten years');
    }
    const account = tagged('prepaid', name);
    const keys = { account, holds: `${account}:holds`, costs: `${account}:costs` };
    super(balanceCalls(functions, keys, retention));
    this.keys = keys;
    this.retention = retention;
  }

  /** Adds an amount once for each id, such as that of a payment. Throws ConflictError if the id was used with another amount. */
  topUp(id: string, amount: number): Promise<{ applied: boolean; balance: number }> {
    return this.functions.balanceTopUp({ account: this.keys.account, id, amount });
  }

  /**
   * Takes an amount once for each id, or throws InsufficientError. Throws ConflictError if the id was charged, or has a hold, with
   * another amount.
   */
  charge(id: string, amount: number): Promise<Settlement> {
    return whenCovered(this.functions, this.keys, async () => {
      const { outcome, balance, ...funds } = await this.functions.balanceCharge({ ...this.keys, id, amount, retention: this.retention });
      return [outcome === 'insufficient' ? undefined : { outcome, remaining: balance }, funds];
    });
  }

  /**
   * Sells something once for each order id. It holds the price, runs `deliver`, and then charges the price and stores the response in one
   * step. For the balance's retention, every repeat gets that response.
   *
   * Before `deliver` runs, it throws InsufficientError, TakenError while another attempt is delivering, or ConflictError if the id was
   * used with another fingerprint. If `deliver` throws, nothing is charged, so it must throw only if it had no effect. If it
   * cannot tell, it throws an UnknownOutcomeError, and the price stays on hold for a retry. `deliver` runs again if an attempt dies or
   * loses the server for longer than its lease, so it must deliver each order id once.
   *
   * During an outage the charge is retried for the time of the lease, and at least 5 s. If it fails, NotStoredError has the response.
   * Repeat the checkout then, as after any outage.
   */
  async checkout(
    id: string,
    price: number,
    deliver: () => Promise<WorkResponse> | WorkResponse,
    { fingerprint = '', lease = 30_000, hold = 900_000 }: CheckoutOptions = {},
  ): Promise<StoredResponse> {
    const { functions, keys, retention } = this;
    const order = { ...keys, order: `${keys.account}:order:${segment(id)}`, id, amount: price, fingerprint, lease, hold, retention };
    return runOnce(`the order ${id}`, lease, () => deliver(), {
      begin: (token) => whenCovered(functions, keys, async () => {
        const { state, status, body, ...funds } = await functions.balanceCheckout({ ...order, token });
        return [state === 'insufficient' ? undefined : { state, status, body }, funds];
      }),
      extend: (token) => functions.balanceCheckoutExtend({ ...order, token }),
      abort: (token) => functions.balanceCheckoutAbort({ ...order, token }),
      async complete(token, response) {
        const { outcome, ...stored } = await functions.balanceCheckoutComplete({ ...order, token, ...response });
        return outcome === 'unknown' ? undefined : stored;
      },
    });
  }

  /** Gives back what is left of a charge, settlement or checkout. Throws LostError if the id was not charged within the retention. */
  async refund(charge: string): Promise<Refund> {
    return refundOf(charge, await this.functions.balanceRefund({ ...this.keys, charge }));
  }

  /**
   * Gives back an amount of a charge, once for each id. Throws ConflictError if less is left of the charge, or if the id was used with
   * another amount.
   */
  async refundPart(charge: string, id: string, amount: number): Promise<Refund> {
    if (amount == null) throw new TypeError('a partial refund needs an amount'); // the function would refund everything
    return refundOf(charge, await this.functions.balanceRefund({ ...this.keys, charge, amount, id }));
  }

  /** Returns the last 100 changes of the balance, newest first. */
  async history(): Promise<BalanceEntry[]> {
    const { entries } = await this.functions.balanceHistory({ account: this.keys.account });
    return entries.map((entry) => ({ ...entry, at: new Date(entry.at) }));
  }

  async get(): Promise<BalanceState> {
    for (;;) {
      const { backlog, ...state } = await this.functions.balanceGet(this.keys);
      if (backlog === 0) return state;
      await this.functions.balanceReap(this.keys);
    }
  }
}

function refundOf(charge: string, { outcome, ...rest }: Awaited<ReturnType<Ratelimit['balanceRefund']>>): Refund {
  if (outcome === 'unknown') throw new LostError(`${charge} was not charged, or its retention has passed, so nothing was refunded`);
  return { applied: outcome === 'refunded', ...rest };
}

/** Makes a call that needs funds, and has no result without them. It repeats the call while releasing expired holds can help. */
async function whenCovered<T>(
  functions: Ratelimit,
  keys: Keys,
  call: () => Promise<[result: T | undefined, funds: { available: number; backlog: number }]>,
): Promise<T> {
  for (;;) {
    const [result, { available, backlog }] = await call();
    if (result !== undefined) return result;
    if (backlog === 0) throw new InsufficientError(available, Infinity);
    await functions.balanceReap(keys);
  }
}

function balanceCalls(functions: Ratelimit, keys: Keys, retention: number): AccountCalls {
  return {
    reserve: (id, amount, hold, token) => whenCovered(functions, keys, async () => {
      const { held, ...funds } = await functions.balanceReserve({ ...keys, id, amount, hold, ...(token && { token }) });
      return [held ? funds.available : undefined, funds];
    }),
    extend: (id, hold) => functions.balanceExtend({ ...keys, id, hold }),
    async settle(id, amount, token) {
      const { outcome, balance } = await functions.balanceSettle({ ...keys, id, amount, retention, ...(token && { token }) });
      return { outcome, remaining: balance };
    },
    cancel: (id, token) => functions.balanceCancel({ ...keys, id, ...(token && { token }) }),
  };
}
