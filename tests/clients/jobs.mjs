// Adds jobs to a BullMQ queue while a worker runs them, and keeps the completed ones. Usage: node jobs.mjs PORT JOBS.
// make bench NAME=latency measures the server's memory meanwhile.
import { Queue, Worker } from "bullmq";

const connection = { host: "127.0.0.1", port: Number(process.argv[2]), maxRetriesPerRequest: null };
const jobs = Number(process.argv[3]);
const queue = new Queue("jobs", { connection });
const worker = new Worker("jobs", async (job) => job.data.n, { connection, concurrency: 8 });
let completed = 0;
worker.on("completed", () => {
  if (++completed === jobs) process.exit(0);
});
for (let first = 0; first < jobs; first += 100) {
  const numbers = Array.from({ length: Math.min(100, jobs - first) }, (_, i) => first + i);
  await queue.addBulk(numbers.map((n) => ({ name: "mail", data: { n, to: `user${n}@example.com` } })));
}
