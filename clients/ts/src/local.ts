/**
 * Keeps the middleware limiting while the server answers but refuses writes. The requests of that time are counted in this process, on
 * top of the count that the server has. Counting them on a full server would let callers with many ids grow it without bound.
 */
import { createHash } from 'node:crypto';

/** So many of the most recent keys are remembered at least, and at most twice as many. */
const GENERATION = 50_000;

/** The state of a limit. `resetAfter` is in ms. */
interface Count {
  limit: number;
  remaining: number;
  resetAfter: number;
}

interface Window {
  used: number;
  ends: number;
}

/** Has a fixed window for each recently used key. */
export class LocalCounts {
  private recent = new Map<string, Window>(); // by digest, because a caller may choose a long id
  private older = new Map<string, Window>();

  /** Counts `cost` units, if they fit into what the server's count leaves. `length` is that of a window, in ms. */
  take(key: string, stored: Count, length: number, cost: number): Count & { allowed: boolean; retryAfter: number } {
    const [digest, now] = [createHash('sha256').update(key).digest('base64'), performance.now()];
    let window = this.recent.get(digest);
    if (!window) {
      window = this.older.get(digest);
      if (this.recent.size >= GENERATION) [this.recent, this.older] = [new Map<string, Window>(), this.recent];
    }
    if (!window || now >= window.ends) window = { used: 0, ends: now };
    const allowed = cost <= Math.max(0, stored.remaining - window.used);
    if (allowed && cost > 0) window = { used: window.used + cost, ends: window.used === 0 ? now + length : window.ends };
    this.recent.set(digest, window);
    const resetAfter = Math.max(stored.resetAfter, Math.round(window.ends - now));
    const retryAfter = allowed ? 0 : cost > stored.limit ? Infinity : Math.max(1, resetAfter);
    return { allowed, limit: stored.limit, remaining: Math.max(0, stored.remaining - window.used), retryAfter, resetAfter };
  }
}
