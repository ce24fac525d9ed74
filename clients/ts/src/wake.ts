/** Waits for the entries of a wake stream, on a connection of its own: XREAD would block the caller's. */
import { memberOf } from './functions.js';
import { pause, within } from './lock.js';
import type { RedisClient } from './redis.js';
import { Slots } from './slots.js';

/** How long one XREAD blocks, in ms. */
const BLOCK = 4000;
/** How long a worker waits for a reply, in ms. */
export const REQUEST_TIMEOUT = 5000;
/** The ms between attempts to reach the server. */
export const ERROR_PAUSE = 500;

export const silent = (): Error => new DOMException('the server did not reply in time', 'TimeoutError');

/** The methods of both drivers, for one server or a cluster. */
interface Driver {
  duplicate(...options: unknown[]): Driver;
  on(event: 'error', listener: (error: unknown) => void): unknown;
  connect(): Promise<unknown>;
  call?(...words: string[]): Promise<unknown>;
  sendCommand(...args: unknown[]): Promise<unknown>;
  destroy?(): unknown;
  disconnect(): unknown;
  isCluster?: boolean;
  options?: { socket?: object; redisOptions?: object };
  _options?: { defaults?: { socket?: object } };
}

/** Gives `woken` the texts of each entry until `stop` ends. It reads on from the last entry, so it misses none between two reads. */
export async function listen(
  client: RedisClient,
  prefix: string,
  wake: string,
  woken: (texts: string[]) => void,
  failed: (error: unknown) => void,
  stop: AbortSignal,
): Promise<void> {
  const slots = new Slots(client, prefix);
  const warn = (error: unknown) => {
    if (!stop.aborted) failed(error);
  };
  while (!stop.aborted) {
    let connection: Driver | undefined;
    try {
      connection = duplicate(await within<Driver>(memberOf(client), REQUEST_TIMEOUT, silent, stop));
      connection.on('error', warn);
      await within(connection.connect(), REQUEST_TIMEOUT, silent, stop);
      for (let last = '0'; !stop.aborted; ) {
        const [key] = await within(Promise.resolve(slots.locate('queue_add', [wake])), REQUEST_TIMEOUT, silent, stop);
        const texts = textsOf(await within(read(connection, key!, last), BLOCK + REQUEST_TIMEOUT, silent, stop));
        const id = texts.filter((text) => /^\d+-\d+$/.test(text)).at(-1);
        if (id === undefined) continue;
        last = id;
        woken(texts);
      }
    } catch (error) {
      warn(error);
    }
    if (connection) void close(connection).catch(() => {}); // it may be closed already
    await pause(ERROR_PAUSE, stop).catch(() => {});
  }
}

/** Copies a client without its timeouts for replies, which would end every XREAD. */
function duplicate(client: Driver): Driver {
  if (client.call) {
    const untimed = { commandTimeout: undefined, socketTimeout: undefined };
    if (!client.isCluster) return client.duplicate({ lazyConnect: true, ...untimed });
    return client.duplicate([], { lazyConnect: true, redisOptions: { ...client.options?.redisOptions, ...untimed } });
  }
  const untimed = (options?: { socket?: object }) => ({ socket: { ...options?.socket, socketTimeout: undefined } });
  if (!('masters' in client)) return client.duplicate(untimed(client.options));
  const defaults = client._options?.defaults;
  return client.duplicate(defaults && { defaults: { ...defaults, ...untimed(defaults) } });
}

function read(connection: Driver, key: string, last: string): Promise<unknown> {
  const words = ['xread', 'BLOCK', String(BLOCK), 'STREAMS', key, last];
  if (connection.call) return connection.call(...words);
  return 'masters' in connection ? connection.sendCommand(key, false, words) : connection.sendCommand(words);
}

async function close(connection: Driver): Promise<void> {
  await (connection.destroy ? connection.destroy() : connection.disconnect());
}

/** Flattens a reply, whose shape depends on the driver and the protocol. */
function textsOf(reply: unknown): string[] {
  if (typeof reply !== 'object' || reply === null || Buffer.isBuffer(reply)) return [String(reply)];
  const parts: unknown[] = reply instanceof Map ? [...reply.values()] : Object.values(reply);
  return parts.flatMap(textsOf);
}
