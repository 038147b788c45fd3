// node driver.js LIBRARY URL JOBS WORKERS SECONDS
// Drives a queue library of npm for TestLibraries, whose comment describes the dialogue.
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";

const [library, connectionString, ...numbers] = process.argv.slice(2);
const [backlog, workers, seconds] = numbers.map(Number);

const done = new Set();
const end = new AbortController();
const ended = once(end.signal, "abort");

function fail(error) {
  console.error(error);
  process.exit(1);
}

function handle(number) {
  if (done.has(number)) fail(`job ${number} has run twice`);
  if (done.add(number).size === backlog) end.abort();
}

const inParallel = (count, task) => Promise.all(Array.from({ length: count }, task));

// Each library installs its schema, and returns a function that adds jobs and one that works until the end.
const libraries = {
  async "graphile-worker"() {
    const { Logger, makeWorkerUtils, run } = await import("graphile-worker");
    const logger = new Logger(() => (level, message) => level === "error" && fail(message));
    const options = { connectionString, logger, maxPoolSize: workers + 4, noHandleSignals: true };
    const utils = await makeWorkerUtils(options);
    await utils.migrate();
    return {
      add: (numbers) => utils.addJobs(numbers.map((number) => ({ identifier: "count", payload: { number } }))),
      async work() {
        const taskList = { count: async (payload) => handle(payload.number) };
        const runner = await run({ ...options, concurrency: workers, parsedCronItems: [], taskList });
        await ended;
        await runner.stop();
      },
    };
  },

  async "pg-boss"() {
    const { PgBoss } = await import("pg-boss");
    const boss = new PgBoss({ connectionString, max: workers + 4 });
    boss.on("error", fail);
    await boss.start();
    await boss.createQueue("count");
    // The library's own loop pauses after each job, which would leave the server nearly idle.
    async function consume() {
      while (!end.signal.aborted) {
        const jobs = await boss.fetch("count");
        if (jobs.length === 0) await sleep(100);
        for (const job of jobs) {
          handle(job.data.number);
          await boss.complete("count", job.id);
        }
      }
    }
    return {
      add: (numbers) =>
        boss.insert(
          "count",
          numbers.map((number) => ({ data: { number } })),
        ),
      work: () => inParallel(workers, consume),
    };
  },

  async BullMQ() {
    const { Queue, Worker, createPostgresBackend } = await import("bullmq");
    const queue = new Queue("count", { connection: { connectionString, migrate: true } }, createPostgresBackend);
    await queue.waitUntilReady();
    // Each Worker stands for a process of the application.
    const concurrency = 4;
    async function consume() {
      const options = { connection: { connectionString, max: concurrency }, concurrency };
      const worker = new Worker("count", async (job) => handle(job.data.number), options, createPostgresBackend);
      worker.on("error", fail);
      await ended;
      await worker.close();
    }
    return {
      add: (numbers) => queue.addBulk(numbers.map((number) => ({ name: "count", data: { number } }))),
      work: () => inParallel(Math.ceil(workers / concurrency), consume),
    };
  },
};

const { add, work } = await libraries[library]();
const batch = 500;
for (let first = 0; first < backlog; first += batch) {
  await add(Array.from({ length: Math.min(batch, backlog - first) }, (_, i) => first + i));
}
console.log(backlog);
await once(process.stdin, "data");
setTimeout(() => end.abort(), seconds * 1000);
await work();
console.log(done.size);
process.exit(0);
