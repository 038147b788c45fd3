// postgres.js uses its types, transactions, cursors, COPY, notifications and cancellation.
import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import postgres from "postgres";

const admin = postgres({ max: 1 });
await admin`CREATE DATABASE postgres_js`;
const sql = postgres({ database: "postgres_js", onnotice: () => {} });
await sql`CREATE TYPE mood AS ENUM ('calm', 'busy');
  CREATE TABLE items (id serial PRIMARY KEY, name text UNIQUE, mood mood, at timestamptz, tags text[], data jsonb, raw bytea);
  CREATE FUNCTION named(prefix text) RETURNS SETOF items LANGUAGE sql STABLE AS $$ SELECT * FROM items WHERE name ^@ prefix $$`.simple();

const item = { name: "it's", mood: "calm", at: new Date(1e12), tags: ["a", 'b"'], data: { n: [1] }, raw: Buffer.of(0) };
const [stored] = await sql`INSERT INTO items ${sql(item)} RETURNING *`;
assert.deepEqual(stored, { id: 1, ...item });
const many = Array.from({ length: 20 }, (_, i) => ({ name: `n${i}` }));
assert.equal((await sql`INSERT INTO items ${sql(many, "name")}`).count, 20);
await assert.rejects(sql`INSERT INTO items (name) VALUES ('n1')`, { code: "23505", constraint_name: "items_name_key" });
assert.equal((await sql`SELECT * FROM named(${"n1"}) WHERE id IN ${sql([2, 3, 12])}`).length, 2);
const pipelined = await Promise.all(many.map((_, i) => sql`SELECT ${i}::int AS i`));
assert.deepEqual(
  pipelined.map(([row]) => row.i),
  many.map((_, i) => i),
);

await sql.begin("isolation level serializable", async (tx) => {
  await tx`UPDATE items SET ${tx({ mood: "busy" })} WHERE id = 1`;
  const failed = tx.savepoint(async (inner) => {
    await inner`DELETE FROM items`;
    await inner`DO $$ BEGIN RAISE EXCEPTION 'undo'; END $$`;
  });
  await assert.rejects(failed, { code: "P0001", message: "undo" });
});
const batches = [];
for await (const rows of sql`SELECT mood FROM items ORDER BY id`.cursor(8)) batches.push(rows);
assert.deepEqual([batches.map((rows) => rows.length), batches[0][0].mood], [[8, 8, 5], "busy"]);

await pipeline(Readable.from(["x\n", "y\n"]), await sql`COPY items (name) FROM STDIN`.writable());
assert.equal(
  await text(await sql`COPY (SELECT name FROM items WHERE name > 'w' ORDER BY 1) TO STDOUT`.readable()),
  "x\ny\n",
);
assert.deepEqual(
  (await sql`SELECT id, tags FROM items`.describe()).columns.map((column) => column.type),
  [23, 1009],
);

let hear;
const heard = new Promise((resolve) => {
  hear = resolve;
});
const listener = await sql.listen("news", hear);
await sql.notify("news", "hello");
assert.equal(await heard, "hello");
await listener.unlisten();

const sleeping = sql`SELECT pg_sleep(600)`.execute();
const cancelled = assert.rejects(sleeping, { code: "57014" });
while ((await admin`SELECT FROM pg_stat_activity WHERE state = 'active' AND query ^@ 'SELECT pg_sleep'`).count === 0);
sleeping.cancel();
await cancelled;

await sql.end();
await admin`DROP DATABASE postgres_js`;
await admin.end();
console.log("ok");
