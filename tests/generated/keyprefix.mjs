// Uses every route to the server over ioredis with a keyPrefix. Usage: keyprefix.mjs PORT
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { Evald, functions } from '../../clients/ts/dist/esm/index.js';

const { Redis, Cluster } = createRequire(new URL('../../clients/ts/', import.meta.url))('ioredis');
const node = { host: '127.0.0.1', port: Number(process.argv[2]) }, keyPrefix = 'live:', admin = new Redis(node);
const clients = {
  plain: () => new Redis({ ...node, keyPrefix }),
  pipelining: () => new Redis({ ...node, keyPrefix, enableAutoPipelining: true }),
  cluster: () => new Cluster([node], { keyPrefix }),
  'cluster with redisOptions': () => new Cluster([node], { redisOptions: { keyPrefix }, enableAutoPipelining: true }),
  sentinel: () => new Redis({ name: 'mymaster', sentinels: [{ ...node, port: node.port + 20000 }], keyPrefix }),
};
for (const [kind, connect] of Object.entries(clients)) {
  await admin.flushall();
  const client = connect(), evald = new Evald(client, { prefix: 'shop' });
  await new functions.Util(functions.over(client, { prefix: 'shop' })).command('INCRBY', 'generated', 2);
  await evald.command('INCRBY', 'package', 3);
  assert.deepEqual([await admin.get('live:shop:generated'), await admin.get('live:shop:package')], ['2', '3'], kind);

  const board = evald.board('g', 'top');
  await board.submit('ann', 1);
  for await (const rows of board.watch(2)) {
    if (rows.length === 2) break;
    await board.submit('bob', 2);
  }

  // Only a wake-up can start the second job.
  const queue = evald.queue('w');
  let ran;
  const worker = queue.work(() => ran(), { checkInterval: 3_600_000 });
  for (const payload of ['text', Buffer.from([255])]) {
    await Promise.all([new Promise((resolve) => (ran = resolve)), queue.add(String(payload.length), payload)]);
    while ((await queue.inspect()).next !== -1);
  }
  await worker.stop();
  await evald.cache({ name: 'c', timeout: 60_000 }).set('k', 1);
  await evald.balance('').topUp('pay', 1); // the client must find a slot for its keys, which have no hash tag

  assert.deepEqual((await admin.keys('*')).filter((key) => !key.startsWith('live:shop:') || key.includes('live:', 1)), [], kind);
}
console.log(`${Object.keys(clients).length} calls`);
process.exit();
