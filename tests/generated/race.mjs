// One of three processes in different languages that want the same lock and the same limits. race_test.go starts it.
import Redis from 'ioredis';
import { Evald } from 'evald';

const redis = new Redis(process.env.REDIS_URL);
const evald = new Evald(redis);
const workers = Number(process.env.WORKERS);
const together = (work) => Promise.all(Array.from({ length: workers }, work));

await evald.load();
await redis.rpush('ready', 'ts');
await redis.duplicate().blpop('start', 60);

const hour = 3_600_000;
const limits = {
  gcra: { count: 1, period: hour, burst: 50 },
  fixed: { algorithm: 'fixed', limit: 50, window: hour },
  log: { algorithm: 'sliding_log', limit: 50, window: hour },
  bucket: { algorithm: 'token_bucket', capacity: 50, refill: 1, interval: hour },
};
for (const [name, limit] of Object.entries(limits)) {
  await together(async () => {
    for (let i = 0; i < 10; i++) if ((await evald.limiter({ name: 'race', ...limit }).take(name)).allowed) await redis.incr(`admitted:${name}`);
  });
}

await together(async () => {
  for (let i = 0; i < 10; i++) {
    await evald.mutex('race').run(async ({ fence }) => {
      const count = Number(await redis.get('count'));
      await redis.rpush('fences', fence);
      await redis.set('count', count + 1);
    });
  }
});
process.exit();
