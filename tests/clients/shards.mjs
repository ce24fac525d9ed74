// ioredis and BullMQ at their default settings, until standard input ends: shards.mjs HOST:PORT. Any error is fatal.
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import Redis from 'ioredis'
import { Queue, Worker } from 'bullmq'

let running = true
process.stdin.on('end', () => (running = false)).resume()

/** @param {Error} err */
function fail(err) {
  console.error(err)
  process.exit(1)
}

const connect = () => new Redis.Cluster([`redis://${process.argv[2]}`]).on('error', fail)

async function count() {
  const redis = connect(), tags = 50
  redis.defineCommand('add', { numberOfKeys: 1, lua: "return redis.call('INCR', KEYS[1])" })
  let round = 0
  for (; running; round++) {
    const key = `{js${round % tags}}`, want = Math.floor(round / tags) + 1
    assert.equal(await redis.incr(key), want)
    assert.equal(await redis.add(`${key}s`), want)
    assert.deepEqual(await redis.multi().incr(`${key}a`).incr(`${key}b`).exec(), [[null, want], [null, want]])
    if (round === tags) console.log('working')
  }
  return round
}

/** @param {number} pause ms between jobs: a worker that has none is in a blocking command when its slot moves */
async function work(pause) {
  const name = `{jobs${pause}}`, done = []
  const queue = new Queue(name, { connection: connect() }).on('error', fail)
  new Worker(name, async (job) => done.push(job.data.n), { connection: connect() }).on('error', fail)
  let n = 0
  for (; running; await sleep(pause)) await queue.add('job', { n: n++ })
  for (const late = Date.now() + 20000; done.length < n && Date.now() < late;) await sleep(20)
  assert.deepEqual(done, [...Array(n).keys()])
  return n
}

const [rounds, ...jobs] = await Promise.all([count(), work(1), work(10), work(500)])
console.log(`ioredis: ${rounds} rounds; BullMQ: ${jobs.join(', ')} jobs`)
process.exit(0)
