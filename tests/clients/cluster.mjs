// ioredis and BullMQ at work on a cluster whose leaders die: cluster.mjs NODE,NODE,NODE SECONDS. Whoever starts it ends the
// leaders. Every kind of client counts, writes and reads back what it has written, and BullMQ's workers do jobs. Exits with 1
// if an acknowledged write or job is missing, or an error comes that no client can expect to go away.
import assert from 'node:assert/strict'
import Redis from 'ioredis'
import { Queue, Worker } from 'bullmq'

const nodes = process.argv[2].split(',').map((addr) => {
  const [host, port] = addr.split(':')
  return { host, port: Number(port) }
})
const end = Date.now() + 1000 * Number(process.argv[3])
const sentinels = nodes.map(({ host, port }) => ({ host, port: port + 20000 }))
const options = { maxRetriesPerRequest: null } // BullMQ needs it
const kinds = {
  cluster: () => new Redis.Cluster(nodes, { redisOptions: options }),
  sentinel: () => new Redis({ sentinels, name: 'main', ...options }),
  plain: () => new Redis({ ...nodes[0], ...options }),
}
const passing = /^(EXECABORT Transaction discarded because of: )?(CLUSTERDOWN|LOADING|MOVED|READONLY|TRYAGAIN|UNBLOCKED)|closed|aborted|ECONN|EPIPE|ETIMEDOUT|^All sentinels are unreachable\. Retrying/

// check looks at an error that a client reports as an event. It must not throw: ioredis would take that for its own failure.
function check(err) {
  if (passing.test(`${err.message} ${err.code}`)) return
  console.error(err)
  process.exit(1)
}

// again repeats a call until it succeeds, and counts its failures.
let failures = 0
async function again(call) {
  for (;;) {
    try {
      return await call()
    } catch (err) {
      if (!passing.test(err.message)) throw err
      failures++
      await new Promise((done) => setTimeout(done, 50))
    }
  }
}

function connect(kind) {
  const redis = kinds[kind]()
  redis.on('error', check)
  return redis
}

// count works with one client, and returns how often.
async function count(kind) {
  const redis = connect(kind)
  redis.defineCommand('add', { numberOfKeys: 1, lua: "return redis.call('INCRBY', KEYS[1], ARGV[1])" })
  const key = (name) => `{js:${kind}}:${name}`
  let rounds = 0
  for (let last = 0; Date.now() < end; rounds++) {
    const n = await again(() => redis.add(key('n'), 1))
    assert.ok(n > last, `${kind}: the counter went from ${last} to ${n}`)
    last = n
    await again(() => redis.set(key('v'), rounds))
    assert.equal(await again(() => redis.get(key('v'))), String(rounds), `${kind}: a write is missing`)
    const done = await again(() => redis.multi().hset(key('h'), 'a', rounds).hget(key('h'), 'a').exec())
    assert.equal(done[1][1], String(rounds))
  }
  assert.ok(Number(await again(() => redis.get(key('n')))) >= rounds, `${kind}: the counter has lost calls`)
  return rounds
}

// work adds jobs to a queue of BullMQ, and waits until workers have done all of them.
async function work(kind) {
  const prefix = '{bull}', name = `jobs-${kind}`
  const connections = [connect(kind), connect(kind)]
  const queue = new Queue(name, { connection: connections[0], prefix })
  const done = new Set()
  const worker = new Worker(name, async (job) => done.add(job.data), { connection: connections[1], prefix, stalledInterval: 1000, lockDuration: 2000 })
  for (const part of [queue, worker]) part.on('error', (err) => /missing lock|could not renew lock/i.test(err.message) || check(err))
  let jobs = 0
  for (; Date.now() < end; jobs++) await again(() => queue.add('job', jobs))
  for (const late = Date.now() + 20000; done.size < jobs && Date.now() < late;) await new Promise((wake) => setTimeout(wake, 20))
  if (done.size < jobs) assert.fail(`${kind}: ${done.size} of ${jobs} jobs were done: ${JSON.stringify(await queue.getJobCounts())}`)
  return jobs
}

setTimeout(() => {
  console.error('not all clients came to an end')
  process.exit(1)
}, end + 40000 - Date.now())
const results = await Promise.all([...Object.keys(kinds).map(count), work('cluster'), work('sentinel')])
console.log(`ioredis: ${results.slice(0, 3).join(', ')} rounds; BullMQ: ${results.slice(3).join(', ')} jobs; ${failures} calls repeated`)
process.exit(0)
