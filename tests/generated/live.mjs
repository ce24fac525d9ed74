// Prints each update of a board, as live_test.go describes. Usage: live.mjs plain|cluster ADDRESS
import { createRequire } from 'node:module';
import { Evald, functions } from '../../clients/ts/dist/esm/index.js';

const [mode, address] = process.argv.slice(2), url = `redis://${address}`, cluster = mode === 'cluster';
const load = createRequire(new URL('../../clients/ts/', import.meta.url)), io = load('ioredis'), redis = load('redis');
const ioredis = (options) => (cluster ? new io.Cluster([url], options) : new io.Redis(url, options)).on('error', () => {});
const nodeRedis = (cluster ? redis.createCluster({ rootNodes: [{ url }] }) : redis.createClient({ url })).on('error', () => {});
const keys = { board: 'lb:{größe}:top', info: 'lb:{größe}:top:info' };
const typed = new functions.Leaderboard(functions.over(ioredis({ keyPrefix: 'app:' })));

try {
  for await (const top of typed.watchLbTop({ ...keys, count: 0 })) console.log(top);
} catch (error) {
  console.log('ts-error', error.message);
}
const aborted = new AbortController();
for await (const top of typed.watchLbTop(keys, aborted)) setTimeout(() => aborted.abort(top), 10);

async function board(name, client) {
  for await (const rows of new Evald(client, { prefix: 'app' }).board('größe', 'top').watch(1)) console.log(name, rows[0].score);
}
async function generated() {
  for await (const top of typed.watchLbTop(keys)) console.log('ts-generated', top.rows[0].score);
}
await Promise.all([board('ioredis', ioredis()), board('node-redis', await nodeRedis.connect()), generated()]);
