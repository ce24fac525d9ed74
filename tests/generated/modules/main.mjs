// Makes calls with a generated client, and prints their results. Usage: main.mjs CLIENT KIND ADDRESS PREFIX CALLS
import { createRequire } from 'node:module';
import { camel } from '../names.mjs';

const [file, kind, address, prefix, calls] = process.argv.slice(2);
const { FunctionError, Lab, over, overHttp, withCallId } = await import(file);
const require = createRequire(new URL('../../../clients/ts/', import.meta.url));
const { Redis, Cluster } = require('ioredis'), redis = require('redis');
const url = `redis://${address}`, dropped = new Set();

/** Drops the first response for each key that has "lost" in it. */
async function lossyFetch(to, init) {
  const response = await fetch(to, init), key = JSON.parse(init.body).find((word) => word.includes('lost'));
  if (!key || dropped.has(key)) return response;
  dropped.add(key);
  throw new TypeError('fetch failed');
}

async function connect() {
  if (kind.startsWith('http')) {
    const options = { token: 'web:secret', prefix, timeout: 60_000, fetch: kind === 'http' ? lossyFetch : fetch };
    return overHttp({ url: `http://${address}`, ...options });
  }
  const exact = { stringNumbers: true }, prefixing = { keyPrefix: `${prefix}:`, enableAutoPipelining: true };
  const client = {
    ioredis: () => new Redis(url, exact),
    'ioredis-prefix': () => new Redis(url, { ...exact, ...prefixing }),
    'ioredis-cluster': () => new Cluster([url], { redisOptions: exact }),
    'ioredis-prefix-cluster': () => new Cluster([url], { redisOptions: exact, ...prefixing }),
    resp2: () => redis.createClient({ url, RESP: 2 }),
    resp3: () => redis.createClient({ url, RESP: 3 }),
    cluster: () => redis.createCluster({ rootNodes: [{ url }] }),
  }[kind]().on('error', () => {});
  if (!client.call) await client.connect();
  return over(client, { prefix: kind.includes('prefix') ? '' : prefix });
}

function input(v, name) {
  if (Array.isArray(v)) return v.map((element) => input(element));
  if (typeof v === 'object') return Object.fromEntries(Object.entries(v).map(([key, value]) => [camel(key), input(value, key)]));
  return name === 'big' ? BigInt(v) : { nan: NaN, inf: Infinity }[v] ?? v;
}

const show = (v) => (v && typeof v === 'object' ? `[${Object.values(v).map(show).join(' ')}]` : String(v));

const call = await connect();
for (const { Method, ID, Args } of JSON.parse(calls)) {
  const result = new Lab(ID ? withCallId(call, ID) : call)[camel(Method)](input(Args));
  console.log(await result.then(show, (error) => (error instanceof FunctionError ? `!declared ${error.code}` : `!${error.message}`)));
}
process.exit();
