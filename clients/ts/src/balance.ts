import { Account, type AccountCalls } from './account.js';
import { InsufficientError } from './errors.js';
import type { Ratelimit } from './functions.js';
import { tagged } from './keys.js';

export interface BalanceOptions {
  /** How long a settled id is known, in ms: 24 hours, and at least a minute. All users of a balance should agree on it. */
  retention?: number;
}

export interface BalanceState {
  /** Top-ups minus charges; negative: a debt. */
  balance: number;
  held: number;
  /** `balance` minus `held`. */
  available: number;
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

  /** @internal */
  constructor(
    private readonly functions: Ratelimit,
    readonly name: string,
    { retention = 86_400_000 }: BalanceOptions = {},
  ) {
    const account = tagged('prepaid', name);
    const keys = { account, holds: `${account}:holds`, costs: `${account}:costs` };
    super(balanceCalls(functions, keys, retention));
    this.keys = keys;
  }

  /** Adds an amount once for each id, such as that of a payment. Throws ConflictError if the id was used with another amount. */
  topUp(id: string, amount: number): Promise<{ applied: boolean; balance: number }> {
    return this.functions.balanceTopUp({ account: this.keys.account, id, amount });
  }

  async get(): Promise<BalanceState> {
    for (;;) {
      const { backlog, ...state } = await this.functions.balanceGet(this.keys);
      if (backlog === 0) return state;
      await this.functions.balanceReap(this.keys);
    }
  }
}

function balanceCalls(functions: Ratelimit, keys: Keys, retention: number): AccountCalls {
  return {
    async reserve(id, amount, hold) {
      for (;;) {
        const { held, available, backlog } = await functions.balanceReserve({ ...keys, id, amount, hold });
        if (held) return available;
        if (backlog === 0) throw new InsufficientError(available, Infinity);
        await functions.balanceReap(keys);
      }
    },
    extend: (id, hold) => functions.balanceExtend({ ...keys, id, hold }),
    async settle(id, amount) {
      const { outcome, balance } = await functions.balanceSettle({ ...keys, id, amount, retention });
      return { outcome, remaining: balance };
    },
    cancel: (id) => functions.balanceCancel({ ...keys, id }),
  };
}
