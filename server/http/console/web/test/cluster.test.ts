// Watches a cluster of three nodes in the console while its nodes fail.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { Console, expectTexts, launchBrowser } from "./browser";
import { eventually, FastiNode, runFasti } from "./node";

test("shards have their leaders' colours, and failed nodes show", async (t) => {
  const dir = mkdtempSync(join(tmpdir(), "fasti-console-"));
  const nodes: FastiNode[] = [];
  t.after(async () => {
    await Promise.all(nodes.map((node) => node.kill()));
    rmSync(dir, { recursive: true });
  });
  const first = await FastiNode.start("--data", join(dir, "1"));
  nodes.push(first);
  const token = runFasti("token", "--data", join(dir, "1"));
  for (const name of ["2", "3"]) {
    nodes.push(await FastiNode.start("--data", join(dir, name), "--join", first.rpc, "--token", token));
  }
  await first.awaitValue("SELECT count(*) FROM fasti.nodes WHERE metadata = 'voter'", "3");
  await first.awaitValue("SELECT count(*) FROM fasti.groups WHERE live_replicas IS DISTINCT FROM 3", "0");
  await first.sql(`
    CREATE TABLE events (ts timestamptz NOT NULL, id int) WITH (slice = '1 day', partitions = 8, partition_by = 'id');
    INSERT INTO events SELECT now() - i * interval '5 minutes', i FROM generate_series(1, 1000) i`);
  await first.awaitValue("SELECT count(DISTINCT leader) FROM fasti.shards", "3");

  const browser = await launchBrowser();
  t.after(() => browser.close());
  const c = await Console.open(t, browser, first);
  await c.visit("Tables");
  await c.visit("events");
  await expectTexts(c.page.locator(".legend .node-label"), ["node 1", "node 2", "node 3"]);
  const markers = c.page.locator(".legend i");
  const colors = await markers.evaluateAll((all) => all.map((marker) => getComputedStyle(marker).backgroundColor));
  assert.equal(new Set(colors).size, 3);
  for (const marker of await markers.all()) await eventually(async () => assert.ok(await c.chartHasColorOf(marker)));

  const measured = "cpu_cores > 0 AND memory_bytes > 1e6 AND disk_free_bytes BETWEEN 1 AND disk_size_bytes";
  await first.awaitValue(`SELECT count(DISTINCT node_id) FROM fasti.node_history WHERE ${measured}`, "3");
  await first.awaitValue("SELECT min(node_id) FROM fasti.node_history WHERE statements_per_second * p99_ms > 0", "1");
  await c.visit("Cluster");
  await expectTexts(c.card("Memory").locator(".u-label"), ["UTC", "node 1", "node 2", "node 3"]);
  await expectTexts(c.stat("Status").or(c.stat("Nodes up")), ["Healthy", "3 of 3"]);

  // While the nodes' figures do not arrive, the page must not call the cluster healthy.
  await c.page.route("**/query", (route) =>
    route.request().postData()?.includes("fasti.nodes") ? undefined : route.continue(),
  );
  await c.card("Nodes").getByText("figures below are old").waitFor({ timeout: 14_000 });
  assert.equal(await c.stat("Status").count(), 0);
  await c.page.unrouteAll({ behavior: "ignoreErrors" });
  await c.page.reload();

  await nodes[2]?.kill();
  await expectTexts(c.stat("Status").or(c.stat("Nodes up")), ["Degraded", "2 of 3"]);
  await c
    .card("Nodes")
    .getByRole("row", { name: /^node 3 .*down/ })
    .waitFor();
  await c.card("Replication groups").getByText("under-replicated").first().waitFor();
  await first.awaitValue("SELECT count(DISTINCT node_id) FROM fasti.node_history", "2");

  await first.kill();
  await c.page.getByText("The node does not answer.").first().waitFor();
  assert.equal(await c.stat("Status").count(), 0);
});
