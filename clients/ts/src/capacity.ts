/**
 * Finds out whether the server is at maxclients. Such a server sends an error and closes the connection, but drivers write first, and
 * so often see only a reset, or reconnect without failing their commands. A connection that sends nothing gets the error itself.
 */
import { connect } from 'node:net';

const TIMEOUT = 500;

interface Address {
  host?: string | undefined;
  port?: number | undefined;
  path?: string | undefined;
  tls?: unknown;
}

/** The options of a client of either driver. */
interface Options extends Address {
  url?: string;
  socket?: Address;
  sentinels?: unknown;
  redisOptions?: Address;
}

/** What the drivers' clients and clusters show of their servers. */
interface Driver {
  options?: Options;
  nodes?(role: 'master'): Driver[];
  startupNodes?: (string | number | Address)[];
  masters?: readonly Address[];
  _options?: { defaults?: Options; rootNodes?: Options[] };
}

/** Reads a startup node: a URL, HOST:PORT, a port or an address. */
function seed(node: string | number | Address): Address {
  if (typeof node !== 'string') return typeof node === 'number' ? { port: node } : node;
  const { hostname, port, protocol } = new URL(node.includes('://') ? node : `redis://${node}`);
  return { host: hostname.replace(/^\[|\]$/g, ''), port: Number(port || 6379), ...(protocol === 'rediss:' && { tls: true }) };
}

/** A cluster client that was always refused knows only its startup nodes. */
function addresses(client: Driver): Address[] {
  const { options } = client;
  if (client.masters) {
    const { defaults, rootNodes = [] } = client._options ?? {};
    const seeds = rootNodes.map(({ url, socket }) => ({ ...socket, ...(url && seed(url)) }));
    return [...client.masters.map(({ host, port }) => ({ host, port, tls: defaults?.socket?.tls })), ...seeds];
  }
  if (typeof client.nodes === 'function') {
    const seeds = (client.startupNodes ?? []).map((node) => ({ tls: options?.redisOptions?.tls, ...seed(node) }));
    return [...client.nodes('master').flatMap(addresses), ...seeds];
  }
  return options && !options.sentinels ? [options.socket ?? options] : [];
}

/** Resolves if the server refuses a connection because of maxclients, and rejects otherwise. */
function refusal({ host = 'localhost', port = 6379, path, tls }: Address): Promise<void> {
  return new Promise((resolve, reject) => {
    const socket = connect({ ...(path ? { path } : { host, port }), timeout: TIMEOUT }).unref();
    let text = '';
    let closesHandshake = false; // with TLS, a full server closes the connection without a word
    socket.on('connect', () => {
      closesHandshake = Boolean(tls);
      if (!tls) socket.end(); // a server with room then closes the connection at once
    });
    socket.on('data', (data) => (text += data.toString()));
    socket.on('timeout', () => {
      closesHandshake = false;
      socket.destroy();
    });
    socket.on('error', () => {});
    socket.on('close', () => (closesHandshake || text.startsWith('-ERR max number of clients') ? resolve() : reject(new Error())));
  });
}

/** Returns a function that tells whether a server of the client is at maxclients. Simultaneous callers share one inquiry. */
export function capacity(client: object): () => Promise<boolean> {
  const ask = async () => Promise.any(addresses(client as Driver).map(refusal));
  let current: Promise<boolean> | undefined;
  const inquire = () => (current ??= ask().then(() => true, () => false).finally(() => (current = undefined)));
  // The "no" of an inquiry that began earlier does not count: it may have spent its whole timeout in a stall of the server.
  return async () => (await current) === true || inquire();
}
