package rollup

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// shopTables are joined to readings, whose v is the ID of an order. Most orders occur in a few buckets
// only. The tables differ in their storage: tags has no key, and rates is time-partitioned.
var shopTables = []string{
	"CREATE TABLE customers (id smallint PRIMARY KEY, country varchar(9), boss int, note int)",
	"CREATE TABLE products (id numeric PRIMARY KEY, category text, price int, note int)",
	"CREATE TABLE orders (id bigint PRIMARY KEY, customer int, note int)",
	`CREATE TABLE items (ord bigint REFERENCES orders ON DELETE CASCADE ON UPDATE CASCADE, product numeric, amount int,
		PRIMARY KEY (ord, product)) WITH (partitions = 3)`,
	"CREATE TABLE tags (ord int, device int, tag text)",
	"CREATE TABLE rates (ord int, since timestamptz, rate int, PRIMARY KEY (ord, since)) WITH (slice = '30 days')",
	"INSERT INTO customers SELECT i, 'c' || nullif(i % 5, 0), i / 3 FROM generate_series(0, 17) i",
	"INSERT INTO products SELECT i, 'c' || nullif(i % 5, 0), i FROM generate_series(0, 17) i",
	"INSERT INTO orders SELECT i, i % 20 FROM generate_series(0, 54) i",
	"INSERT INTO items SELECT id, (id * 3 + k) % 20 + 0.0, k FROM orders, generate_series(1, id % 3) k",
	"INSERT INTO tags SELECT i, i % 6, 'c' || i % 5 FROM generate_series(0, 39) i",
	"INSERT INTO rates SELECT i % 60, timestamptz '2024-01-01Z' + i * interval '17 hours', i % 20 FROM generate_series(0, 99) i",
}

const (
	orderIDs = 60
	byDay    = "SELECT time_bucket('1 day', ts) AS bucket, "
)

// shopViews have every kind of link, and joins that give none.
var shopViews = []view{
	{name: "hourly", query: "SELECT time_bucket('1 hour', ts) AS bucket, device, min(customer) AS low FROM readings JOIN orders ON id = v GROUP BY 1, 2"},
	{name: "chain", query: byDay + `country, category, sum(price * amount) AS total FROM products p JOIN items i ON i.product = p.id
		JOIN orders o ON o.id = i.ord JOIN customers c ON c.id = o.customer JOIN readings ON v = o.id GROUP BY 1, 2, 3`},
	{name: "optional", query: byDay + `country, count(*) AS n, count(o.id) AS known FROM readings LEFT JOIN orders o ON o.id = v
		LEFT JOIN customers c ON c.id = o.customer GROUP BY 1, 2`},
	{name: "nested", query: byDay + `b.country, count(*) AS n FROM orders o JOIN customers c ON c.id = o.customer JOIN customers b ON b.id = c.boss
		RIGHT JOIN readings ON v = o.id GROUP BY 1, 2 HAVING count(*) < 3`},
	{name: "tagged", query: byDay + `tag, count(*) AS n FROM readings r, tags t WHERE t.ord = v AND t.device = r.device
		AND NOT EXISTS (SELECT FROM items WHERE ord = v AND amount > 1) GROUP BY 1, 2`},
	{name: "subqueries", query: byDay + `device, sum((SELECT sum(amount) FROM items WHERE ord = v)) AS total,
		sum((SELECT rate FROM rates WHERE ord = v ORDER BY since DESC LIMIT 1)) AS rate
		FROM readings WHERE v IN (SELECT id FROM orders WHERE customer > 3) GROUP BY 1, 2`},
	{name: "nearest", query: byDay + `rate, country, count(*) AS n FROM readings ASOF JOIN rates ON ord = v AND since <= ts
		JOIN customers c ON c.id = rate GROUP BY 1, 2, 3`},
	{name: "unlinked", query: byDay + `category, count(*) AS n FROM readings JOIN products ON price > v
		JOIN (SELECT id FROM orders ORDER BY customer, id LIMIT 30) o ON o.id = v
		WHERE v NOT IN (SELECT boss FROM customers WHERE country = 'c1') GROUP BY 1, 2`},
	{name: "chain_monthly", on: "chain", query: "SELECT time_bucket('1 month', bucket) AS bucket, country, sum(total) AS total FROM chain GROUP BY 1, 2"},
	{name: "above", on: "hourly", query: `SELECT time_bucket('5 hours', bucket) AS bucket, country, count(*) AS n
		FROM hourly JOIN customers ON id = low GROUP BY 1, 2`},
}

// shopWrites are statements in which :o stands for an order, :n for a small number, :t for a time,
// :N for a small number or NULL, and :C for a name or NULL.
var shopWrites = []string{
	"UPDATE customers SET note = :n",
	"UPDATE customers SET country = :C WHERE id = :n",
	"UPDATE customers SET boss = :N WHERE id = :n",
	"INSERT INTO customers VALUES (:n, :C, :n), (:n, :C, :n) ON CONFLICT DO NOTHING",
	"DELETE FROM customers WHERE id = :n",
	"UPDATE products SET price = :N, note = :n WHERE id = :n",
	"INSERT INTO products VALUES (:n, :C, :n) ON CONFLICT (id) DO UPDATE SET category = excluded.category",
	"DELETE FROM products WHERE id = :n",
	"UPDATE orders SET customer = :N WHERE id IN (:o, :o)",
	"UPDATE orders SET customer = 70000 WHERE id = :o",
	"UPDATE orders SET id = :o WHERE id = :o",
	"INSERT INTO orders SELECT i, :n FROM generate_series(:o, :o) i ON CONFLICT DO NOTHING",
	"DELETE FROM orders WHERE id = :o",
	"WITH gone AS (DELETE FROM customers WHERE id = :n RETURNING id) DELETE FROM orders WHERE customer IN (TABLE gone)",
	"INSERT INTO items SELECT id, :n, :n FROM orders WHERE id IN (:o, :o, :o) FOR KEY SHARE",
	"UPDATE items SET amount = :n, product = (product + :n) % 20 WHERE ord = :o",
	"MERGE INTO items USING (SELECT 1) s ON ord = :o WHEN MATCHED AND amount > 1 THEN DELETE WHEN MATCHED THEN UPDATE SET amount = 2",
	"INSERT INTO tags SELECT :o, i, :C FROM generate_series(0, 5) i",
	"UPDATE tags SET tag = :C, ord = :o WHERE ord = :o",
	"DELETE FROM tags WHERE ord IN (:o, :o)",
	"INSERT INTO rates VALUES (:o, :t, :N)",
	"UPDATE rates SET since = since - interval '20 days', rate = :n WHERE ord = :o",
	"DELETE FROM rates WHERE ord = :o AND since > :t",
}

var placeholder = regexp.MustCompile(`:[onNCt]`)

// writeShop changes the joined tables with one random statement.
func (c *client) writeShop(ctx context.Context) error {
	switch c.rng.IntN(50) {
	case 0:
		return c.exec(ctx, "TRUNCATE tags")
	case 1, 2, 3: // enough rows for a part
		var data strings.Builder
		for i := range 20 {
			fmt.Fprintf(&data, "%d\t%d\tc%d\n", c.rng.IntN(orderIDs), i%devices, c.rng.IntN(5))
		}
		c.note("COPY tags FROM STDIN -- " + data.String())
		_, err := c.conn.PgConn().CopyFrom(ctx, strings.NewReader(data.String()), "COPY tags FROM STDIN")
		return err
	}
	return c.exec(ctx, placeholder.ReplaceAllStringFunc(pick(c.rng, shopWrites...), func(kind string) string {
		switch {
		case kind == ":o":
			return strconv.Itoa(c.rng.IntN(orderIDs))
		case kind == ":t":
			return literal(c.instant())
		case kind != ":n" && c.rng.IntN(6) == 0:
			return "NULL"
		case kind == ":C":
			return fmt.Sprintf("'c%d'", c.rng.IntN(5))
		}
		return strconv.Itoa(c.rng.IntN(20))
	}))
}

// Every view is compared after each few changes of the joined tables, so that reads build on the
// patches of earlier reads. Halfway, the server is killed right after such changes.
func TestJoinedTables(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	dir := t.TempDir()
	server := fastitest.Start(t, "--data", dir)
	eachSeed(t, 1, func(r *run) {
		r.source.isShop = true
		ctx, c := r.t.Context(), r.create(server.DSN())
		for round := range 40 {
			for range 1 + c.rng.IntN(3) {
				r.check(c, ignore(c.writeShop(ctx), uniqueViolation))
			}
			switch {
			case round == 20:
				server.Kill()
				server = fastitest.Start(t, "--data", dir)
				require.NoError(r.t, r.connect(c, server.DSN()))
			case round%15 == 14:
				r.check(c, c.exec(ctx, "VACUUM"))
			}
			for _, v := range shopViews {
				if c.rng.IntN(4) == 0 {
					r.check(c, c.refresh(ctx, v))
				}
				r.check(c, c.compare(ctx, v, true))
			}
		}
		r.finish(c)
	})
}

var scanOfPatch = regexp.MustCompile(`Scan on fasti_rollup_patch .*actual.* rows=(\d+)`)

// The comparisons would also pass if every change made all buckets stale. So this test counts the groups
// that a read replaces and the source rows that it takes, also when a restart has emptied the row log.
func TestJoinedChangesCostOnlyTheirGroups(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	dir := t.TempDir()
	server, r := fastitest.Start(t, "--data", dir), &run{t: t}
	c := r.newClient()
	require.NoError(t, r.connect(c, server.DSN()))
	grouped := view{name: "grouped", query: byDay + `country, count(*) FROM readings JOIN orders o ON o.id = v
		JOIN customers c ON c.id = customer GROUP BY 1, 2`}
	plain := view{name: "plain", query: byDay + "sum(customer) FROM readings JOIN orders ON id = v GROUP BY 1"}
	// Each of 20 days has 10 orders. Those of a day have different customers, each with its own country.
	execAll(t, c.conn, "CREATE SCHEMA "+r.schema(), shopTables[0], shopTables[2],
		"CREATE TABLE readings AS SELECT timestamptz '2024-01-01Z' + i / 10 * interval '1 day' AS ts, i AS v FROM generate_series(0, 199) i",
		"INSERT INTO orders SELECT v, v % 10 FROM readings", "INSERT INTO customers SELECT i, i FROM generate_series(0, 9) i",
		grouped.create(true), plain.create(true), "SELECT alter_job(job_id, scheduled => false) FROM timescaledb_information.jobs")
	requireWork := func(change string, groups, rows int) {
		lines, err := c.rows(t.Context(), "EXPLAIN ANALYZE TABLE grouped", nil)
		require.NoError(t, err)
		patched := "0"
		if m := scanOfPatch.FindStringSubmatch(strings.Join(lines, "\n")); m != nil {
			patched = m[1]
		}
		require.Equal(t, strconv.Itoa(groups), patched, change)
		for v, want := range map[view]int{grouped: 0, plain: rows} {
			_, got := r.sourceWork(c, v.name)
			require.Equal(t, want, got, "%s after %s", v.name, change)
			r.check(c, c.compareReads(t.Context(), v, everyRow, nil, true))
		}
	}
	for i, step := range []struct {
		change       string
		groups, rows int
	}{
		{"UPDATE orders SET customer = 1 WHERE id = 50", 1, 10},
		{"UPDATE customers SET note = 1; UPDATE orders SET note = 1", 0, 0},
		{"INSERT INTO orders VALUES (1000, 1)", 0, 0},
		{"DELETE FROM orders WHERE id = 1000", 0, 0},
		{"UPDATE customers SET country = 'new' WHERE id = 3", 20, 0},
	} {
		if execAll(t, c.conn, step.change); i == 0 {
			server.Kill()
			require.NoError(t, r.connect(c, fastitest.Start(t, "--data", dir).DSN()))
		}
		requireWork(step.change, step.groups, step.rows)
		execAll(t, c.conn, "CALL refresh_continuous_aggregate('grouped', NULL, NULL)", "CALL refresh_continuous_aggregate('plain', NULL, NULL)")
		requireWork(step.change+" and a refresh", 0, 0)
	}
}

// A joined row changes before a snapshot, and changes back before its bucket is frozen. The stored rows are
// then never rewritten, but they are wrong for that snapshot.
func TestUndoneChangeBeforeDrop(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	suite := fastitest.StartSuite(t, "--in-memory")
	reader, writer := suite.Connect(t), suite.Connect(t)
	execAll(t, writer, "CREATE TABLE m AS SELECT timestamptz '2024-01-01Z' AS ts, 1 AS k", "CREATE TABLE d AS SELECT 1 AS k, 1 AS price",
		view{name: "r", query: byDay + "k, sum(price) FROM m JOIN d USING (k) GROUP BY 1, 2"}.create(true),
		"SELECT alter_job(job_id, scheduled => false) FROM timescaledb_information.jobs", "UPDATE d SET price = 2")
	execAll(t, reader, "BEGIN ISOLATION LEVEL REPEATABLE READ", "TABLE r")
	execAll(t, writer, "UPDATE d SET price = 1", "SELECT drop_chunks('m', now())")
	var sum int
	if err := reader.QueryRow(t.Context(), "SELECT sum FROM r").Scan(&sum); sqlState(err) != serializationFailure {
		require.NoError(t, err)
		require.Equal(t, 2, sum)
	}
}
