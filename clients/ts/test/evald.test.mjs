// Tests of the package as users get it: built, over every client, against the server at REDIS_URL.
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { after, describe, it } from 'node:test';
import Redis from 'ioredis';
import { createClient, createCluster } from 'redis';
import { ConflictError, Evald, LostError, TakenError } from 'evald';
import { fastifyRateLimit, rateLimit, sessionStore } from 'evald/http';

const url = process.env.REDIS_URL;
const cluster = process.env.REDIS_CLUSTER;
const ioredis = cluster ? new Redis.Cluster([url]) : new Redis(url);
const node = await (cluster ? createCluster({ rootNodes: [{ url }] }) : createClient({ url })).connect();
after(async () => {
  ioredis.disconnect();
  await node.close();
});

let names = 0;
const name = () => `ts-${process.pid}-${++names}`;

for (const [client, evald] of Object.entries({ ioredis: new Evald(ioredis), redis: new Evald(node) })) {
  describe(client, () => {
    it('loads functions that the server lacks', async () => {
      await ioredis.call('FUNCTION', 'FLUSH');
      const counts = Array.from({ length: 20 }, () => evald.functions.util.dedupSeen({ seen: name(), id: 'x', ttl: 1000 }));
      assert.deepEqual(new Set(await Promise.all(counts)), new Set([true]));
    });

    it('queues: new jobs wake a worker', { timeout: 60_000 }, async () => {
      const queue = evald.queue(name());
      assert.throws(() => queue.work(() => {}, { concurrency: 0 }), RangeError);
      let ran;
      const worker = queue.work((job) => ran(job.id), { checkInterval: 3_600_000 });
      try {
        for (const id of ['a', 'b', 'c']) {
          const next = new Promise((resolve) => (ran = resolve));
          await queue.add(id, 'payload');
          assert.equal(await next, id);
          while ((await queue.inspect()).leased > 0);
        }
      } finally {
        await worker.stop();
      }
    });

    it('locks: one at a time, with growing fences', async () => {
      const mutex = evald.mutex(name(), { ttl: 60_000 });
      let inside = 0;
      const fences = [];
      await Promise.all(Array.from({ length: 8 }, () => mutex.run(async ({ fence }) => {
        assert.equal(++inside, 1);
        fences.push(fence);
        await new Promise((resolve) => setTimeout(resolve, 5));
        inside--;
      })));
      assert.equal(fences.length, 8);
      assert.ok(fences.every((fence, i) => Number.isSafeInteger(fence) && fence > (fences[i - 1] ?? 0)), String(fences));
      const lock = await mutex.tryAcquire();
      assert.equal(await mutex.tryAcquire(), null);
      await assert.rejects(mutex.acquire({ timeout: 20 }), TakenError);
      await assert.rejects(mutex.acquire({ signal: AbortSignal.timeout(20) }), { name: 'TimeoutError' });
      await lock.release();
      await assert.rejects(lock.release(), LostError);
    });

    it('locks: a held lock renews itself, and a lost one ends its signal', { timeout: 60_000 }, async () => {
      const key = name();
      const mutex = evald.mutex(key, { ttl: 2000 });
      const work = mutex.run(async ({ signal }) => {
        await new Promise((resolve) => setTimeout(resolve, 4300));
        assert.equal(signal.aborted, false);
        const aborted = new Promise((resolve) => signal.addEventListener('abort', resolve)); // it can precede DEL's reply
        await ioredis.del(`lock:{${key}}`);
        await aborted;
        assert.ok(signal.reason instanceof LostError);
      });
      await assert.rejects(work, LostError);
    });

    it('limits by every algorithm', async () => {
      for (const rule of [
        { count: 3, period: 3_600_000, burst: 3 },
        { algorithm: 'fixed', limit: 3, window: 3_600_000 },
        { algorithm: 'sliding_log', limit: 3, window: 3_600_000 },
        { algorithm: 'sliding_counter', limit: 3, window: 3_600_000 },
        { algorithm: 'token_bucket', capacity: 3, refill: 1, interval: 3_600_000 },
      ]) {
        const limiter = evald.limiter({ name: 'test', ...rule });
        const id = name();
        const taken = [];
        for (let i = 0; i < 4; i++) taken.push(await limiter.take(id));
        assert.deepEqual(taken.map((d) => d.allowed), [true, true, true, false], rule.algorithm);
        assert.deepEqual(taken.map((d) => d.remaining), [2, 1, 0, 0]);
        assert.ok(taken[3].retryAfter > 0 && taken[3].retryAfter < Infinity);
        assert.equal((await limiter.take(id, 4)).retryAfter, Infinity);
        await limiter.reset(id);
        assert.equal((await limiter.take(id)).allowed, true);
      }
    });

    it('ranks', async () => {
      const board = evald.board(name(), 'week', { order: 'asc', ranks: 'dense', ties: 'first', expireAt: new Date(Date.now() + 60_000) });
      assert.deepEqual(await board.top(), []);
      assert.deepEqual(await board.submit('ann', 61.5, { meta: 'Ann' }), { applied: true, score: 61.5, rank: 1, previous: null, total: 1 });
      await board.submit('cid', 60);
      await board.submit('bob', 60);
      assert.equal((await board.submit('bob', 70)).applied, false);
      assert.deepEqual(await board.top(), [
        { rank: 1, member: 'cid', score: 60, meta: null },
        { rank: 1, member: 'bob', score: 60, meta: null },
        { rank: 2, member: 'ann', score: 61.5, meta: 'Ann' },
      ]);
      assert.deepEqual(await board.rank('ann'), { rank: 2, score: 61.5, total: 3, beats: 0 });
      assert.deepEqual([await board.strictlyBeats('bob'), await board.strictlyBeats('eve')], [0.5, null]);
      assert.equal(await board.rank('eve'), null);
      assert.equal((await board.around('bob', 1, 1)).index, 1);
      assert.equal(await board.around('eve'), null);
      assert.equal((await board.page(2, 5)).rows.length, 1);
      assert.equal(await board.remove('ann', 'eve'), 1);
    });

    it('keeps sessions', async () => {
      const sessions = evald.sessions({ name: 'test', max: 2 });
      const user = name();
      const first = await sessions.create(user, { theme: 'dark' });
      const read = await sessions.get(first.token);
      assert.deepEqual(read.fields, { theme: 'dark' });
      const changed = await sessions.update(read, { cart: '3', theme: null });
      assert.deepEqual((await sessions.get(first.token)).fields, { cart: '3' });
      await assert.rejects(sessions.update(read, { cart: '4' }), ConflictError);
      const rotated = await sessions.rotate(changed);
      assert.notEqual(rotated.token, first.token);
      assert.equal((await sessions.get(first.token)).id, rotated.id);
      await sessions.create(user);
      assert.deepEqual((await sessions.create(user)).ended, [rotated.id]);
      assert.equal(await sessions.get(rotated.token), null);
      assert.equal((await sessions.list(user)).length, 2);
      assert.equal(await sessions.destroyAll(user), 2);
      assert.equal(await sessions.get('{x}.y'), null);
      assert.equal(await sessions.destroy('no token'), false);
    });

    it('caches: one of many loads', async () => {
      const caches = [1, 2, 3].map(() => evald.cache({ name: 'test', timeout: 60_000 })); // as in three processes
      const key = name();
      let loads = 0;
      const load = async () => {
        await new Promise((resolve) => setTimeout(resolve, 20));
        return { n: ++loads };
      };
      const got = await Promise.all(Array.from({ length: 30 }, (_, i) => caches[i % 3].get(key, load)));
      assert.equal(loads, 1);
      assert.deepEqual(got[29], { n: 1 });
      await caches[0].invalidate(key);
      assert.deepEqual(await caches[1].get(key, load), { n: 2 });
      await assert.rejects(caches[0].get(name(), async () => { throw new Error('no source'); }), /no source/);
      const absent = name();
      assert.equal(await caches[0].get(absent, async () => undefined), undefined);
      assert.equal(await caches[0].get(absent, load), undefined);
    });
  });
}

describe('web servers', () => {
  const evald = new Evald(ioredis);
  const limiter = evald.limiter({ name: 'test', count: 1, period: 3_600_000 });

  /** Calls a server twice, and returns what the limit said. */
  async function twice(address) {
    const out = [];
    for (let i = 0; i < 2; i++) {
      const r = await fetch(address);
      out.push([r.status, r.headers.get('ratelimit-remaining'), r.headers.get('retry-after')]);
    }
    return out;
  }

  it('limits in Express', async () => {
    const express = (await import('express')).default;
    const id = name();
    const app = express().use(rateLimit(limiter, { key: () => id, timeout: 60_000 })).get('/', (_req, res) => void res.send('hello'));
    const server = app.listen(0, '127.0.0.1');
    await new Promise((resolve) => server.once('listening', resolve));
    assert.deepEqual(await twice(`http://127.0.0.1:${server.address().port}`), [[200, '0', null], [429, '0', '3600']]);
    server.close();
  });

  it('limits in Fastify', async () => {
    const app = (await import('fastify')).default();
    const id = name();
    app.addHook('onRequest', fastifyRateLimit(limiter, { key: () => id, timeout: 60_000 }));
    app.get('/', async () => 'hello');
    assert.deepEqual(await twice(await app.listen({ host: '127.0.0.1', port: 0 })), [[200, '0', null], [429, '0', '3600']]);
    await app.close();
  });

  it('gives requests without an address one limit', async () => {
    const hook = fastifyRateLimit(evald.limiter({ name: name(), count: 1, period: 3_600_000 }), { timeout: 60_000 });
    const reply = { headers() {}, code: (status) => ({ send: () => status }) };
    assert.deepEqual([await hook({}, reply), await hook({}, reply)], [undefined, 429]);
  });

  it('lets requests pass when the limit cannot be asked, unless told otherwise', async () => {
    const broken = { take: async () => { throw new Error('no server'); } };
    const status = async (options) => {
      let code = 200;
      await rateLimit(broken, options)({ ip: 'a' }, { set() {}, status: (s) => ((code = s), { send() {} }) }, () => {});
      return code;
    };
    assert.equal(await status(), 200);
    assert.equal(await status({ onError: () => false }), 503);
  });

  it('stores the sessions of express-session, and brings none back', async () => {
    const session = (await import('express-session')).default;
    const express = (await import('express')).default;
    const store = sessionStore(session.Store, evald, { name: 'test' });
    const app = express().use(session({ store, secret: 'test', resave: false, saveUninitialized: false }));
    app.get('/count', (req, res) => void res.send(String((req.session.count = (req.session.count ?? 0) + 1))));
    app.get('/slow', async (req, res) => {
      req.session.count = 100;
      await store.destroy(req.sessionID); // another request logs out meanwhile
      await new Promise((resolve) => setTimeout(resolve, 20));
      res.send('saved');
    });
    const server = app.listen(0, '127.0.0.1');
    await new Promise((resolve) => server.once('listening', resolve));
    const at = `http://127.0.0.1:${server.address().port}`;
    const first = await fetch(`${at}/count`);
    const cookie = first.headers.get('set-cookie').split(';')[0];
    const get = async (path) => (await fetch(at + path, { headers: { cookie } })).text();
    assert.deepEqual([await first.text(), await get('/count'), await get('/count')], ['1', '2', '3']);
    await get('/slow');
    assert.equal(await get('/count'), '1');
    server.close();
  });
});

it('is a CommonJS module, too', () => {
  assert.equal(typeof createRequire(import.meta.url)('evald').Evald, 'function');
});

it('does not repeat work whose response is not text', async () => {
  const evald = new Evald(ioredis), key = name();
  await assert.rejects(evald.idempotent(key, 'f', () => ({ status: 201, body: { paid: true } })), { name: 'NotStoredError' });
  assert.deepEqual(await evald.idempotent(key, 'f', () => assert.fail('it ran again')), { status: '201', body: '' });
});
