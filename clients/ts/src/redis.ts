/** The connection to the server: over ioredis or redis (node-redis), to one server or to a cluster. */
import { libraries, over, UnknownOutcomeError, type Call } from './functions.js';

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

/** A cluster of the package redis. */
export interface NodeRedisCluster<Node = never> {
  sendCommand(firstKey: string | undefined, isReadonly: boolean | undefined, args: string[]): Promise<unknown>;
  masters: readonly Node[];
  nodeClient(node: Node): Promise<NodeRedis> | NodeRedis;
}

// eslint-disable-next-line @typescript-eslint/no-explicit-any -- the type of a node is the package's own
export type RedisClient = Ioredis | NodeRedis | NodeRedisCluster<any>;

type Send = (args: string[]) => Promise<unknown>;

/** Returns a sender for every primary: functions belong to a node. */
async function primaries(client: RedisClient): Promise<Send[]> {
  if ('call' in client) {
    const nodes = typeof client.nodes === 'function' ? client.nodes('master') : [client];
    return nodes.map((node) => (args) => node.call(args[0]!, ...args.slice(1)));
  }
  if ('masters' in client) {
    const nodes = await Promise.all(client.masters.map((master) => client.nodeClient(master)));
    return nodes.map((node) => (args) => node.sendCommand(args));
  }
  return [(args) => client.sendCommand(args)];
}

/** Loads libraries on every primary, in place of other versions. */
export async function load(client: RedisClient, names = Object.keys(libraries)): Promise<void> {
  for (const send of await primaries(client)) {
    for (const name of names) await send(['FUNCTION', 'LOAD', 'REPLACE', libraries[name]!.source]);
  }
}

/** Calls functions. If the server lacks one, the call cannot have run: that is reported to `onMissing`, and the library is loaded. */
export function connect(client: RedisClient, onMissing: () => void): Call {
  const send = over(client);
  const loading = new Map<string, Promise<void>>(); // one load at a time; the others wait for it
  const call: Call = async (name, keys, args, reads) => {
    try {
      return await send(name, keys, args, reads);
    } catch (error) {
      const library = Object.keys(libraries).find((l) => libraries[l]!.functions.includes(name));
      if (!library || error instanceof UnknownOutcomeError || !/Function not found/.test(String(error))) throw error;
      onMissing();
      let loaded = loading.get(library);
      if (!loaded) loading.set(library, (loaded = load(client, [library]).finally(() => loading.delete(library))));
      await loaded;
      return send(name, keys, args, reads);
    }
  };
  call.watch = send.watch!;
  return call;
}
