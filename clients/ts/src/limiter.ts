import { Account } from './account.js';
import { budgetCalls } from './budget.js';
import { Ratelimit, type Call } from './functions.js';
import { namespace, tagged } from './keys.js';
import { Log } from './log.js';

/** A rate limit. Times are in ms. Its `name` keeps its counts apart from those of other limiters. */
export type Limit =
  /** `count` units a period, evenly, with up to `burst` at once. The best default. */
  | { name: string; algorithm?: 'gcra'; count: number; period: number; burst?: number }
  /** `limit` units a window. The cheapest, but up to twice as many can pass around a window's edge. */
  | { name: string; algorithm: 'fixed'; limit: number; window: number; aligned?: boolean }
  /** `limit` units (up to 10,000) in any window, exactly, at about 100 bytes a unit. */
  | { name: string; algorithm: 'sliding_log'; limit: number; window: number }
  /** About `limit` units in any window, in constant space. */
  | { name: string; algorithm: 'sliding_counter'; limit: number; window: number }
  /** Bursts of up to `capacity`, then `refill` units every interval. */
  | { name: string; algorithm: 'token_bucket'; capacity: number; refill: number; interval: number };

export interface Decision {
  allowed: boolean;
  /** Units that can be admitted at once. */
  limit: number;
  remaining: number;
  /** Ms until the same call is admitted; 0 if it was, Infinity if it never can be. */
  retryAfter: number;
  /** Ms until nothing that was taken counts any more. */
  resetAfter: number;
}

/** Checks one limit for any number of callers, each named by an id: a user, an address, a route. */
export class Limiter {
  /** @internal */
  readonly log: Log;
  /** @internal */
  readonly label: string;

  /** Throws RangeError if the rule is invalid. */
  constructor(
    private readonly functions: Ratelimit,
    private readonly rule: Limit,
    log = new Log(),
  ) {
    validate(rule);
    this.log = log;
    this.label = namespace('rl', rule.name);
  }

  /** Takes units if the limit admits them; a denied call costs nothing. A cost of 0 only looks. */
  async take(id: string, cost = 1): Promise<Decision> {
    const r = await this.call(this.key(id), cost);
    const retryAfter = !r.limited ? 0 : r.retryAfter < 0 ? Infinity : r.retryAfter;
    return { allowed: !r.limited, limit: r.limit, remaining: r.remaining, retryAfter, resetAfter: r.resetAfter };
  }

  /** @internal Returns the limiter for a middleware, whose guard must learn of the driver's timeouts. */
  sheddable(): Limiter {
    const call: Call = (name, keys, args, reads, exact) => this.functions['call'](name, keys, args, reads, exact, undefined, true);
    return Object.assign(Object.create(this) as Limiter, { functions: new Ratelimit(call) });
  }

  /** @internal Decides on a request that the server has refused to count. */
  async countLocally(id: string, cost: number, refusal: unknown): Promise<Decision> {
    if (!(cost >= 0)) throw new RangeError(`the cost ${cost} is not 0 or more`);
    this.log.watchdog.progress();
    this.log.failure(`the rate limit ${this.label} cannot write to the server, so this process counts its own requests`, refusal);
    const key = this.key(id);
    const { limit, window, ...params } = describe(this.rule);
    const stored = await this.functions
      .rlPeek({ key, algorithm: this.rule.algorithm ?? 'gcra', ...params })
      .catch(() => ({ limit, remaining: limit, resetAfter: 0 })); // a full Redis also refuses to load the library
    return this.log.localCounts.take(key, stored, Number(window), Number(cost));
  }

  /**
   * The token bucket of an id as an account, for costs that are known only afterwards. A settled hold is known for 10 minutes. To
   * reserve its id again begins new work, which is charged too. Throws TypeError for other algorithms.
   */
  budget(id: string): Account {
    if (this.rule.algorithm !== 'token_bucket') throw new TypeError('a budget needs a token bucket');
    return new Account(budgetCalls(this.functions, this.key(id), this.rule));
  }

  /** Forgets what an id has used. */
  async reset(id: string): Promise<void> {
    await this.functions.rlReset({ limits: [this.key(id)] });
  }

  /** The algorithms store different types, so each has its own key. */
  private key(id: string): string {
    return tagged(this.label === 'rl' ? this.label : `${this.label}:${this.rule.algorithm ?? 'gcra'}`, id);
  }

  private call(key: string, cost: number) {
    const f = this.functions;
    const rule = this.rule;
    switch (rule.algorithm) {
      case 'fixed':
        return f.rlFixed({ key, limit: rule.limit, window: rule.window, cost, aligned: rule.aligned ?? false });
      case 'sliding_log':
        return f.rlSlidingLog({ key, limit: rule.limit, window: rule.window, cost });
      case 'sliding_counter':
        return f.rlSlidingCounter({ key, limit: rule.limit, window: rule.window, cost });
      case 'token_bucket':
        return f.rlTokenBucket({ key, capacity: rule.capacity, refill: rule.refill, interval: rule.interval, cost });
      default:
        return f.rlGcra({ key, maxBurst: (rule.burst ?? 1) - 1, count: rule.count, period: rule.period, cost });
    }
  }
}

/** Returns the parameters of rl_peek, the units that a rule admits at once, and the ms in which it regains them all. */
function describe(rule: Limit): { a: number; b: number; c: number; limit: number; window: number } {
  switch (rule.algorithm) {
    case 'fixed':
    case 'sliding_log':
    case 'sliding_counter': {
      const { limit, window } = rule;
      return { a: limit, b: Math.ceil(window), c: rule.algorithm === 'fixed' && rule.aligned ? 1 : 0, limit, window };
    }
    case 'token_bucket': {
      const { capacity, refill, interval } = rule;
      return { a: capacity, b: refill, c: Math.ceil(interval), limit: capacity, window: Math.ceil(capacity / refill) * interval };
    }
    default: {
      const { burst = 1, count, period } = rule;
      return { a: burst - 1, b: count, c: Math.ceil(period), limit: burst, window: (burst * period) / count };
    }
  }
}

const MAX_UNITS = 1e9;
const MAX_MS = 315_360_000_000; // ten years

/** Checks a rule without a server, by the bounds of the functions. */
function validate(rule: Limit): void {
  const within = (name: string, value: number, most: number) => {
    if (!(value >= 1 && value <= most && value % 1 === 0)) {
      throw new RangeError(`invalid limit: ${name} must be from 1 to ${most}, without a fraction`);
    }
  };
  switch (rule.algorithm) {
    case undefined:
    case 'gcra': {
      const period = Math.ceil(rule.period);
      within('burst', rule.burst ?? 1, MAX_UNITS);
      within('period in ms', period, MAX_MS);
      within('count', rule.count, Math.min(MAX_UNITS, period * 1000));
      within('the time in us for the burst to drain', (rule.burst ?? 1) * Math.ceil((period * 1000) / rule.count), MAX_MS * 1000);
      return;
    }
    case 'token_bucket':
      within('capacity', rule.capacity, MAX_UNITS);
      within('refill', rule.refill, MAX_UNITS);
      within('interval in ms', Math.ceil(rule.interval), MAX_MS);
      return within('the time in ms for the bucket to fill', Math.ceil(rule.capacity / rule.refill) * Math.ceil(rule.interval), MAX_MS);
    case 'fixed':
    case 'sliding_log':
    case 'sliding_counter':
      within('limit', rule.limit, rule.algorithm === 'sliding_log' ? 10_000 : MAX_UNITS);
      within('window in ms', Math.ceil(rule.window), MAX_MS);
      if (rule.algorithm === 'sliding_counter') within('limit times window', rule.limit * Math.ceil(rule.window), 2 ** 50);
      return;
    default:
      throw new RangeError('invalid limit: algorithm must be gcra, fixed, sliding_log, sliding_counter or token_bucket');
  }
}
