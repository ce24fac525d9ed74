/** The connection to the server: over ioredis or redis (node-redis), to one server or to a cluster. */
import { callsOver, isReply, libraries, send as sendOver, version, type Call } from './functions.js';
import { compare, loadedVersion, loadLibrary, type Send } from './library.js';

/** A client of the package ioredis. */
export interface Ioredis {
  call(command: string, ...args: string[]): Promise<unknown>;
  /** Of a Cluster. */
  nodes?(role: 'master'): Ioredis[];
}

/** A client of the package redis. */
export interface NodeRedis {
  sendCommand(args: string[]): Promise<unknown>;
}

/** A Sentinel client of the package redis. */
export interface NodeRedisSentinel {
  sendCommand(isReadonly: boolean | undefined, args: string[]): Promise<unknown>;
}

/** A cluster of the package redis. */
export interface NodeRedisCluster<Node = never> {
  sendCommand(firstKey: string | undefined, isReadonly: boolean | undefined, args: string[]): Promise<unknown>;
  masters: readonly Node[];
  nodeClient(node: Node): Promise<NodeRedis> | NodeRedis;
}

// eslint-disable-next-line @typescript-eslint/no-explicit-any -- the type of a node is the package's own
export type RedisClient = Ioredis | NodeRedis | NodeRedisSentinel | NodeRedisCluster<any>;

/** How long, in ms, calls wait for the first version check, which a silent primary of other keys may delay. */
const CHECK_WAIT = 2000;
/** The ms between later checks. They repair a library that an older client has overwritten: FUNCTION LOAD has no compare-and-set. */
const CHECK_INTERVAL = 60_000;
const CHECK_RETRY = 1000;

/** Returns a sender for every primary: functions belong to a node. */
async function primaries(client: RedisClient, library: string): Promise<Send[]> {
  if ('call' in client) {
    if (typeof client.nodes === 'function' && 'status' in client && client.status !== 'ready') {
      await client.call('FCALL_RO', `${library}_version`, '0').catch(() => {}); // by its first reply a Cluster knows its nodes
    }
    const nodes = typeof client.nodes === 'function' ? client.nodes('master') : [client];
    return nodes.map((node) => (args) => node.call(args[0]!, ...args.slice(1)));
  }
  if ('masters' in client) return client.masters.map((master) => async (args) => (await client.nodeClient(master)).sendCommand(args));
  return [(args) => sendOver(client, args)];
}

/** Runs `work` on every primary, also if one fails, and throws the first error. */
async function onPrimaries(client: RedisClient, library: string, work: (send: Send) => Promise<void>): Promise<void> {
  const results = await Promise.allSettled((await primaries(client, library)).map(work));
  if (results.length === 0) throw new Error('the cluster has no known primary');
  for (const result of results) if (result.status === 'rejected') throw result.reason;
}

/** Loads libraries on every primary, except where a newer version is loaded. */
export async function load(client: RedisClient, names = Object.keys(libraries)): Promise<void> {
  for (const name of names) await onPrimaries(client, name, async (send) => loadLibrary(send, name, await loadedVersion(send, name)));
}

/** Upgrades each library before its first call, and later in the background. A failure does not fail the call. */
class VersionChecks {
  private readonly due = new Map<string, number>(); // of the next check; without an entry, calls wait for the first
  private readonly first = new Map<string, Promise<void>>();

  constructor(
    private readonly client: RedisClient,
    private readonly progress: () => void,
    private readonly warn: (message: string, error: unknown) => void,
  ) {}

  /** Returns what a call must wait for, if anything. */
  before(library: string): Promise<void> | undefined {
    const due = this.due.get(library);
    if (due === undefined && !this.first.has(library)) {
      let timer: ReturnType<typeof setTimeout>;
      const late = new Promise<void>((resolve) => (timer = setTimeout(resolve, CHECK_WAIT)));
      this.first.set(library, Promise.race([this.upgrade(library), late]).then(() => {
        clearTimeout(timer);
        this.first.delete(library);
      }));
    } else if (due !== undefined && performance.now() >= due) {
      this.due.set(library, performance.now() + CHECK_INTERVAL);
      void this.upgrade(library);
    }
    return this.first.get(library);
  }

  /** Stops calls from waiting for a check that keeps failing while the server answers them. */
  answered(library: string): void {
    if (!this.due.has(library)) this.due.set(library, performance.now() + CHECK_RETRY);
  }

  /** Replaces older versions. A missing library is left to the call that misses it. */
  private async upgrade(library: string): Promise<void> {
    try {
      await onPrimaries(this.client, library, async (send) => {
        const have = await loadedVersion(send, library);
        this.progress();
        if (compare(have) >= 0) return;
        await loadLibrary(send, library, have).catch((error) => {
          const message = `the server keeps version ${have} of the library ${library}, because loading ${version} failed`;
          if (isReply(error)) this.warn(message, error);
          throw error;
        });
        this.progress();
      });
      this.due.set(library, performance.now() + CHECK_INTERVAL);
    } catch (error) {
      if (/NOPERM/.test(String(error))) this.due.set(library, Infinity); // further attempts would only fill the ACL log
    }
  }
}

/**
 * Calls functions, and loads their library if the server has an older one or lacks the function.
 * `progress` is told of each reply after which a call is still to be sent.
 */
export function connect(client: RedisClient, progress: () => void, warn: (message: string, error: unknown) => void = () => {}): Call {
  const checks = new VersionChecks(client, progress, warn);
  const libraryOf = new Map(Object.entries(libraries).flatMap(([library, l]) => l.functions.map((name) => [name, library] as const)));
  const loading = new Map<string, Promise<void>>(); // one load at a time; the others wait for it
  const send = callsOver(client, '', async (name) => {
    const library = libraryOf.get(name);
    if (!library) return false;
    progress();
    let loaded = loading.get(library);
    if (!loaded) loading.set(library, (loaded = load(client, [library]).finally(() => loading.delete(library))));
    await loaded;
    return true;
  });
  const call: Call = async (name, ...rest) => {
    const library = libraryOf.get(name);
    if (!library) return send(name, ...rest);
    const check = checks.before(library);
    if (check) await check;
    const reply = await send(name, ...rest);
    checks.answered(library);
    return reply;
  };
  call.watch = send.watch!;
  call.command = send.command!;
  return call;
}
