// graphile-worker installs its schema, works jobs, and cleans up.
import assert from "node:assert/strict";
import { Logger, makeWorkerUtils, run, runMigrations, runOnce } from "graphile-worker";
import pg from "pg";

const pgPool = new pg.Pool();
pgPool.on("error", (error) => assert.fail(error));
pgPool.on("connect", (client) => client.on("error", (error) => assert.fail(error)));
const options = { pgPool, logger: new Logger(() => () => {}), noHandleSignals: true };
const rows = async (text) => (await pgPool.query(text)).rows;

await runMigrations(options);
await runMigrations(options); // The second time changes nothing.
const utils = await makeWorkerUtils(options);

// Jobs come from JavaScript, from SQL and from a trigger. A job key replaces the earlier job.
await utils.addJob("note", { n: -1 }, { jobKey: "one" });
await utils.addJob("note", { n: 1 }, { jobKey: "one" });
await rows(`SELECT graphile_worker.add_job('note', json_build_object('n', g), queue_name := 'in order', priority := g)
  FROM generate_series(2, 5) g`);
await pgPool.query(`CREATE TABLE signups (n int);
  CREATE FUNCTION welcome() RETURNS trigger LANGUAGE plpgsql AS $$
    BEGIN PERFORM graphile_worker.add_job('note', to_json(NEW), priority := 9); RETURN NULL; END $$;
  CREATE TRIGGER welcome AFTER INSERT ON signups FOR EACH ROW EXECUTE FUNCTION welcome();
  INSERT INTO signups VALUES (6)`);
await pgPool.query("BEGIN; INSERT INTO signups VALUES (7); ROLLBACK");
const later = await utils.addJob("note", { n: 8 }, { runAt: new Date(Date.now() + 3600e3) });
const failing = await utils.addJob("fail", {}, { maxAttempts: 2 });
await utils.addJob("note", { n: 9 }, { jobKey: "removed" });
await rows("SELECT graphile_worker.remove_job('removed')");

let noted = [];
let onNote = () => {};
const taskList = {
  note({ n }) {
    noted.push(n);
    onNote();
  },
  daily() {}, // It runs if the test happens to run at 04:00, and must not count as a note.
  fail() {
    throw new Error("as planned");
  },
};
// A worker may ask for its next job before it has unlocked the queue of the last one.
for (let round = 0; round < 100 && noted.length < 6; round++) await runOnce({ ...options, taskList });
assert.deepEqual(noted.toSorted(), [1, 2, 3, 4, 5, 6]);
assert.deepEqual(
  noted.filter((n) => n >= 2 && n <= 5),
  [2, 3, 4, 5],
);
const [failed] = await utils.permanentlyFailJobs([failing.id], "given up");
assert.equal(failed.attempts, 2);
assert.deepEqual(await rows("SELECT task_identifier, last_error FROM graphile_worker.jobs ORDER BY id"), [
  { task_identifier: "note", last_error: null },
  { task_identifier: "fail", last_error: "given up" },
]);

// Eight workers share 200 jobs, and each job runs once.
noted = [];
const allNoted = new Promise((resolve) => {
  onNote = () => noted.length === 201 && resolve();
});
await utils.rescheduleJobs([later.id], { runAt: new Date(0) });
const runner = await run({ ...options, taskList, concurrency: 8, crontab: "0 4 * * * daily ?fill=1m" });
await rows(`SELECT graphile_worker.add_jobs(array_agg(
    ROW('note', json_build_object('n', g), NULL, NULL, NULL, NULL, NULL, NULL)::graphile_worker.job_spec))
  FROM generate_series(101, 300) g`);
await allNoted;
await runner.stop();
assert.equal(new Set(noted).size, 201);

await utils.forceUnlockWorkers(["a worker that has crashed"]);
await utils.cleanup({ tasks: ["DELETE_PERMAFAILED_JOBS", "GC_TASK_IDENTIFIERS", "GC_JOB_QUEUES"] });
assert.deepEqual(await rows("SELECT id FROM graphile_worker.jobs WHERE task_identifier = 'fail'"), []);
await utils.release();
await pgPool.query("DROP TABLE signups; DROP FUNCTION welcome; DROP SCHEMA graphile_worker CASCADE");
assert.deepEqual(await rows("SELECT proname FROM pg_proc WHERE proname = 'add_job' AND pronargs = 9"), []);
await pgPool.end();
console.log("ok");
