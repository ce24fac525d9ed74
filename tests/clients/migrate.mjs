// A BullMQ producer and worker that run until standard input ends. Fails unless every acknowledged job has completed.
// Usage: node migrate.mjs PORT. tests/replication moves the data meanwhile.
import { setTimeout as sleep } from "node:timers/promises";
import { Queue, Worker } from "bullmq";

const connection = {
  host: "127.0.0.1",
  port: Number(process.argv[2]),
  maxRetriesPerRequest: null,
  retryStrategy: () => 20,
  // 2 reconnects and sends the command again.
  reconnectOnError: (/** @type {Error} */ error) => (/READONLY|UNBLOCKED/.test(error.message) ? 2 : false),
};
const queue = new Queue("jobs", { connection });
let runs = 0;
let errors = 0;
const worker = new Worker(
  "jobs",
  async (job) => {
    if (job.data.n % 10 === 0 && job.attemptsMade === 0) throw new Error("retry");
    runs++;
    return job.data.n;
  },
  { connection, concurrency: 8, lockDuration: 5000, stalledInterval: 1000 },
);
for (const emitter of [queue, worker]) emitter.on("error", () => errors++);

process.stdin.resume();
let added = 0;
for (; !process.stdin.readableEnded; added++) {
  const options = { jobId: `job-${added}`, attempts: 3, delay: added % 7 ? 0 : 50, priority: added % 3 };
  await queue.add("job", { n: added }, options);
  await sleep(1);
}
for (let i = 0; i < 300 && (await queue.getCompletedCount()) < added; i++) await sleep(100);
const completed = new Set((await queue.getCompleted()).map((job) => job.returnvalue)).size;
console.log(JSON.stringify({ added, completed, runs, errors }));
process.exit(completed === added ? 0 : 1);
