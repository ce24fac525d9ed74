// What the rate limit middleware takes for an outage. The bursts that all clients share are in tests/generated/scenarios.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { createRequire } from 'node:module';
import { it } from 'node:test';
import { fileURLToPath } from 'node:url';
import { buildSync } from 'esbuild';
import Redis from 'ioredis';
import { rateLimit } from 'evald/http';

const allowed = { allowed: true, limit: 1, remaining: 0, retryAfter: 0, resetAfter: 0 };
const denied = { ...allowed, allowed: false };
const never = () => new Promise(() => {});
const soon = (value) => new Promise((resolve) => setImmediate(resolve, value));
const standIn = (take, options) => rateLimit({ take }, options);

function status(limit, ip = '192.0.2.1') {
  return new Promise((resolve) => {
    limit({ ip }, { set() {}, status: (code) => ({ send: () => resolve(code) }) }, (error) => resolve(error ? 500 : 200));
  });
}

/** Returns this package and both drivers, from one minified bundle. */
function minified() {
  const contents = `export { Evald } from 'evald'; export { rateLimit } from 'evald/http';
    export { Redis } from 'ioredis'; export { createClient } from 'redis';`;
  const stdin = { contents, resolveDir: fileURLToPath(new URL('.', import.meta.url)) };
  const { outputFiles } = buildSync({ stdin, bundle: true, minify: true, platform: 'node', write: false, logLevel: 'error' });
  const module = { exports: {} };
  new Function('module', 'exports', 'require', outputFiles[0].text)(module, module.exports, createRequire(import.meta.url));
  return module.exports;
}

it("a minified bundle tells the server's errors from outages", async (t) => {
  const bundle = minified();
  const admin = new Redis(process.env.REDIS_URL);
  const url = Object.assign(new URL(process.env.REDIS_URL), { username: randomUUID(), password: 'secret' });
  await admin.call('ACL', 'SETUSER', url.username, 'on', '>secret', '+@all', '~rl:open:*');
  const clients = { ioredis: new bundle.Redis(url.href), redis: await bundle.createClient({ url: url.href }).connect() };
  t.after(async () => {
    clients.ioredis.disconnect();
    clients.redis.destroy();
    await admin.call('CONFIG', 'SET', 'maxmemory', '0');
    await admin.call('ACL', 'DELUSER', url.username);
    admin.disconnect();
  });
  for (const [driver, client] of Object.entries(clients)) {
    const evald = new bundle.Evald(client, { logger: { warn() {} } });
    const limiter = (name) => evald.limiter({ name, count: 1, period: 3_600_000 });
    const [open, forbidden] = ['open', 'forbidden'].map((name) => bundle.rateLimit(limiter(name), { timeout: 60_000 }));
    const [id, list] = [randomUUID(), randomUUID()];
    await admin.lpush(`rl:open:gcra:{${list}}`, 'wrong type');
    assert.deepEqual([await status(open, id), await status(open, id)], [200, 429], driver);
    assert.equal(await status(forbidden), 500, `${driver}: NOPERM`);
    assert.equal(await status(open, list), 500, `${driver}: WRONGTYPE`);
    await assert.rejects(limiter('forbidden').take(id), { message: /^NOPERM/ }, driver);
    await admin.call('CONFIG', 'SET', 'maxmemory', '1');
    assert.equal(await status(open, randomUUID()), 200, `${driver}: OOM`);
    await admin.call('CONFIG', 'SET', 'maxmemory', '0');
  }
});

it('a stalled event loop is no outage', async () => {
  const limit = standIn(async (_, cost) => {
    if (cost === 0) return never();
    for (const end = performance.now() + 300; performance.now() < end; );
    for (let i = 0; i < 5; i++) await soon();
    return denied;
  }, { timeout: 200 });
  assert.equal(await status(limit), 429);
});

it('a dropped connection is an outage only if the server is gone', async (t) => {
  t.mock.method(console, 'warn', () => {});
  const lost = () => Promise.reject(new Error('outcome unknown: read ECONNRESET'));
  assert.equal(await status(standIn((_, cost) => (cost ? lost() : soon(allowed)))), 503);
  assert.equal(await status(standIn(lost, { timeout: 50 })), 200);
});

it('a silent shard is an outage while others reply', async (t) => {
  t.mock.method(console, 'warn', () => {});
  const limit = standIn((id) => (id === 'silent' ? never() : soon(denied)), { timeout: 100 });
  let result;
  void status(limit, 'silent').then((code) => (result = code));
  while (!result) assert.equal(await status(limit, 'healthy'), 429);
  assert.equal(result, 200);
});

it('the breaker of an old outage lets no burst pass', async (t) => {
  t.mock.method(console, 'warn', () => {});
  let take = never;
  const limit = standIn(() => take(), { timeout: 100 });
  const burst = async () => new Set(await Promise.all(Array.from({ length: 20 }, () => status(limit))));
  assert.deepEqual(await burst(), new Set([200]));
  take = () => soon(denied);
  const now = performance.now.bind(performance);
  t.mock.method(performance, 'now', () => now() + 60_000);
  assert.deepEqual(await burst(), new Set([429]));
});
