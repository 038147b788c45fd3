// Checks that the console tells the truth about what has run, and serves roles with few rights.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { Console, expectTexts, launchBrowser } from "./browser";
import { FastiNode } from "./node";

const [node, browser] = await Promise.all([FastiNode.start("--in-memory"), launchBrowser()]);
after(() => Promise.all([browser.close(), node.kill()]));

const runAll = "ControlOrMeta+Shift+Enter";

await node.sql(`
  CREATE TABLE log (n int);
  CREATE TABLE tree (id int PRIMARY KEY, parent int REFERENCES tree DEFERRABLE INITIALLY DEFERRED);
  CREATE TABLE mail (id int PRIMARY KEY, tenant text, at timestamptz) WITH (due_column = 'at', due_by = 'tenant');
  INSERT INTO mail VALUES (1, 'a', '2024-01-01 00:00Z');
  CREATE ROLE worker LOGIN CONNECTION LIMIT 2; GRANT SELECT ON mail TO worker;
  CREATE ROLE watcher LOGIN IN ROLE pg_read_all_stats`);

test("a key that is held down runs a statement once", async (t) => {
  const c = await Console.open(t, browser, node);
  await c.write("INSERT INTO log VALUES (1)");
  await c.page.keyboard.down("ControlOrMeta");
  for (let i = 0; i < 4; i++) {
    await c.page.keyboard.down("Enter");
    await c.page.locator(".output[aria-busy=false]").getByText("INSERT 0 1").first().waitFor();
  }
  await c.page.keyboard.up("Enter");
  await c.page.keyboard.up("ControlOrMeta");
  await c.run("DELETE FROM log RETURNING n");
  await expectTexts(c.cells, ["1"]);
});

test("a failed script says that all was rolled back, however long it is", async (t) => {
  const c = await Console.open(t, browser, node);
  for (const [script, count] of [
    [`${"INSERT INTO log VALUES (1);".repeat(1200)} SELECT 1 / 0`, "1,200"],
    ["BEGIN; INSERT INTO tree VALUES (1, 2); SAVEPOINT s; ROLLBACK /* only */ TO s; COMMIT", "4"],
  ] as const) {
    await c.run(script, runAll);
    await c.page.getByText(`has rolled back ${count} statements`).waitFor();
    await expectTexts(c.page.locator(".output .toolbar"), []);
  }
});

test("an error is marked at the end of the text, in a body, and in a later statement", async (t) => {
  const c = await Console.open(t, browser, node);
  for (const [sql, place] of [
    ["SELECT 1 FROM log WHERE\n\n", "WHERE"],
    ["CREATE FUNCTION f() RETURNS int LANGUAGE plpgsql AS $$ BEGIN\n  RETRN 1;\nEND $$", "RETRN"],
    ["CREATE FUNCTION f() RETURNS int LANGUAGE sql AS 'SELECT nosuch'", "nosuch"],
    ["DO $$ BEGIN\n  PERFORM 1;\n  PERFORM 1 / 0;\nEND $$", "PERFORM 1 / 0;"],
    ["SELECT 1;\nSELECT 2 / 0;\nSELECT 3", "SELECT 2 / 0;"],
  ] as const) {
    await c.run(sql, runAll);
    await expectTexts(c.page.locator(".cm-sql-error"), [place]);
  }
});

test("a chart has a line for each device, and a way back from a zoom", async (t) => {
  const c = await Console.open(t, browser, node);
  await c.run(
    `SELECT to_timestamp(i * 60) AS ts, device, i * 0.5 AS temp FROM generate_series(0, 99) i, generate_series(1, 2) device`,
  );
  await c.button("Chart").click();
  await expectTexts(c.page.locator(".u-label"), ["Time (UTC)", "1", "2"]);
  const plot = c.page.locator(".u-over");
  await plot.dragTo(plot, { sourcePosition: { x: 200, y: 40 }, targetPosition: { x: 400, y: 40 }, steps: 4 });
  await c.button("Reset zoom").click();
  await c.button("Reset zoom").waitFor({ state: "detached" });
  await plot.hover({ position: { x: 1, y: 20 } });
  await expectTexts(c.page.locator(".u-value"), ["1970-01-01 00:00:00", "0", "0"]);
});

test("the sidebar lists a table of CREATE TABLE AS at once", async (t) => {
  const c = await Console.open(t, browser, node);
  await c.button("Show rows of log").waitFor();
  await c.run("CREATE TABLE copied AS SELECT 1 AS n");
  // The sidebar also refreshes by itself, once a minute.
  await c.button("Show rows of copied").waitFor({ timeout: 45_000 });
});

test("a role with one table and few connections sees that table, and no counts of hidden sessions", async (t) => {
  const c = await Console.open(t, browser, node);
  await node.openSession("fasti");
  await c.become("worker");
  await c.button("List tables by size").click();
  await c.page.getByText(/^1 row/).waitFor();
  await expectTexts(c.cells.first(), ["mail"]);
  await c.visit("Sessions");
  await expectTexts(c.stat("Active").or(c.stat("Idle in a transaction")), ["–", "–"]);

  const refusals: number[] = [];
  c.page.on("response", (response) => response.ok() || refusals.push(response.status()));
  await c.visit("Tables");
  await c.visit("mail");
  await expectTexts(c.stat("Due now"), ["1"]);
  await c.row("Backlog", /^a 1 /).waitFor();
  await c.row("Columns", /^tenant/).waitFor();
  assert.deepEqual(refusals, []);
});

test("a member of pg_read_all_stats sees the backlogs", async (t) => {
  const c = await Console.open(t, browser, node);
  await c.become("watcher");
  await c.visit("Tables");
  await c.row("Queues", /^mail 1 2024-01-01/).waitFor();
  await c.visit("mail");
  await c.row("Columns", /^tenant/).waitFor();
  await expectTexts(c.page.getByRole("alert"), []);
});

test("a new login after a restart says that the open transaction was lost", async (t) => {
  let own = await FastiNode.start("--in-memory");
  t.after(() => own.kill());
  const c = await Console.open(t, browser, own);
  await c.run("BEGIN; CREATE TABLE draft (n int)", runAll);
  await c.page.getByText("Transaction open").waitFor();
  own = await own.restart("--in-memory");
  await c.button("Commit").click();
  await c.logIn("fasti");
  await c.page.getByText("Whatever it had not committed was rolled back.").waitFor();
});
