import type { Lock as Functions } from './functions.js';
import { tagged } from './keys.js';
import { Locker, Owner, randomToken, type Lock, type WaitOptions } from './lock.js';

export interface ElectionOptions {
  /** Names this candidate, and must be unique: random by default. */
  id?: string;
  /** What other candidates learn about this one while it leads, such as its address. */
  meta?: string;
  /** How long the leadership stays after the leader has died, in ms: 10,000. */
  ttl?: number;
}

export interface Leader {
  id: string;
  meta: string;
  epoch: number;
}

export interface CampaignOptions extends WaitOptions {
  /** Is called after each attempt that finds another leader. */
  observe?: (leader: Leader) => void;
}

/** One candidate in a leader election, the same as `client.Election` in Go. */
export class Election {
  readonly id: string;
  private readonly key: string;
  private readonly owner: Owner;
  private readonly meta: string;
  private readonly ttl: number;

  /** @internal */
  constructor(
    private readonly functions: Functions,
    readonly name: string,
    { id, meta = '', ttl = 10_000 }: ElectionOptions = {},
  ) {
    this.id = id || randomToken();
    this.owner = new Owner(this.id);
    this.key = tagged('leader', name);
    this.meta = meta;
    this.ttl = ttl;
  }

  /** Waits until this candidate leads. The lock's fence is the epoch, its signal ends with the leadership, and `release` resigns. */
  campaign(options: CampaignOptions = {}): Promise<Lock> {
    return this.locker(options).acquire(options);
  }

  /** Runs work as the leader and then resigns, as `Mutex.run` does under its lock. */
  run<T>(work: (lock: Lock) => Promise<T> | T, options: CampaignOptions = {}): Promise<T> {
    return this.locker(options).run(work, options);
  }

  private locker({ observe }: CampaignOptions): Locker {
    const { functions, name, id, meta, ttl } = this;
    const candidate = { leader: this.key, epoch: `${this.key}:epoch`, id };
    const campaign = () => functions.leaderCampaign({ ...candidate, ttl, meta });
    const calls = {
      async acquire() {
        const got = await campaign();
        if (!got.leads) observe?.({ id: got.leader, meta: got.meta, epoch: got.epoch });
        return { held: got.leads, fence: got.epoch, retry: got.ttl };
      },
      async extend(_: string, epoch: number) {
        const got = await campaign();
        return got.leads && got.epoch === epoch; // a new epoch: it was lost in between
      },
      release: async () => (await functions.leaderResign(candidate)) === 'resigned',
    };
    return new Locker(name, ttl, calls, this.owner);
  }
}
