// BullMQ's PostgreSQL back end installs its schema, works single jobs, batches and a flow, and cleans up.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createPostgresBackend, FlowProducer, Queue, QueueEvents, Worker } from "bullmq";

const options = { connection: { host: process.env.PGHOST, migrate: true } };
const queue = new Queue("mail", options, createPostgresBackend);
await queue.waitUntilReady();
const numbers = Array.from({ length: 40 }, (_, n) => n);
const events = new QueueEvents("mail", { ...options, lastEventId: "0", blockingTimeout: 200 }, createPostgresBackend);
// QueueEvents skips the events of concurrent transactions that commit out of order, so only the first is awaited.
const added = once(events, "added");
await queue.addBulk(numbers.map((n) => ({ name: "send", data: { n }, opts: { priority: n % 3 } })));
await added;
await queue.add("flaky", { n: -1 }, { attempts: 2, delay: 10 });
const flows = new FlowProducer(options, createPostgresBackend);
const child = { name: "child", queueName: "mail", data: { n: -2 } };
const flow = await flows.add({ name: "parent", queueName: "mail", data: { n: -3 }, children: [child] });

// Each job is worked once. The flaky one needs its second attempt, and the parent waits for its child.
const worked = [];
const worker = new Worker(
  "mail",
  async (job) => {
    if (job.name === "flaky" && job.attemptsMade === 0) throw new Error("try again");
    worked.push(job.data.n);
    return job.data.n;
  },
  { ...options, concurrency: 4, drainDelay: 0.2 },
  createPostgresBackend,
);
worker.on("error", (error) => assert.fail(error));
await new Promise((resolve) => {
  let left = numbers.length + 3;
  worker.on("completed", () => --left === 0 && resolve());
});
assert.equal((await queue.getJob(flow.job.id)).returnvalue, -3);
assert.ok(worked.indexOf(-2) < worked.indexOf(-3));
worked.sort((a, b) => a - b);
assert.deepEqual(worked, [-3, -2, -1, ...numbers]);
assert.equal(await queue.getCompletedCount(), worked.length);

await worker.close();
await queue.obliterate();
assert.equal(await queue.getCompletedCount(), 0);
await Promise.all([events.close(), flows.close(), queue.close()]);
console.log("ok");
