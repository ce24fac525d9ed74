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
const connection = new Redis(target.href, { lazyConnect: true });
const direct = new Evald(connection);

/** Returns a client behind a proxy. Between silence() and resume() the proxy holds its requests back. */
async function proxied(connect) {
  const pairs = [];
  const proxy = net.createServer((from) => {
    const to = net.connect(Number(target.port), target.hostname);
    from.on('error', () => {}).pipe(to.on('error', () => {})).pipe(from);
    pairs.push([from, to]);
  });
  await once(proxy.listen(0, '127.0.0.1').unref(), 'listening'); // it must not keep a failed run alive
  const client = await connect(`redis://127.0.0.1:${proxy.address().port}`);
  await client.ping();
  const close = () => {
    if (client.destroy) client.destroy();
    else client.disconnect();
    pairs.flat().forEach((socket) => socket.destroy());
    proxy.close();
  };
  return {
    close,
    evald: new Evald(client),
    silence: () => pairs.forEach(([from, to]) => from.unpipe(to)),
    resume: () => pairs.forEach(([from, to]) => from.pipe(to)),
  };
}

const cases = [];
const add = (name, connect, run) => cases.push({ name, connect, run });

const clients = { ioredis: (url) => new Redis(url), redis: (url) => createClient({ url }).connect() };
for (const [client, connect] of Object.entries(clients)) {
  add(`${client}: the holder stops before the next one starts`, connect, async ({ evald, silence }) => {
    const name = randomUUID();
    const lock = await evald.mutex(name, { ttl: 1000 }).acquire();
    const { signal } = lock;
    silence();
    await direct.mutex(name).run(() => assert.ok(signal.reason instanceof LostError));
    await assert.rejects(lock.release(), LostError);
  });

  add(`${client}: no work runs under a late grant`, connect, async ({ evald, silence, resume }) => {
    silence();
    setTimeout(resume, 300);
    await assert.rejects(evald.mutex(randomUUID(), { ttl: 100 }).run(() => assert.fail('it ran')), LostError);
  });

  add(`${client}: a wait ends`, connect, async ({ evald, silence }) => {
    const mutex = evald.mutex(randomUUID(), { ttl: 60_000 });
    silence();
    await assert.rejects(mutex.acquire({ signal: AbortSignal.timeout(20) }), { name: 'TimeoutError' });
    await assert.rejects(mutex.acquire({ timeout: 20 }), TakenError);
  });

  add(`${client}: a set that timed out does not replace a later value`, connect, async ({ evald, silence, resume }) => {
    const key = randomUUID();
    const cache = direct.cache({ name: 'test', timeout: 10_000 });
    await evald.cache({ name: 'test', timeout: 10_000 }).set(key, 'first');
    silence();
    await assert.rejects(evald.cache({ name: 'test', timeout: 50 }).set(key, 'old'), { name: 'TimeoutError' });
    await cache.set(key, 'new');
    resume();
    assert.equal(await evald.cache({ name: 'test', timeout: 10_000 }).get(key, async () => 'new'), 'new'); // on the same connection, so after it
  });

  add(`${client}: a cache lease passes on, and the late value is refused`, connect, async ({ evald, silence, resume }) => {
    const key = randomUUID();
    const cache = direct.cache({ name: 'test', ttl: 60_000, timeout: 10_000 });
    await evald.cache({ name: 'test', ttl: 60_000, lease: 200 }).get(key, async () => {
      silence();
      await cache.get(key, async () => 'new');
      resume();
      return 'old';
    });
    assert.equal(await cache.get(key, async () => 'missing'), 'new');
  });
}

// createClient blocks the event loop. During the tests, that would use up the connect timeout and the leases of the other clients.
for (const each of cases) each.route = await proxied(each.connect);

describe('a silent server', { concurrency: true, timeout: 20_000 }, () => {
  after(() => {
    connection.disconnect();
    cases.forEach(({ route }) => route.close());
  });
  for (const { name, route, run } of cases) it(name, () => run(route));
});
