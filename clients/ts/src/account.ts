/** What budgets and prepaid balances share: holds and their settlement. */
import { ConflictError, LostError, UnknownOutcomeError } from './errors.js';
import { isOutage } from './guard.js';
import { Locker, randomToken, RELEASE_TIMEOUT, untilAnswered, within, type Lock } from './lock.js';

const DEFAULT_TTL = 10_000;
/** For how many ms a settlement is repeated. It is longer than for a release, because no expiry makes up for a missed one. */
const SETTLE_TIMEOUT = 30_000;

export interface HoldOptions {
  /** How long the hold stays unless it is renewed, in ms: 10,000. */
  ttl?: number;
}

/** The result of a charge. With each outcome the amount has been charged exactly once. */
export interface Settlement {
  /** `late`: the hold had ended. `repeat`: an earlier call has charged it, or an attempt whose reply was lost. */
  outcome: 'charged' | 'late' | 'repeat';
  /** A budget's free tokens, or a balance, which includes what is on hold and may be negative. */
  remaining: number;
}

interface SettleReply {
  outcome: Settlement['outcome'] | 'unknown' | 'conflict';
  remaining: number;
}

/** The calls of one kind of account. A token names one attempt among those that share a hold. */
export interface AccountCalls {
  /** Returns what is still available, or throws InsufficientError. */
  reserve(id: string, amount: number, ttl: number, token?: string): Promise<number>;
  extend(id: string, ttl: number): Promise<boolean>;
  settle(id: string, amount: number, token?: string): Promise<SettleReply>;
  cancel(id: string, token?: string): Promise<boolean>;
}

const settledOtherwise = (id: string) => new ConflictError(`CONFLICT the hold ${id} was settled with another amount`);

function holdable(amount: number): number {
  if (!(amount >= 1)) throw new RangeError('the amount of a hold must be at least 1');
  return amount;
}

function settlement(id: string, { outcome, remaining }: SettleReply): Settlement {
  if (outcome === 'conflict') throw settledOtherwise(id);
  if (outcome === 'unknown') throw new LostError(`the hold ${id} is unknown, so this call charged nothing`);
  return { outcome, remaining };
}

/**
 * What work is charged to: a limiter's budget or a prepaid balance. A hold sets an estimate aside under an id, such as an order
 * number, and a settlement charges the actual amount once. Use `run` or `hold` for work in this process, and `reserve`, `settle` and
 * `cancel` if another process ends the hold.
 */
export class Account {
  /** @internal */
  constructor(private readonly calls: AccountCalls) {}

  /** Holds an amount, and returns what is still available. Throws InsufficientError. A repeat holds nothing more, and extends the hold. */
  async reserve(id: string, amount: number, { ttl = DEFAULT_TTL }: HoldOptions = {}): Promise<number> {
    return this.calls.reserve(id, holdable(amount), ttl);
  }

  /**
   * Charges the actual amount of a hold, which may exceed it. Throws ConflictError if the id was settled with another amount. Throws
   * LostError, and charges nothing, if the id is unknown: its hold was cancelled or expired more than 30 days ago, or its settlement is
   * forgotten.
   */
  async settle(id: string, amount: number): Promise<Settlement> {
    return settlement(id, await this.calls.settle(id, amount));
  }

  /**
   * Ends a hold without a charge, and returns whether it was still held. It leaves a settlement alone. Work that runs under the hold
   * loses it, and is still charged if it settles.
   */
  async cancel(id: string): Promise<boolean> {
    return this.calls.cancel(id);
  }

  /**
   * As `reserve`, but the hold renews itself until it is settled or cancelled. Holds with the same id share the amount, and are charged
   * once. One of them cannot cancel the others.
   */
  async hold(id: string, amount: number, { ttl = DEFAULT_TTL }: HoldOptions = {}): Promise<Hold> {
    const token = randomToken();
    holdable(amount);
    const lease = await new Locker(id, ttl, {
      acquire: () => this.calls.reserve(id, amount, ttl, token).then(() => ({ held: true, fence: 0, retry: 0 })),
      extend: () => this.calls.extend(id, ttl),
      release: () => Promise.resolve(true), // only ends the renewals: Hold settles or cancels
    }).acquire();
    return new Hold(this.calls, id, token, amount, lease);
  }

  /**
   * Runs work under a hold, which the work settles with the actual amount. If it does not, the whole hold is charged when the work
   * returns, and cancelled when it throws. Work that returns although its hold was lost is charged, and gives no error.
   */
  async run<T>(id: string, amount: number, work: (hold: Hold) => Promise<T> | T, options?: HoldOptions): Promise<T> {
    const hold = await this.hold(id, amount, options);
    let result: T;
    try {
      result = await work(hold);
    } catch (error) {
      await hold.finish(false).catch(() => {}); // the work's own error says more
      throw error;
    }
    await hold.finish(true);
    return result;
  }
}

/** An amount that is set aside for running work. It renews itself like a lock. */
export class Hold {
  /** When `settle` was first called. */
  private attempted = false;
  private settled: Settlement | undefined;
  private cancelled = false;

  /** @internal `used` is the last amount passed to `settle`, or else that of the hold. */
  constructor(
    private readonly calls: AccountCalls,
    private readonly id: string,
    private readonly token: string,
    private used: number,
    private readonly lease: Lock,
  ) {}

  /** Ends when the hold is settled, cancelled or lost. If it was lost, its reason is a LostError: stop, and settle what was used. */
  get signal(): AbortSignal {
    return this.lease.signal;
  }

  /**
   * Charges the actual amount once, also if the hold was lost. During an outage it retries for 30 s, and then throws
   * UnknownOutcomeError: repeat it. Its other errors are those of `Account.settle`.
   */
  async settle(amount: number): Promise<Settlement> {
    if (this.settled) {
      if (amount !== this.used) throw settledOtherwise(this.id);
      return { ...this.settled, outcome: 'repeat' };
    }
    this.attempted = true;
    this.used = amount;
    await this.stopRenewing();
    const { reply } = await untilAnswered(() => this.calls.settle(this.id, amount, this.token), SETTLE_TIMEOUT).catch((error: unknown) => {
      throw isOutage(error) && !(error instanceof UnknownOutcomeError) ? new UnknownOutcomeError(error) : error;
    });
    const settled = settlement(this.id, reply);
    [this.settled, this.used] = [settled, amount];
    return settled;
  }

  /**
   * Ends the hold without a charge, but keeps the amount on hold for other attempts with the same id. It does nothing if the hold is
   * lost or `settle` has been called. If it fails, the hold expires.
   */
  async cancel(): Promise<void> {
    this.cancelled = true;
    if (this.signal.aborted) return; // its work may still settle what it has used
    await this.stopRenewing();
    const silent = () => new DOMException('the server did not reply in time', 'TimeoutError');
    await within(this.calls.cancel(this.id, this.token), RELEASE_TIMEOUT, silent);
  }

  /** @internal Ends the hold after its work, and completes a settlement that has failed. */
  async finish(succeeded: boolean): Promise<void> {
    if (!this.attempted && (this.cancelled || !succeeded)) await this.cancel();
    else await this.settle(this.used);
  }

  private async stopRenewing(): Promise<void> {
    await this.lease.release().catch(() => {}); // a lost hold is settled too
  }
}
