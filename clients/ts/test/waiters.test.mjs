// Waiters also poll, so only a pause without end shows that a release wakes them.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import Redis from 'ioredis';
import { createClient } from 'redis';
import { Evald } from '../dist/esm/index.js';

const url = process.env.REDIS_URL;
const drivers = {
  ioredis: () => new Redis(url),
  redis: () => createClient({ url }).connect(),
  'redis with RESP3': () => createClient({ url, RESP: 3 }).connect(),
};

for (const [driver, connect] of Object.entries(drivers)) {
  test(`a release wakes the next waiter: ${driver}`, { timeout: 60_000 }, async (t) => {
    const client = await connect();
    t.after(() => client.quit());
    const evald = new Evald(client, { prefix: `waiters-${process.pid}-${driver}` });
    const semaphore = evald.semaphore('db', 1, { ttl: 600_000 });
    const lock = await semaphore.acquire();
    const waiter = evald.waiters.join(semaphore.wake, 'next');
    t.after(() => waiter.close());
    const attempt = { ...semaphore.keys, ...semaphore.waiterKeys, id: 'next', max: 1, weight: 1, lease: 1000, heartbeat: 600_000 };
    assert.equal((await evald.functions.lock.semAcquire(attempt)).held, false);
    await Promise.all([waiter.pause(600_000, t.signal), lock.release()]);
    assert.equal((await evald.functions.lock.semAcquire(attempt)).held, true);
  });
}
