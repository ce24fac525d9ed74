// An aborted acquisition gives back what its request takes, however late that runs.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, before, it } from 'node:test';
import Redis from 'ioredis';
import { Evald } from 'evald';

const redis = new Redis(process.env.REDIS_URL);
const direct = new Evald(redis);
before(() => direct.load());
after(() => redis.disconnect());

const ttl = 3_600_000;
const kinds = {
  mutex: (evald, name, options) => evald.mutex(name, { ttl }).acquire(options),
  semaphore: (evald, name, options) => evald.semaphore(name, 1, { ttl }).acquire(options),
  election: (evald, name, options) => evald.election(name, { ttl }).campaign(options),
};

for (const [kind, acquire] of Object.entries(kinds)) {
  it(`${kind}: the request runs after the abort, and the release finds the queue full`, async () => {
    const stop = new AbortController();
    const name = randomUUID();
    let granted;
    const taken = new Promise((resolve) => (granted = resolve));
    let full = false;
    const evald = new Evald({
      async call(...words) {
        if (/_release|_resign/.test(words[1]) && full) {
          full = false;
          throw new Error('The queue is full');
        }
        if (!/_acquire|_campaign/.test(words[1])) return redis.call(...words);
        await redis.ping();
        stop.abort();
        for (let i = 0; i < 5; i++) await redis.ping(); // a release that does not wait gets ahead
        const reply = await redis.call(...words);
        full = true;
        granted();
        return reply;
      },
    });
    await evald.functions.lock.lockRelease({ lock: name, token: 'none' }); // other writes wait for a client's first
    await assert.rejects(acquire(evald, name, { signal: stop.signal }), { name: 'AbortError' });
    await taken;
    await (await acquire(direct, name, { timeout: 60_000 })).release();
  });
}
