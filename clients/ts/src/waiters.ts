/** Wakes the waiters of semaphores when their turn has come. Those of one semaphore share a connection. */
import { pause, type Waiter } from './lock.js';
import type { Log } from './log.js';
import type { RedisClient } from './redis.js';
import { listen } from './wake.js';

/** The most connections. The waiters of further semaphores only poll. */
const MAX_LISTENERS = 16;
/** How long, in ms, a connection is kept for the next waiter. */
const LINGER = 250;

/** The waiters of one wake stream. */
interface Group {
  /** By token. Aborting one wakes its waiter. */
  alarms: Map<string, AbortController>;
  listener?: AbortController;
  linger?: NodeJS.Timeout;
}

export class Waiters {
  private readonly groups = new Map<string, Group>();
  private listeners = 0;

  constructor(
    private readonly client: RedisClient,
    private readonly prefix: string,
    private readonly log: Log,
  ) {}

  /** Adds a waiter before its first attempt, so that it misses no entry. Only its first pause needs a connection. */
  join(key: string, token: string): Waiter {
    const group: Group = this.groups.get(key) ?? { alarms: new Map() };
    this.groups.set(key, group);
    clearTimeout(group.linger);
    group.alarms.set(token, new AbortController());
    return {
      pause: (ms, signal) => this.pause(key, group, token, ms, signal),
      close: () => {
        group.alarms.delete(token);
        if (group.alarms.size > 0) return;
        if (group.listener) group.linger = setTimeout(() => this.remove(key, group), LINGER);
        else this.groups.delete(key);
      },
    };
  }

  private async pause(key: string, group: Group, token: string, ms: number, signal?: AbortSignal): Promise<void> {
    signal?.throwIfAborted();
    if (!group.listener && this.listeners < MAX_LISTENERS) this.listen(key, group);
    const alarm = group.alarms.get(token)!;
    const ring = () => alarm.abort();
    signal?.addEventListener('abort', ring);
    await pause(ms, alarm.signal).catch(() => {});
    signal?.removeEventListener('abort', ring);
    group.alarms.set(token, new AbortController());
  }

  private listen(key: string, group: Group): void {
    group.listener = new AbortController();
    this.listeners++;
    const woken = (texts: string[]) => {
      for (const token of texts.join(' ').split(' ')) group.alarms.get(token)?.abort();
    };
    const failed = (error: unknown) => this.log.failure("a semaphore's waiters cannot be woken and check at intervals", error);
    void listen(this.client, this.prefix, key, woken, failed, group.listener.signal);
  }

  private remove(key: string, group: Group): void {
    group.listener?.abort();
    this.listeners--;
    this.groups.delete(key);
  }
}
