// pg-boss installs its schema, adds a partition for each queue, works jobs, and cleans up.
import assert from "node:assert/strict";
import { PgBoss } from "pg-boss";

const boss = new PgBoss({ host: process.env.PGHOST, supervise: false, schedule: false });
boss.on("error", (error) => assert.fail(error));
await boss.start();
await boss.createQueue("dead");
await boss.createQueue("mail", { retryLimit: 1, retryDelay: 0, deadLetter: "dead", partition: true });
await boss.createQueue("short", { policy: "short", partition: true });

// The unique indexes of a queue's own partition enforce its policy.
assert.ok(await boss.send("short", {}));
assert.equal(await boss.send("short", {}), null);

// A failing job is deleted and inserted again by one statement. In the end it goes to another queue.
const failing = await boss.send("mail", { n: -1 });
for (const state of ["retry", "failed"]) {
  assert.equal((await boss.fetch("mail"))[0].id, failing);
  await boss.fail("mail", failing, { reason: "test" });
  assert.equal((await boss.getJobById("mail", failing)).state, state);
}
assert.deepEqual((await boss.fetch("dead"))[0].data, { n: -1 });

// Four workers get each job once, while queues come and go.
const numbers = Array.from({ length: 100 }, (_, n) => n);
await Promise.all(numbers.map((n) => boss.send("mail", { n })));
const worked = [];
const work = async () => {
  for (;;) {
    const jobs = await boss.fetch("mail", { batchSize: 5 });
    if (jobs.length === 0) return;
    worked.push(...jobs.map((job) => job.data.n));
    const ids = jobs.map((job) => job.id);
    await boss.complete("mail", ids);
  }
};
const churn = async () => {
  await boss.createQueue("brief", { partition: true });
  await boss.deleteQueue("brief");
};
await Promise.all([work(), work(), work(), work(), churn()]);
worked.sort((a, b) => a - b);
assert.deepEqual(worked, numbers);

await boss.supervise();
assert.equal((await boss.findJobs("short")).length, 1);
await boss.deleteAllJobs();
assert.equal((await boss.findJobs("short")).length, 0);
await boss.stop({ graceful: false });
console.log("ok");
