// Uses node-redis through Sentinel until the input ends. See sentinel_linux_test.go.
import { setTimeout } from 'node:timers/promises';
import { createSentinel } from 'redis';

const [snippet, addresses] = process.argv.slice(2);
/** @type {{host: string, port: number}[]} */
const sentinels = JSON.parse(addresses);
const safeFirst = { name: 'mymaster', sentinelRootNodes: [...sentinels.slice(1), sentinels[0]] };
const clients = {
  defaults: createSentinel(safeFirst),
  replicas: createSentinel({ ...safeFirst, replicaPoolSize: 1 }),
  documented: new Function('createSentinel', 'sentinels', `${snippet}; return sentinel;`)(createSentinel, sentinels),
};

process.stdin.on('end', () => process.exit()).resume();
await Promise.all(Object.entries(clients).map(async ([kind, client]) => {
  client.on('error', () => {});
  await client.connect();
  for (;;) {
    const began = Date.now();
    const calls = kind === 'replicas' ? Promise.all([1, 2, 3, 4].map(() => client.get('k'))) : client.incr(`node-redis/${kind}`);
    await Promise.race([calls.then(() => console.log(`node-redis/${kind} ${began}`), () => {}), setTimeout(500)]);
    await setTimeout(50);
  }
}));
