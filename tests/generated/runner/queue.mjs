import { setTimeout } from 'node:timers/promises';

/** scenarios/worker.txt describes the payloads. */
async function handle(redis, job, signal) {
  await redis.rpush('ran', `${job.id}:${job.try}`);
  if (job.payload === 'fail') throw new Error('planted');
  while (job.payload === 'hold' && !(await redis.exists('finish'))) {
    if (signal.aborted) {
      await redis.rpush('told', job.id);
      throw signal.reason;
    }
    await setTimeout(5);
  }
}

export default {
  'connect.queue': (evald, { name }) => evald.queue(name),
  'queue.add': (queue, { id, payload = 'payload', ...options }) =>
    queue.add(id, payload, { maxTries: 2, ...options }).then(
      (added) => (added ? 'added' : 'duplicate'),
      (error) => (error.name === 'DeadError' ? 'dead' : Promise.reject(error)),
    ),
  'queue.claim': async (queue) => (await queue.claim(1, 1000))[0],
  'queue.ack': (queue, job) => queue.ack(job).then(() => true, (error) => (error.name === 'LostError' ? false : Promise.reject(error))),
  'queue.inspect': (queue) => queue.inspect(),
  'queue.dead': (queue, { offset }) => queue.dead(offset),
  'queue.retry': (queue, { id }) => queue.retry(id, 1),
  'queue.redrive': (queue) => queue.redrive(100, 1),
  'connect.worker': (evald, { name, ...options }) =>
    evald.queue(name).work((job, signal) => handle(evald.client, job, signal), { checkInterval: 3_600_000, ...options }),
  'worker.stop': (worker, options) => worker.stop(options),
  'worker.drain': (worker) => void worker.stop(),
};
