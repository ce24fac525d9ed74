// Leases through a proxy that goes silent, over every client with its default options.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import net from 'node:net';
import { after, describe, it } from 'node:test';
import Redis from 'ioredis';
import { createClient } from 'redis';
import { Evald, LostError, TakenError } from 'evald';

const target = new URL(process.env.REDIS_URL);
const connection = new Redis(target.href);
const direct = new Evald(connection);
after(() => connection.disconnect());

/** Returns a client behind a proxy. Between silence() and resume() the proxy holds its requests back. */
async function proxied(t, connect) {
  const pairs = [];
  const proxy = net.createServer((from) => {
    const to = net.connect(Number(target.port), target.hostname);
    from.on('error', () => {}).pipe(to.on('error', () => {})).pipe(from);
    pairs.push([from, to]);
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  const client = await connect(`redis://127.0.0.1:${proxy.address().port}`);
  await client.ping();
  t.after(() => {
    if (client.destroy) client.destroy();
    else client.disconnect();
    pairs.flat().forEach((socket) => socket.destroy());
    proxy.close();
  });
  return {
    evald: new Evald(client),
    silence: () => pairs.forEach(([from, to]) => from.unpipe(to)),
    resume: () => pairs.forEach(([from, to]) => from.pipe(to)),
  };
}

describe('a silent server', { concurrency: true, timeout: 20_000 }, () => {
  const clients = { ioredis: (url) => new Redis(url), redis: (url) => createClient({ url }).connect() };
  for (const [client, connect] of Object.entries(clients)) {
    it(`${client}: the holder stops before the next one starts`, async (t) => {
      const { evald, silence } = await proxied(t, connect);
      const name = randomUUID();
      const lock = await evald.mutex(name, { ttl: 1000 }).acquire();
      const { signal } = lock;
      silence();
      await direct.mutex(name).run(() => assert.ok(signal.reason instanceof LostError));
      await assert.rejects(lock.release(), LostError);
    });

    it(`${client}: no work runs under a late grant`, async (t) => {
      const { evald, silence, resume } = await proxied(t, connect);
      silence();
      setTimeout(resume, 300);
      await assert.rejects(evald.mutex(randomUUID(), { ttl: 100 }).run(() => assert.fail('it ran')), LostError);
    });

    it(`${client}: a wait ends`, async (t) => {
      const { evald, silence } = await proxied(t, connect);
      const mutex = evald.mutex(randomUUID(), { ttl: 60_000 });
      silence();
      await assert.rejects(mutex.acquire({ signal: AbortSignal.timeout(20) }), { name: 'TimeoutError' });
      await assert.rejects(mutex.acquire({ timeout: 20 }), TakenError);
    });

    it(`${client}: a set that timed out does not replace a later value`, async (t) => {
      const { evald, silence, resume } = await proxied(t, connect);
      const key = randomUUID();
      const cache = direct.cache({ timeout: 10_000 });
      await evald.cache({ timeout: 10_000 }).set(key, 'first');
      silence();
      await assert.rejects(evald.cache({ timeout: 50 }).set(key, 'old'), { name: 'TimeoutError' });
      await cache.set(key, 'new');
      resume();
      assert.equal(await evald.cache({ timeout: 10_000 }).get(key, async () => 'new'), 'new'); // on the same connection, so after it
    });

    it(`${client}: a cache lease passes on, and the late value is refused`, async (t) => {
      const { evald, silence, resume } = await proxied(t, connect);
      const key = randomUUID();
      const cache = direct.cache({ ttl: 60_000 });
      await evald.cache({ ttl: 60_000, lease: 200 }).get(key, async () => {
        silence();
        await cache.get(key, async () => 'new');
        resume();
        return 'old';
      });
      assert.equal(await cache.get(key, async () => 'missing'), 'new');
    });
  }
});
