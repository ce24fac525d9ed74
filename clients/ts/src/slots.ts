/**
 * Keeps the keys of one instance in one slot, whatever its name. client/keys.go explains the rules, which the Go and Python clients
 * follow too.
 */
import { isReply, send } from './functions.js';
import { isOutage } from './guard.js';
import type { RedisClient } from './redis.js';

const SLOTS = 16384;
/** For how many ms it is remembered whether the server has shards. A cluster can get its second shard at any time. */
const TOPOLOGY_TTL = 1000;
/** Matches "function key" if the key has no companions, and so keeps its name. */
const LONE_KEY = /^((idem|seq|id|dedup|counter|fence|fenced)_\w+ |once |(rl_leaky|rl_concurrency|sem_release) rl:)/;

/** Gives keys the names that they have on the server. */
export class Slots {
  private topology: { sharded: Promise<boolean>; until: number } | undefined;
  private wasSharded = false;
  private tags: Uint32Array | undefined;
  /** What ioredis itself puts before every key. */
  private readonly driverPrefix: string;

  constructor(
    private readonly client: RedisClient,
    private readonly prefix: string,
  ) {
    this.driverPrefix = ('call' in client && (client as { options?: { keyPrefix?: string } }).options?.keyPrefix) || '';
  }

  /** The names of the keys of the function `name`. It is a promise only if they depend on the server. */
  locate(name: string, keys: string[]): string[] | Promise<string[]> {
    if (keys.every((key) => this.home(name, key) === undefined)) return keys.map((key) => this.prefix + key);
    return this.isSharded().then(() => this.asLastLocated(name, keys));
  }

  /** As `locate`, by the server's last answer. */
  asLastLocated(name: string, keys: string[]): string[] {
    return keys.map((key) => {
      const slot = this.wasSharded || name.startsWith('balance_') ? this.home(name, key) : undefined;
      return slot === undefined ? this.prefix + key : (this.prefix + key).replace('{', `~{${this.tag(slot)}}{`);
    });
  }

  /** The slot in which a key belongs, if it is in another. */
  private home(name: string, key: string): number | undefined {
    if (!this.prefix.includes('{') && !/^[^{]*\{\}/.test(key)) return undefined;
    const start = this.driverPrefix + this.prefix;
    const slot = slotOf(start + anchor(name, key));
    return slot === slotOf(start + key) ? undefined : slot;
  }

  /** Asks whether several shards own slots, or have done so. Concurrent calls share the request, and so keep their order. */
  private isSharded(): Promise<boolean> {
    if (this.topology && performance.now() < this.topology.until) return this.topology.sharded;
    const sharded = send(this.client, ['cluster', 'INFO']).then(
      (info) => (this.wasSharded = /cluster_was_split:1|cluster_size:([2-9]|\d\d)/.test(String(info))),
      (error: unknown) => {
        if (isReply(error) && !isOutage(error)) return (this.wasSharded = false); // a server without a cluster refuses the command
        this.topology = undefined;
        throw error;
      },
    );
    this.topology = { sharded, until: performance.now() + TOPOLOGY_TTL };
    return sharded;
  }

  /** The least positive number whose digits hash to the slot. */
  private tag(slot: number): number {
    if (!this.tags) {
      this.tags = new Uint32Array(SLOTS);
      for (let n = 1, missing = SLOTS; missing > 0; n++) {
        const of = slotOf(String(n));
        if (this.tags[of]) continue;
        this.tags[of] = n;
        missing--;
      }
    }
    return this.tags[slot]!;
  }
}

/** The key in whose slot a key of the function `name` belongs. */
function anchor(name: string, key: string): string {
  if (key.startsWith('fenced:{')) return key.replace('fenced', 'fence');
  const end = key.search(/\}[:(]/) + 1;
  if (end === 0 || LONE_KEY.test(`${name} ${key}`)) return key;
  if (key.startsWith('stock:{')) return key.slice(0, key.lastIndexOf('}') + 1); // the application sets the count by its plain name
  // The limits of rl_multi can have different algorithms.
  return name === 'rl_multi' ? key.slice(0, end).replace(/^(rl:[^:{]*):\w+:\{/, '$1:gcra:{') : key.slice(0, end);
}

/** A key's slot as Redis Cluster defines it: the CRC16 of its hash tag, or else of the whole key. */
function slotOf(key: string): number {
  let crc = 0;
  for (const byte of Buffer.from(/^[^{]*\{([^}]+)\}/.exec(key)?.[1] ?? key)) {
    crc ^= byte << 8;
    for (let bit = 0; bit < 8; bit++) crc = ((crc << 1) ^ (crc & 0x8000 ? 0x1021 : 0)) & 0xffff;
  }
  return crc % SLOTS;
}
