// Uses the pages for operators on a single node, in a second database.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, type TestContext, test } from "node:test";
import { quoteName } from "../src/lib/sql";
import { Console, expectTexts, launchBrowser } from "./browser";
import { FastiNode } from "./node";

const [node, browser] = await Promise.all([FastiNode.start("--in-memory"), launchBrowser()]);
const backups = mkdtempSync(join(tmpdir(), "fasti-console-"));
after(async () => {
  await Promise.all([browser.close(), node.kill()]);
  rmSync(backups, { recursive: true });
});

// These names would break unquoted SQL or an address, and would add elements if they were read as HTML.
const shop = `<b>"shop's" ?a=1&#/%</b>`;
const items = `<u>"it's"; --</u>`;

await node.sql(`CREATE DATABASE ${quoteName(shop)}`);
await node.sql(
  `CREATE ROLE clerk LOGIN;
  REVOKE CONNECT ON DATABASE fasti FROM PUBLIC;
  CREATE TABLE ${quoteName(items)} (id int GENERATED ALWAYS AS IDENTITY CONSTRAINT pk PRIMARY KEY,
    "<b>" text DEFAULT 'it''s' CONSTRAINT filled CHECK ("<b>" <> ''), twice int GENERATED ALWAYS AS (id * 2) STORED);
  CREATE INDEX "<b>lower</b>" ON ${quoteName(items)} (lower("<b>")) WHERE id > 0;
  CREATE TABLE orders (id int PRIMARY KEY, total int) PARTITION BY RANGE (id);
  CREATE TABLE low PARTITION OF orders FOR VALUES FROM (0) TO (10);
  CREATE TABLE high PARTITION OF orders DEFAULT PARTITION BY HASH (id);
  CREATE TABLE leaf PARTITION OF high FOR VALUES WITH (MODULUS 1, REMAINDER 0);
  INSERT INTO orders SELECT i, i FROM generate_series(0, 24) i;
  CREATE SCHEMA private;
  CREATE TABLE private.cpu (ts timestamptz NOT NULL, usage float8) WITH (slice = '1 day', retention = '100 years');
  INSERT INTO private.cpu VALUES ('2024-01-01', 1), ('2024-01-02', 2);
  CREATE PROCEDURE broken(id int, config jsonb) LANGUAGE plpgsql AS $$ BEGIN RAISE '<b>no luck</b>'; END $$;
  SELECT alter_job(add_job('broken', '1 hour'), next_start => now())`,
  { database: shop },
);
await node.sql(
  `CREATE MATERIALIZED VIEW private."<u>daily</u>" WITH (timescaledb.continuous) AS
  SELECT time_bucket('1 day', ts), max(usage) FROM private.cpu GROUP BY 1`,
  { database: shop },
);
await node.sql(`SELECT fasti.schedule_backups($$${backups}$$, interval '1 day', interval '30 days')`);

const openShop = (t: TestContext) => Console.open(t, browser, node, {}, `/?database=${encodeURIComponent(shop)}`);
const expectNoMarkupOrError = (c: Console) => expectTexts(c.page.locator("#app b, #app u, [role=alert]"), []);

test("another database can be chosen, but an open transaction is not lost without asking", async (t) => {
  const c = await Console.open(t, browser, node);
  await c.visit("Databases");
  await c.row("All databases", /shop's.* [1-9][\d.]* k?B$/).waitFor();
  await expectNoMarkupOrError(c);
  await c.visit(shop);
  await c.row("All tables", /^orders/).waitFor();
  await c.visit("Query");
  await c.run("BEGIN");

  const picker = c.page.getByLabel("Current database");
  await Promise.all([
    c.page.waitForEvent("dialog").then((dialog) => dialog.dismiss()),
    picker.selectOption("postgres"),
  ]);
  assert.equal(await picker.inputValue(), shop);
  await c.run("COMMIT; SELECT current_database()", "ControlOrMeta+Shift+Enter");
  await expectTexts(c.cells, [shop]);
  await Promise.all([c.page.waitForURL(/postgres/), picker.selectOption("postgres")]);
  await c.run("SELECT current_database()");
  await expectTexts(c.cells, ["postgres"]);
});

test("tables show their indexes, their partitions, and a definition that can be run", async (t) => {
  const c = await openShop(t);
  async function expectDefinition(want: RegExp) {
    const definition = c.card("Definition").locator("pre").filter({ hasText: want });
    await node.sql(await definition.innerText(), { database: "postgres" });
    await expectNoMarkupOrError(c);
  }
  await c.visit("Tables");
  await c.visit(items);
  await expectTexts(c.card("Indexes").locator("td:first-child"), ["pk", "<b>lower</b>"]);
  await expectTexts(c.card("Indexes").locator("td.number"), ["0 B", "0 B"]);
  await expectDefinition(/AS IDENTITY.*DEFAULT 'it''s'.*STORED.*PRIMARY KEY \(id\).*CHECK.*CREATE INDEX.*WHERE/s);

  await c.visit("Tables");
  await c.row("All tables", /^orders partitioned .* 25 /).waitFor();
  await expectTexts(c.stat("Rows"), ["27"]);
  await c.visit("orders");
  await c.row("Partitions", /^high DEFAULT 15 /).waitFor();
  await expectDefinition(/PARTITION BY RANGE \(id\)/);
  await c.visit("low");
  await expectDefinition(/ATTACH PARTITION public.low FOR VALUES FROM \(0\) TO \(10\)/);

  await node.sql("CREATE SCHEMA private", { database: "postgres" });
  await node.sql("GRANT USAGE ON SCHEMA private TO clerk; GRANT SELECT ON private.cpu, orders TO clerk", {
    database: shop,
  });
  await c.visit("Tables");
  await c.row("All tables", /^orders.* 25 /).waitFor();
  await c.visit("private.cpu");
  await expectDefinition(/retention = '100 years'/);
});

test("a chain of waits leads to the session that blocks it, which can be ended", async (t) => {
  async function start(sql: string) {
    const session = await node.openSession(shop);
    const pid = String(await node.sql(`${sql}; SELECT pg_backend_pid()`, { session }));
    return { pid, run: (next: string) => node.sql(next, { session }) };
  }
  const last = await start("SET application_name = '<b>last</b>'");
  const middle = await start("SELECT pg_advisory_lock(1)");
  const holder = await start("BEGIN; UPDATE low SET total = 0 WHERE id = 1");
  const waiting = [
    middle.run("UPDATE low SET total = 2 WHERE id = 1; SELECT pg_advisory_unlock(1)"),
    last.run("SELECT pg_advisory_lock(1), '<u>'"),
  ];
  const c = await Console.open(t, browser, node);
  await c.visit("Sessions");
  const waits = c.card("Who waits for whom");
  await expectTexts(waits.locator(".badge"), [
    "idle in transaction",
    `waits for ${holder.pid}`,
    `waits for ${middle.pid}`,
  ]);
  await expectNoMarkupOrError(c);
  c.page.once("dialog", (dialog) => dialog.accept());
  await waits.getByRole("button", { name: "End", exact: true }).first().click();
  await Promise.all(waiting);
});

test("jobs, continuous aggregates and backups show what the role may see", async (t) => {
  const c = await openShop(t);
  await c.visit("Jobs");
  await c.row("Scheduled jobs", /^broken .* <b>no luck<\/b> failing 1 h /).waitFor();
  await c
    .row("Failed runs", /^broken .* P0001 <b>no luck<\/b>/)
    .first()
    .waitFor();
  await c.row("Continuous aggregates", /^private.<u>daily<\/u> private.cpu .* 2 [\d.]+ k?B$/).waitFor();
  await c.row("Backups", /succeeded/).waitFor();
  await c.row("Background work", /^compactions .* owed .* 0\.\d\d /).waitFor();
  await expectNoMarkupOrError(c);

  await c.page.goto(`${node.url}/#/jobs`);
  await c.button("Log out").click();
  await c.page.getByLabel("Role").fill("clerk");
  await c.button("Log in").click();
  await c.page.getByText('permission denied for database "fasti"').waitFor();
  await c.page.getByLabel("Database").fill(shop);
  await c.button("Log in").click();
  await c.row("Continuous aggregates", /daily.* – –$/).waitFor();
  await c.card("Failed runs").getByText("None.").waitFor();
  await c.card("Backups").getByText("Only superusers").waitFor();
  await expectTexts(c.page.getByLabel("Current database").locator("option"), [shop, "postgres"]);

  await node.openSession(shop);
  await c.visit("Sessions");
  assert.ok(
    await c
      .row("All sessions", /hidden Your role may not see/)
      .first()
      .getByRole("button")
      .isDisabled(),
  );
  await c.visit("Databases");
  await c.row("All databases", /^fasti no access/).waitFor();
  await node.sql("GRANT USAGE ON SCHEMA private TO clerk; GRANT SELECT ON private.cpu, orders TO clerk", {
    database: shop,
  });
  await c.visit("Tables");
  await c.row("All tables", /^orders.* 25 /).waitFor();
  await c.visit("private.cpu");
  await c.card("Definition").getByText("CREATE TABLE private.cpu").waitFor();
  await expectNoMarkupOrError(c);
});
