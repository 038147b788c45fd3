// Uses every page of the console on a single node.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { after, test } from "node:test";
import { Console, expectTexts, launchBrowser } from "./browser";
import { eventually, FastiNode } from "./node";

const [node, browser] = await Promise.all([FastiNode.start("--in-memory"), launchBrowser()]);
after(() => Promise.all([browser.close(), node.kill()]));

// These names would break unquoted SQL, and would add elements if they were read as HTML.
const oddTable = `<b>"it's"; a.b?&#</b>`;
const oddColumn = `<u>due "at"</u>`;

await node.sql(`
  CREATE TABLE cpu (ts timestamptz NOT NULL, host text, usage float8, "Order" int) WITH (slice = '1 day', origin = '2024-01-01');
  INSERT INTO cpu SELECT timestamptz '2024-01-01 00:00Z' + i * interval '1 hour', host, i, 0
  FROM generate_series(0, 71) i, (VALUES ('alpha'), ('<b>beta</b>')) hosts (host);
  CREATE TABLE "<b>""it's""; a.b?&#</b>" (id int PRIMARY KEY, "<u>due ""at""</u>" timestamptz) WITH (due_column = '${oddColumn}');
  INSERT INTO "<b>""it's""; a.b?&#</b>" VALUES (1, now() - interval '1 day'), (2, NULL), (3, 'infinity');
  INSERT INTO "<b>""it's""; a.b?&#</b>" SELECT i, now() + interval '5 hours' FROM generate_series(10, 29) i;
  CREATE TABLE jobs (id int PRIMARY KEY, at bigint) WITH (due_column = 'at', due_unit = 'ms');
  INSERT INTO jobs VALUES (1, 0), (2, 0), (3, (date_part('epoch', now()) + 3 * 86400) * 1000);
  CREATE TABLE counter (n int);
  CREATE ROLE reader LOGIN PASSWORD 'correct horse';
  GRANT SELECT ON cpu TO reader`);

test("the editor runs the statement at the cursor, marks errors and keeps a history", async (t) => {
  const c = await Console.open(t, browser, node);
  await c.run("SELECT 1 / 0;\nSELECT 'a;b', $x$;$x$, NULL; -- the end");
  await expectTexts(c.cells, ["a;b", ";", "NULL"]);

  await c.run("SELECT 1; SELECT '😀', nosuch FROM cpu");
  await expectTexts(c.page.getByRole("alert").locator("code"), ["42703"]);
  await expectTexts(c.page.locator(".cm-sql-error"), ["nosuch"]);

  await c.run("SELECT 'first'; SELECT 'second'", "ControlOrMeta+Shift+Enter");
  await expectTexts(c.cells, ["second"]);
  await c.page.getByRole("combobox", { name: "Result" }).selectOption({ index: 0 });
  await expectTexts(c.cells, ["first"]);

  await c.run("CREATE ROLE other PASSWORD 'hunter2'");
  assert.doesNotMatch(await c.page.evaluate(() => JSON.stringify([localStorage, sessionStorage])), /hunter2/);
  await c.page.reload();
  await c.button("History").click();
  await expectTexts(c.page.locator(".history code"), [
    "SELECT 'first'; SELECT 'second'",
    "SELECT '😀', nosuch FROM cpu",
    "SELECT 'a;b', $x$;$x$, NULL;",
  ]);
  await c.page.locator(".history code").last().click();
  await c.button("Run").click();
  await expectTexts(c.cells, ["a;b", ";", "NULL"]);
});

test("completion offers tables and columns, and quotes them where needed", async (t) => {
  const c = await Console.open(t, browser, node);
  await c.button("Show rows of cpu").waitFor();
  for (const [typed, option, want] of [
    ["SELECT * FROM coun", "countertable", "SELECT * FROM counter"],
    ["SELECT * FROM cpu WHERE usag", "usagefloat8", "SELECT * FROM cpu WHERE usage"],
    ["SELECT * FROM cpu c WHERE c.Ord", "Orderint4", 'SELECT * FROM cpu c WHERE c."Order"'],
    ["TABLE fasti.sha", "shardstable", "TABLE fasti.shards"],
  ] as const) {
    await c.write(typed);
    await c.page.getByRole("option").filter({ hasText: option }).click();
    await expectTexts(c.editor, [want]);
  }

  await c.write("SELECT * FROM cpu WHERE usa");
  await c.page.getByRole("option").filter({ hasText: "usagefloat8" }).waitFor();
  await c.page.keyboard.press("Tab");
  await expectTexts(c.editor, ["SELECT * FROM cpu WHERE usage"]);
});

test("the grid shows values as text, scrolls through many rows, sorts and downloads", async (t) => {
  const c = await Console.open(t, browser, node);
  await c.run(`SELECT '<b>bold</b>' AS "<u>x</u>", '=1+1' AS formula, -5 AS n`);
  await expectTexts(c.cells, ["<b>bold</b>", "=1+1", "-5"]);
  assert.equal(await c.page.locator("#app b, #app u").count(), 0);
  const [download] = await Promise.all([c.page.waitForEvent("download"), c.button("Download CSV").click()]);
  assert.equal(
    await readFile(await download.path(), "utf8"),
    `\uFEFF"<u>x</u>","formula","n"\r\n"<b>bold</b>","'=1+1",-5\r\n`,
  );

  await c.run("SELECT i FROM generate_series(1, 20000) i ORDER BY i");
  await c.page.getByText("More rows exist").waitFor();
  await c.page.getByRole("grid").press("End");
  await expectTexts(c.page.locator(".grid .selected"), ["10000"]);
  assert.ok((await c.cells.count()) < 100);
  await c.button("i int4").dblclick();
  await expectTexts(c.page.locator(".cell-value pre"), ["1"]);
});

test("the chart draws one series for each label", async (t) => {
  const c = await Console.open(t, browser, node);
  await c.run("SELECT ts, host, usage FROM cpu ORDER BY host DESC, ts DESC");
  await c.button("Chart").click();
  await expectTexts(c.page.locator(".u-label"), ["Time (UTC)", "alpha", "<b>beta</b>"]);
  await c.page.locator(".u-over").hover({ position: { x: 1, y: 20 } });
  await expectTexts(c.page.locator(".u-value"), ["2024-01-01 00:00:00", "0", "0"]);
  await c.page.getByRole("group", { name: "Split by" }).getByText("host").click();
  await c.page.getByText("72 rows hidden").waitFor();

  await c.run("SELECT 'no time'");
  await expectTexts(c.cells, ["no time"]);
});

test("the plan is a tree, and Analyze changes nothing", async (t) => {
  const c = await Console.open(t, browser, node);
  await c.run("SELECT host, max(usage) FROM cpu GROUP BY host ORDER BY 2", "ControlOrMeta+e");
  await expectTexts(c.card("Plan").locator("li li .badge"), ["cpu"]);

  await c.run("INSERT INTO counter VALUES (1)", "ControlOrMeta+Shift+E");
  await c.page.getByText("Executed in").waitFor();
  await c.run("BEGIN; INSERT INTO counter VALUES (2)", "ControlOrMeta+Shift+Enter");
  await c.run("INSERT INTO counter VALUES (3)", "ControlOrMeta+Shift+E");
  await c.page.getByText("Executed in").waitFor();
  await c.button("Commit").click();
  await c.page.getByText("Transaction open").waitFor({ state: "detached" });
  assert.deepEqual(await node.sql("DELETE FROM counter RETURNING n"), [["2"]]);
});

test("a statement does not run by itself after its transaction was lost", async (t) => {
  const c = await Console.open(t, browser, node);
  await c.run("SET application_name = 'doomed'; BEGIN", "ControlOrMeta+Shift+Enter");
  await node.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'doomed'");
  await node.awaitValue("SELECT count(*) FROM pg_stat_activity WHERE application_name = 'doomed'", "0");
  await c.run("INSERT INTO counter VALUES (4)");
  await c.page.getByRole("alert").waitFor();
  await c.run("SELECT count(*) FROM counter");
  await expectTexts(c.cells, ["0"]);
});

test("a double click runs once, and a failed script shows only what it has committed", async (t) => {
  await node.sql("CREATE TABLE clicks (n int)");
  const c = await Console.open(t, browser, node);
  await c.write("INSERT INTO clicks VALUES (1)");
  await c.button("Run").hover();
  for (const clickCount of [1, 2]) {
    await c.page.mouse.down({ clickCount });
    await c.page.mouse.up({ clickCount });
    await c.page.getByText("INSERT 0 1").first().waitFor();
  }
  await c.run(
    "BEGIN; INSERT INTO clicks VALUES (2) RETURNING n; COMMIT; INSERT INTO clicks VALUES (3) RETURNING n; SELECT 1 / 0",
    "ControlOrMeta+Shift+Enter",
  );
  await c.page.getByText("has rolled back 1 statement").waitFor();
  await expectTexts(c.cells, ["2"]);
  assert.deepEqual(await node.sql("SELECT n FROM clicks ORDER BY n"), [["1"], ["2"]]);

  await c.write(`SELECT nosuch${"\n".repeat(300)};`);
  await c.button("Run all").click();
  await c.page.locator(".cm-sql-error").waitFor();
});

test("the state of a transaction is true after a lost answer, and logging out asks first", async (t) => {
  const c = await Console.open(t, browser, node);
  await c.run("BEGIN");
  await Promise.all([c.page.waitForEvent("dialog").then((dialog) => dialog.dismiss()), c.button("Log out").click()]);
  await c.page.route("**/query", async (route) => {
    const response = await route.fetch();
    await (route.request().postData()?.includes('"COMMIT"') ? route.abort() : route.fulfill({ response }));
  });
  await c.button("Commit").click();
  await c.page.getByText("The statement may have taken effect.").waitFor();
  assert.equal(await c.button("Commit").count(), 0);
  await c.page.unrouteAll({ behavior: "wait" });

  await c.page.route("**/query", (route) => route.abort());
  await c.run("BEGIN");
  await c.page.getByText("Transaction unknown").waitFor();
});

test("times in another DateStyle are sorted and drawn", async (t) => {
  const c = await Console.open(t, browser, node);
  await c.run("SET DateStyle = German; SET TimeZone = 'Europe/Berlin'", "ControlOrMeta+Shift+Enter");
  await c.run("VALUES (timestamptz '2024-06-01 12:00Z', 1), ('2024-01-02 12:00Z', 2)");
  await c.page.getByRole("columnheader", { name: /column1/ }).click();
  await expectTexts(c.cells, ["02.01.2024 13:00:00 CET", "2", "01.06.2024 14:00:00 CEST", "1"]);
  await c.page.getByText("Chart", { exact: true }).click();
  await c.page.locator(".chart canvas").waitFor();
});

test("the login form says why a node takes no login", async (t) => {
  const c = await Console.open(t, browser, node);
  await c.page.route("**/whoami", (route) =>
    route.fulfill({ status: 503, json: { error: { message: "no majority" } } }),
  );
  await c.page.reload();
  await c.page.getByRole("alert").getByText("no majority").waitFor();
});

test("a statement can be cancelled in the editor and in the list of running statements", async (t) => {
  const c = await Console.open(t, browser, node);
  const cancelled = () => expectTexts(c.page.locator(".messages code"), ["57014"]);
  async function startSleeping() {
    await c.write("SELECT pg_sleep(600)");
    await c.button("Run").click();
    await node.awaitValue("SELECT count(*) FROM fasti.queries WHERE query LIKE 'SELECT pg_sleep%'", "1");
  }
  await startSleeping();
  await c.page.keyboard.press("Escape");
  await cancelled();

  await c.run("SELECT pg_sleep(0.01), count(*) FROM counter");
  await startSleeping();
  await c.visit("Statements");
  await c.card("Running").getByRole("row").filter({ hasText: "pg_sleep(600)" }).getByText("Cancel").click();
  await cancelled();

  const slowest = c.card("Slowest").locator(".statement");
  await c.page.getByRole("group", { name: "Rank by" }).getByText("Total").click();
  await slowest.filter({ hasText: "count(*) FROM counter" }).filter({ hasText: "pg_sleep" }).waitFor();
  assert.equal(await slowest.filter({ hasText: "pg_attribute" }).count(), 0);
  await c.page.getByRole("checkbox").check();
  await slowest.filter({ hasText: "pg_attribute" }).first().waitFor();
});

test("tables show their sizes, shards and due times, whatever their names", async (t) => {
  const c = await Console.open(t, browser, node, { timezoneId: "Asia/Tokyo" });
  await c.visit("Tables");
  await c.page.getByRole("row", { name: /^cpu time series 24 h – 3 144 [\d.]+ k?B$/ }).waitFor();
  await c.visit("cpu");
  await c.page.locator(".u-over").hover();
  await c.page.getByText(/^2024-01-02 00:00:00 to 2024-01-03 00:00:00 · node 1 .* 48 rows/).waitFor();

  await c.visit("Tables");
  await c.card("Queues").getByRole("row", { name: "jobs 3 1970-01-01 00:00:00" }).waitFor();
  await c.visit("jobs");
  await expectTexts(c.stat("Due now").or(c.stat("Within 30 days")), ["2", "1"]);

  await c.visit("Tables");
  await c.visit(oddTable);
  await expectTexts(c.stat("Due now").or(c.stat("Within 1 day")).or(c.stat("Later")), ["1", "20", "1"]);
  await expectTexts(c.card("Columns").locator("code"), ["id", oddColumn]);
  assert.equal(await c.page.locator("#app b, #app u").count(), 0);
  await c.button("1 hour").click();
  await c.page.getByText("Nothing falls due within 1 hour").waitFor();
  await c.button("Show rows").click();
  await c.page.getByText(/^23 rows/).waitFor();
});

test("a role logs in with its password, and has its own privileges", async (t) => {
  const c = await Console.open(t, browser, node);
  await c.button("Log out").click();
  await c.page.getByLabel("Role").fill("reader");
  await c.page.getByLabel("Password").fill("wrong");
  await c.button("Log in").click();
  await c.page.getByRole("alert").waitFor();
  await c.page.getByLabel("Password").fill("correct horse");
  await c.page.keyboard.press("Enter");
  await c.run("SELECT current_user, count(*) FROM cpu");
  await expectTexts(c.cells, ["reader", "144"]);
  await c.run("DELETE FROM cpu");
  await expectTexts(c.page.getByRole("alert").locator("code"), ["42501"]);

  await c.visit("Tables");
  await expectTexts(c.card("All tables").getByRole("link"), ["cpu"]);

  await node.sql("ALTER ROLE reader NOLOGIN");
  await c.page.getByText("Your login has ended").waitFor();
  await c.page.reload();
  await c.button("Log in").waitFor();
});

test("every page fits a narrow screen, and the theme follows the system until it is switched", async (t) => {
  const c = await Console.open(t, browser, node, { viewport: { width: 360, height: 700 }, colorScheme: "dark" });
  await c.run("SELECT * FROM cpu");
  for (const [link, content] of [
    ["Query", ".grid td"],
    ["Cluster", ".stats"],
    ["Jobs", ".remark"],
    ["Sessions", ".stats"],
    ["Databases", ".data-table"],
    ["Statements", ".statement"],
    ["Tables", ".data-table"],
    ["cpu", "canvas"],
  ] as const) {
    await c.visit(link);
    await c.page.locator(content).first().waitFor();
    const overflows = await c.page
      .locator("html, main")
      .evaluateAll((all) => all.some((e) => e.scrollWidth > e.clientWidth));
    assert.equal(overflows, false, link);
  }

  const background = () => c.page.evaluate(() => getComputedStyle(document.body).backgroundColor);
  const dark = await background();
  await c.button("Switch to the light theme").click();
  await eventually(async () => assert.ok(await c.chartHasColorOf(c.page.locator(".legend i"))));
  await c.page.reload();
  await c.button("Switch to the dark theme").waitFor();
  assert.notEqual(await background(), dark);
});
