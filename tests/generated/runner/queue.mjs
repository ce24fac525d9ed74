import { setTimeout } from 'node:timers/promises';

const PUSH = "#!lua flags=allow-oom\nreturn redis.call('RPUSH', KEYS[1], ARGV[1])";
const hexOf = (job) => Buffer.from(job.bytes).toString('hex');

/** scenarios/worker.txt describes the payloads. */
async function handle(redis, job, signal) {
  const push = (key, value) => (redis.call ? redis.eval(PUSH, 1, key, value) : redis.eval(PUSH, { keys: [key], arguments: [value] }));
  await push('ran', `${job.id}:${job.try}`);
  if (job.id === 'bin') await push('hex', hexOf(job));
  if (job.payload === 'fail') throw new Error('planted');
  if (job.payload === 'exit') throw undefined;
  if (job.payload === 'odd') throw Object.create(null);
  if (job.payload === 'lazy') return (async function* () {})();
  while (['hold', 'yield', 'deaf'].includes(job.payload) && !Number(await redis.exists('finish'))) {
    if (signal.aborted && job.payload !== 'deaf') {
      await push('told', job.id);
      if (job.payload === 'yield') return;
      throw signal.reason;
    }
    await setTimeout(5);
  }
}

export default {
  'connect.queue': (evald, { name }) => evald.queue(name),
  'queue.add': (queue, { id, payload = 'payload', hex, ...options }) =>
    queue.add(id, hex ? Buffer.from(hex, 'hex') : payload, { maxTries: 2, ...options }).then(
      (added) => (added ? 'added' : 'duplicate'),
      (error) => (error.name === 'DeadError' ? 'dead' : Promise.reject(error)),
    ),
  'queue.claim': async (queue) => (await queue.claim(1, 1000))[0],
  'queue.ack': (queue, job) => queue.ack(job).then(() => true, (error) => (error.name === 'LostError' ? false : Promise.reject(error))),
  'queue.inspect': (queue) => queue.inspect(),
  'queue.dead': async (queue, { offset }) => (await queue.dead(offset)).map((job) => ({ ...job, hex: hexOf(job) })),
  'queue.retry': (queue, { id }) => queue.retry(id, 1),
  'queue.redrive': (queue) => queue.redrive(100, 1),
  'queue.capDead': (queue, { n }) => queue.capDead(n),
  'connect.worker': (evald, { name, ...options }) =>
    evald.queue(name).work((job, signal) => handle(evald.client, job, signal), { checkInterval: 3_600_000, ...options }),
  'worker.stop': (worker, options) => worker.stop(options),
  'worker.drain': (worker) => void worker.stop(),
};
