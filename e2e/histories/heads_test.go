package histories

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

const (
	headsMetric = `fasti_cache_held_bytes{user="sorted_rows"}`
	// The model has the rows of the devices below modelDevices. Only concurrent writers write the next ones,
	// up to allDevices.
	modelDevices, allDevices = 12, 15
	// Times are seconds since the start of the first slice. Most rows are in the slice from currentSlice on.
	sliceSeconds, currentSlice = 3 * 3600, 49 * sliceSeconds
	// headColumns has a column for each way in which vectors store values, and follows from n.
	headColumns = `extract(epoch FROM ts - '2024-01-01')::int, n, label, price, load`
)

// headTables have each kind of key, and each of the usual types of series.
var headTables = []headTable{
	{name: "indexed_int", series: "int"},
	{name: "indexed_text", series: "text", isLarge: true},
	{name: "keyed_int", series: "int", key: "PRIMARY KEY", isLarge: true},
	{name: "keyed_text", series: "text", key: "PRIMARY KEY"},
	{name: "keyed_uuid", series: "uuid", key: "PRIMARY KEY"},
	{name: "unique_uuid", series: "uuid", key: "UNIQUE"},
}

// rareHeadTables have other layouts, and series whose equal values can be spelled differently.
var rareHeadTables = []headTable{
	{name: "keyed_numeric", series: "numeric", key: "PRIMARY KEY", isLarge: true},
	{name: "keyed_citext", series: "citext", key: "PRIMARY KEY", options: ", partitions = 2"},
	{name: "keyed_overflow", series: "int2", key: "PRIMARY KEY", options: ", max_rows = 300"},
	{name: "unique_overflow", series: "int8", key: "UNIQUE", options: ", max_rows = 300"},
	{name: "indexed_float", series: "float8", options: ", partitions = 2, partition_by = 'device'"},
	{name: "ordered_by_n", series: "interval", options: ", order_by = 'device, n'"},
}

// headQueries name their series as $device. $a, $b and $c are devices, and $from and $to are times.
var headQueries = []string{
	`SELECT $columns FROM $t WHERE $device = $a ORDER BY ts DESC LIMIT 1`,
	`SELECT $columns FROM $t WHERE $device = $a ORDER BY ts DESC LIMIT 20`,
	`SELECT $columns FROM $t WHERE $device = $a AND ts > $from ORDER BY ts LIMIT 3`,
	`SELECT count(*), sum(n), max(ts), min(label), sum(price), sum(load) FROM $t WHERE $device = $a AND ts > $to - interval '1 hour'`,
	`SELECT $columns FROM $t WHERE $device = $a AND ts >= $from AND ts < $to ORDER BY ts`,
	`SELECT device, count(*), sum(n), max(ts) FROM $t WHERE $device IN ($a, $b, $c) GROUP BY 1 ORDER BY 1`,
	`SELECT DISTINCT ON (device) device, ts, n FROM $t WHERE $device IN ($a, $b, $c) ORDER BY device, ts DESC`,
	`SELECT d, l.* FROM (VALUES ($a), ($b), ($c)) v (d),
		LATERAL (SELECT ts, n FROM $t WHERE $device = d ORDER BY ts DESC LIMIT 2) l ORDER BY d, ts`,
	// A head lets a scan of all series skip the earlier parts.
	`SELECT count(*), sum(n) FROM $t WHERE $time >= $from`,
}

// headTable is a table and the model of its rows.
type headTable struct {
	name, series, key, options string
	// isLarge says that the table gets enough rows to freeze. Plain scans of many such tables would take too long.
	isLarge bool
	// rows has the column n of each acknowledged row.
	rows map[reading]int
	// next is the time of the next rows that arrive in order.
	next int
}

// reading names a row. No table has two rows with one name, so ordering by time leaves no ties.
type reading struct{ device, second int }

func (x *headTable) deviceText(device int) string {
	switch x.series {
	case "numeric":
		return fmt.Sprintf("%d.50", device)
	case "interval":
		return fmt.Sprintf("%d days", device)
	case "text", "citext":
		return fmt.Sprintf("device-%d", device)
	case "uuid":
		return fmt.Sprintf("%08x-0000-4000-8000-%012x", uint32(device)*0x9e3779b9, device)
	}
	return strconv.Itoa(device)
}

// device returns a device as queries name it. If the type allows, that is not how it is stored.
func (x *headTable) device(device int) string {
	text := x.deviceText(device)
	switch x.series {
	case "numeric":
		text = strings.TrimSuffix(text, "0")
	case "interval":
		text = fmt.Sprintf("%d hours", 24*device)
	case "citext":
		text = strings.ToUpper(text)
	case "float8":
		if device == 0 {
			text = "-0"
		}
	}
	return fmt.Sprintf("'%s'::%s", text, x.series)
}

func timeText(second int) string {
	return time.Date(2024, 1, 1, 0, 0, second, 0, time.UTC).Format(time.DateTime)
}

func timeAt(second int) string { return "timestamptz '" + timeText(second) + "'" }

// fieldsOf returns the columns from n on, as the server prints them.
func fieldsOf(n int) []string {
	fields := []string{strconv.Itoa(n), "label-" + strconv.Itoa(n%5), fmt.Sprintf("%d.%02d", n/100, n%100), strconv.Itoa(n%64) + ".5"}
	if n%7 == 0 {
		fields[1+n%3] = "NULL"
	}
	return fields
}

func valuesOf(n int) string {
	return strings.ReplaceAll("'"+strings.Join(fieldsOf(n), "', '")+"'", "'NULL'", "NULL")
}

func (x *headTable) insertSQL(rows []reading, n int) string {
	var values []string
	for i, r := range rows {
		values = append(values, fmt.Sprintf("('%s', '%s', %s)", x.deviceText(r.device), timeText(r.second), valuesOf(n+i)))
	}
	return "INSERT INTO " + x.name + " (device, ts, n, label, price, load) VALUES " + strings.Join(values, ", ")
}

func (x *headTable) updateSQL(device, from, to, n int) string {
	return fmt.Sprintf("UPDATE %s SET (n, label, price, load) = (%s) %s", x.name, valuesOf(n), x.whereSQL(device, from, to))
}

func (x *headTable) whereSQL(device, from, to int) string {
	return fmt.Sprintf("WHERE device = %s AND ts BETWEEN %s AND %s", x.device(device), timeAt(from), timeAt(to))
}

// headHistory takes some tables through the same steps.
type headHistory struct {
	t       *testing.T
	ctx     context.Context
	random  *rand.Rand
	cluster *fastitest.Cluster
	conn    *pgconn.PgConn
	tables  []*headTable
	// step names the current step in failures.
	step string
}

// TestHeads compares reads of some series with plain scans and with a model, while those reads use heads.
func TestHeads(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	h := startHeadHistory(t, fastitest.StartNodes(t, fastitest.NodeSpec{}), headTables...)
	h.play("writes", h.write)
	h.play("own writes", h.writeInTransaction)
	h.play("an old snapshot", h.readOldSnapshot)
	h.race("concurrent writers", func() {})
	h.play("VACUUM", h.pack)
	h.play("writes over a segment", h.write)
	h.play("own writes over a segment", h.writeInTransaction)
	h.play("row security", h.readAsTenant)
	h.play("a large load", h.loadUntilFrozen)
	h.play("writes over a run", h.write)
	h.race("VACUUM among writers", func() { h.eachTable(h.pack) })
	h.play("new and dropped columns", h.changeColumns)
	h.play("a merge", h.merge)
	h.play("writes in merged slices", h.write)
	h.play("drop_chunks", h.expire)
	h.kill(h.cluster.Nodes[0])
	h.play("writes after a crash", h.write)
	h.play("TRUNCATE", h.truncate)
}

// TestHeadsOfRareTables is a short TestHeads for rareHeadTables.
func TestHeadsOfRareTables(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	h := startHeadHistory(t, fastitest.StartNodes(t, fastitest.NodeSpec{}), rareHeadTables...)
	h.play("writes", h.write)
	h.play("own writes", h.writeInTransaction)
	h.race("concurrent writers", func() {})
	h.play("VACUUM", h.pack)
	h.play("writes over a segment", h.write)
	h.play("own writes over a segment", h.writeInTransaction)
	h.play("a large load", h.loadUntilFrozen)
	h.play("writes over a run", h.write)
}

// TestHeadsInCluster is TestHeads for what only a cluster does: remote reads, moves and failovers.
func TestHeadsInCluster(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	h := startHeadHistory(t, fastitest.StartCluster(t), headTables[0], headTables[3], headTables[5])
	h.play("writes", h.write)
	h.play("VACUUM", h.pack)
	h.play("own writes", h.writeInTransaction)
	h.race("a move among writers", func() { h.eachTable(h.move) })
	h.play("writes after a move", h.write)
	// The next group has had heads of some of these shards, which lack the writes since.
	h.play("a move back", h.move)
	leader, err := strconv.Atoi(h.rows("SELECT leader FROM fasti.shards WHERE table_name = 'keyed_text' ORDER BY range_start DESC LIMIT 1")[0])
	require.NoError(t, err)
	h.kill(h.cluster.Nodes[leader-1])
	h.play("writes after a failover", h.write)
}

func startHeadHistory(t *testing.T, cluster *fastitest.Cluster, tables ...headTable) *headHistory {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	h := &headHistory{t: t, ctx: ctx, random: rand.New(rand.NewPCG(*firstSeed, 4)), cluster: cluster, step: "the start"}
	h.conn = connect(t, cluster.Nodes[0].DSN(), "fasti")
	t.Cleanup(func() {
		_ = h.conn.Close(ctx)
		cancel()
		for _, node := range cluster.Nodes {
			require.NotRegexp(t, "panic|XX00", node.Log())
		}
	})
	h.rows("SELECT fasti.balance_shards(false)")
	h.rows("CREATE ROLE tenant")
	h.rows("CREATE EXTENSION IF NOT EXISTS citext")
	for _, x := range tables {
		h.tables = append(h.tables, &x)
		key := ""
		if x.key != "" {
			key = ", " + x.key + " (device, ts)"
		}
		h.rows(fmt.Sprintf(`CREATE TABLE %s (device %s, ts timestamptz, spare int DEFAULT 1, n int, label text,
			price numeric(12, 2), load float8 %s) WITH (time_column = 'ts', slice = '3 hours', origin = '2024-01-01' %s)`,
			x.name, x.series, key, x.options))
		if x.key == "" {
			h.rows("CREATE INDEX ON " + x.name + " (device, ts)")
		}
		h.fill(&x)
	}
	h.awaitHeads()
	return h
}

// fill gives an empty table enough slices to merge, of which the first and the last are large enough for heads.
func (h *headHistory) fill(x *headTable) {
	x.rows, x.next = map[reading]int{}, currentSlice
	var old []reading
	for i := range 240 {
		old = append(old, reading{i % modelDevices, i}, reading{i % modelDevices, sliceSeconds + i*(currentSlice-sliceSeconds)/240})
	}
	h.copyRows(x, old)
	h.copyRows(x, x.nextRows(40))
	if x.key != "PRIMARY KEY" { // no query for some devices may return these
		h.rows(fmt.Sprintf("INSERT INTO %s (device, ts, n) VALUES (NULL, %s, 1), (NULL, NULL, 2)", x.name, timeAt(x.next-1)))
	}
}

func (h *headHistory) eachTable(step func(*headTable)) {
	for _, x := range h.tables {
		step(x)
	}
}

// play runs a step on each table. The comparison comes at once, because a stale head would then still be there.
func (h *headHistory) play(name string, step func(*headTable)) {
	h.step = name
	h.eachTable(func(x *headTable) {
		step(x)
		h.compare(x)
	})
	h.awaitHeads()
}

// awaitHeads reads each table often enough to pay for its heads, so that the next step meets them.
func (h *headHistory) awaitHeads() {
	for began := time.Now(); ; fastitest.PollPause(began) {
		for _, x := range h.tables {
			// Only a shard that differs from its segment gets a head, so the first and the last slice get a row.
			h.insert(x, []reading{{3, x.next}, {3, x.next - currentSlice + 1000}}, "")
			x.next += 2
			h.warm(x)
		}
		if h.cluster.Metric(h.t, headsMetric) > 0 {
			return
		}
		require.Less(h.t, time.Since(began), 30*time.Second, "no head after %s", h.step)
	}
}

// warm reads all columns, because a head is replaced as soon as a query needs one more.
func (h *headHistory) warm(x *headTable) {
	sql := fmt.Sprintf("SELECT max(ts), sum(n), min(label), sum(price), sum(load) FROM %s WHERE device = %s;", x.name, x.device(3))
	h.rows(strings.Repeat(sql, 40))
}

// askInOrder is like ask, but keeps the order of the rows, and returns those of the last statement.
func askInOrder(ctx context.Context, conn *pgconn.PgConn, sql string) (lines []string, err error) {
	results, err := conn.Exec(ctx, sql).ReadAll()
	if err != nil {
		return nil, fmt.Errorf("%.300s: %w", sql, err)
	}
	for _, row := range results[len(results)-1].Rows {
		for i := range row {
			if row[i] == nil {
				row[i] = []byte("NULL")
			}
		}
		lines = append(lines, string(bytes.Join(row, []byte("|"))))
	}
	return lines, nil
}

func (h *headHistory) rows(sql string) []string {
	h.t.Helper()
	lines, err := askInOrder(h.ctx, h.conn, sql)
	require.NoError(h.t, err, h.step)
	return lines
}

// compare checks some devices against the model, and all queries against plain scans. No writer may be running.
func (h *headHistory) compare(x *headTable) {
	h.t.Helper()
	// Most writes are for these devices.
	for device := range 3 {
		var want []string
		for _, r := range x.rowsOf(device) {
			want = append(want, strconv.Itoa(r.second)+"|"+strings.Join(fieldsOf(x.rows[r]), "|"))
		}
		// With ORDER BY, the scan might follow the primary key, and use no head.
		sql := fmt.Sprintf("SELECT %s FROM %s WHERE device = %s", headColumns, x.name, x.device(device))
		got := h.rows(sql)
		slices.Sort(got)
		slices.Sort(want)
		require.Empty(h.t, difference(got, want), "%s: %s", h.step, sql)
	}
	require.NoError(h.t, compareWithPlainScans(h.ctx, h.conn, x, h.random, x.next, func() int { return h.random.IntN(5) }), h.step)
}

// compareWithPlainScans asks each query twice. The second form hides the series and the time in expressions, so
// its scan knows neither, and uses no head. The times of the queries are shortly before now.
func compareWithPlainScans(ctx context.Context, conn *pgconn.PgConn, x *headTable, random *rand.Rand, now int, device func() int) error {
	for _, query := range headQueries {
		// $time is replaced by itself, because $t would otherwise match it.
		from := now - 1 - random.IntN(60)
		query = strings.NewReplacer("$columns", headColumns, "$time", "$time", "$to", timeAt(from+random.IntN(80)), "$t", x.name, "$from", timeAt(from),
			"$a", x.device(device()), "$b", x.device(device()), "$c", x.device(random.IntN(allDevices+1))).Replace(query)
		sql := strings.NewReplacer("$device", "device", "$time", "ts").Replace(query)
		got, err := askInOrder(ctx, conn, sql)
		if err != nil {
			return err
		}
		want, err := askInOrder(ctx, conn, strings.NewReplacer("$device", "(device::text || '')::"+x.series,
			"$time", "CASE WHEN n >= 0 THEN ts END").Replace(query))
		if err != nil {
			return err
		}
		if d := difference(got, want); d != "" {
			return fmt.Errorf("%s: %s", sql, d)
		}
	}
	return nil
}

// difference describes the first row in which two results differ. It is empty if they are equal.
func difference(got, want []string) string {
	for i := range max(len(got), len(want)) {
		if i >= len(got) || i >= len(want) || got[i] != want[i] {
			return fmt.Sprintf("%d rows instead of %d, and from row %d on %q instead of %q",
				len(got), len(want), i, got[i:min(i+3, len(got))], want[i:min(i+3, len(want))])
		}
	}
	return ""
}

// rowsOf returns the rows of a device in the order of time.
func (x *headTable) rowsOf(device int) (rows []reading) {
	for r := range x.rows {
		if r.device == device {
			rows = append(rows, r)
		}
	}
	slices.SortFunc(rows, func(a, b reading) int { return a.second - b.second })
	return rows
}

// nextRows returns so many new rows for each device. Their times are even, which leaves room for late rows.
func (x *headTable) nextRows(count int) (rows []reading) {
	for range count {
		for device := range modelDevices {
			rows = append(rows, reading{device, x.next})
		}
		x.next += 2
	}
	return rows
}

func (h *headHistory) insert(x *headTable, rows []reading, onConflict string) {
	n := h.random.IntN(1e6)
	h.rows(x.insertSQL(rows, n) + onConflict)
	for i, r := range rows {
		x.rows[r] = n + i
	}
}

func (h *headHistory) copyRows(x *headTable, rows []reading) {
	var text bytes.Buffer
	for _, r := range rows {
		x.rows[r] = h.random.IntN(1e6)
		fmt.Fprintf(&text, "%s,%s,%s\n", x.deviceText(r.device), timeText(r.second), strings.Join(fieldsOf(x.rows[r]), ","))
	}
	_, err := h.conn.CopyFrom(h.ctx, &text, "COPY "+x.name+" (device, ts, n, label, price, load) FROM STDIN (FORMAT csv, NULL 'NULL')")
	require.NoError(h.t, err, h.step)
}

// write runs each kind of write, for the latest rows of a device and for some that are anywhere.
func (h *headHistory) write(x *headTable) {
	h.insert(x, x.nextRows(1)[:1], "")
	h.insert(x, x.nextRows(3), "")
	h.copyRows(x, x.nextRows(12))
	h.change(x, 0, func(rows int) int { return rows - 2 })
	h.warm(x) // the first change has dropped the heads without row IDs
	h.change(x, 1, func(rows int) int { return rows - 2 - h.random.IntN(40) })
	h.change(x, 2, func(rows int) int { return h.random.IntN(rows - 1) })
}

// change writes a late row, an update, a deletion and an upsert, each at the position that choose gives.
func (h *headHistory) change(x *headTable, device int, choose func(rows int) int) {
	pair := func() []reading {
		rows := x.rowsOf(device)
		return rows[max(0, choose(len(rows))):][:2]
	}
	late := reading{device, pair()[0].second + 1}
	if _, exists := x.rows[late]; !exists {
		h.insert(x, []reading{late}, "")
	}

	updated, n := pair(), h.random.IntN(1e6)
	h.rows(x.updateSQL(device, updated[0].second, updated[1].second, n))
	x.rows[updated[0]], x.rows[updated[1]] = n, n

	deleted := pair()
	h.rows("DELETE FROM " + x.name + " " + x.whereSQL(device, deleted[0].second, deleted[1].second))
	delete(x.rows, deleted[0])
	delete(x.rows, deleted[1])

	// One of the deleted keys is used again.
	if x.key == "" {
		h.insert(x, deleted[:1], "")
		return
	}
	h.insert(x, []reading{deleted[0], pair()[0]},
		" ON CONFLICT (device, ts) DO UPDATE SET n = excluded.n, label = excluded.label, price = excluded.price, load = excluded.load")
}

// writeInTransaction reads its own writes: first so few that they are laid over a head, and then more.
func (h *headHistory) writeInTransaction(x *headTable) {
	for _, end := range []string{"ROLLBACK", "COMMIT"} {
		before := maps.Clone(x.rows)
		h.rows("BEGIN ISOLATION LEVEL " + isolationLevels[h.random.IntN(len(isolationLevels))])
		h.insert(x, x.nextRows(2)[:modelDevices+1], "")
		h.change(x, 0, func(rows int) int { return rows - 2 })
		h.change(x, 1, func(rows int) int { return rows - 30 })
		if h.compare(x); end == "COMMIT" {
			h.write(x)
			h.compare(x)
		} else {
			x.rows = before
		}
		h.rows(end)
	}
}

var isolationLevels = []string{"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"}

// readOldSnapshot reads a head that has later writes than the transaction may see.
func (h *headHistory) readOldSnapshot(x *headTable) {
	reader, old := *h, *x
	reader.conn, old.rows = connect(h.t, h.cluster.Nodes[0].DSN(), "fasti"), maps.Clone(x.rows)
	defer func() { _ = reader.conn.Close(h.ctx) }()
	reader.rows("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM " + x.name)
	h.write(x)
	reader.compare(&old)
}

func (h *headHistory) pack(x *headTable) {
	h.rows("SELECT compress_chunk(c, true) FROM show_chunks('" + x.name + "') c")
	h.rows("VACUUM " + x.name)
}

// readAsTenant reads as a role from which a policy hides a third of the rows.
func (h *headHistory) readAsTenant(x *headTable) {
	h.rows(strings.ReplaceAll("GRANT SELECT ON $t TO tenant; ALTER TABLE $t ENABLE ROW LEVEL SECURITY; CREATE POLICY shown ON $t USING (n % 3 > 0)", "$t", x.name))
	h.warm(x)
	h.write(x)
	shown := *x
	shown.rows = maps.Clone(x.rows)
	maps.DeleteFunc(shown.rows, func(_ reading, n int) bool { return n%3 == 0 })
	h.rows("SET ROLE tenant")
	h.compare(&shown)
	h.rows("RESET ROLE")
}

// loadUntilFrozen adds enough rows for the open layer to be frozen. Queries in between pay for them.
func (h *headHistory) loadUntilFrozen(x *headTable) {
	if !x.isLarge {
		return
	}
	for range 3 {
		h.copyRows(x, x.nextRows(480))
		h.warm(x)
	}
	// A layer stays open for a second, and the next scan that finds a write has it frozen.
	time.Sleep(time.Second)
	h.write(x)
}

func (h *headHistory) changeColumns(x *headTable) {
	h.rows("ALTER TABLE " + x.name + " DROP spare")
	h.write(x)
	h.warm(x)
	h.rows("ALTER TABLE " + x.name + " ADD spare int DEFAULT 5")
	sql := fmt.Sprintf("SELECT sum(spare) FROM %s WHERE device = %s;", x.name, x.device(0))
	h.rows(strings.Repeat(sql, 40))
	h.warm(x)
	h.write(x)
	require.Equal(h.t, []string{strconv.Itoa(5 * len(x.rowsOf(0)))}, h.rows(sql))
}

func (h *headHistory) merge(x *headTable) {
	shards := func() int { return len(h.rows("SELECT 1 FROM fasti.shards WHERE table_name = '" + x.name + "'")) }
	before := shards()
	h.rows("ALTER TABLE " + x.name + " SET (merge_after = '1 day')")
	h.warm(x)
	h.rows("VACUUM " + x.name)
	require.Less(h.t, shards(), before, "%s has not merged", x.name)
}

// expire drops all rows, and then fills the same slices again. Unlike after TRUNCATE, the shards keep their IDs.
func (h *headHistory) expire(x *headTable) {
	h.rows(fmt.Sprintf("SELECT drop_chunks('%s', older_than => timestamptz '2025-01-01')", x.name))
	clear(x.rows)
	h.compare(x)
	h.fill(x)
}

func (h *headHistory) truncate(x *headTable) {
	h.rows("TRUNCATE " + x.name)
	h.fill(x)
}

// move moves a table to the one of the first two groups that has less of it. An earlier move may be in the way for a while.
func (h *headHistory) move(x *headTable) {
	sql := fmt.Sprintf(`SELECT fasti.move_shards('%s', (SELECT group_id FROM fasti.groups g WHERE group_id IN (1, 2)
		ORDER BY (SELECT count(*) FROM fasti.shards s WHERE table_name = '%[1]s' AND s.group_id = g.group_id), 1 LIMIT 1))`, x.name)
	moved := ask(h.ctx, h.conn, sql)
	for began := time.Now(); moved.code == "55000" && time.Since(began) < time.Minute; moved = ask(h.ctx, h.conn, sql) {
		fastitest.PollPause(began)
	}
	require.Empty(h.t, moved.message)
	require.NotEqual(h.t, "0", moved.lines[0])
}

// kill kills a node and restarts it. In a cluster, the other nodes are written and read in between.
func (h *headHistory) kill(node *fastitest.ClusterNode) {
	h.step = "kill -9"
	require.NotRegexp(h.t, "panic|XX00", node.Log())
	node.Kill()
	if others := slices.DeleteFunc(slices.Clone(h.cluster.Nodes), func(n *fastitest.ClusterNode) bool { return n == node }); len(others) > 0 {
		h.reconnect(others[0], fmt.Sprintf("leader <> %d", node.ID))
		h.eachTable(h.compare)
		h.eachTable(h.warm)
		h.eachTable(h.write)
		h.eachTable(h.compare)
	}
	if node.Restart(h.t); len(h.cluster.Nodes) > 1 {
		// The leaders that have just loaded heads now become followers again.
		fastitest.AwaitLeaders(h.t, h.cluster.DSN(), len(h.cluster.Nodes))
	}
	h.reconnect(node, "leader IS NOT NULL")
	h.eachTable(h.compare)
	h.awaitHeads()
}

// reconnect connects to a node once all groups satisfy a condition.
func (h *headHistory) reconnect(node *fastitest.ClusterNode, condition string) {
	_ = h.conn.Close(h.ctx)
	fastitest.AwaitValue(h.t, node.DSN(), "SELECT bool_and(coalesce("+condition+", false))::text FROM fasti.groups", "true")
	h.conn = connect(h.t, node.DSN(), "fasti")
}

// race runs an action while two writers change all tables, and a reader compares queries within its snapshots.
func (h *headHistory) race(name string, action func()) {
	h.step = name
	stop, cancel := context.WithCancel(h.ctx)
	var writers, readers sync.WaitGroup
	defer func() {
		cancel()
		writers.Wait()
		readers.Wait()
	}()
	start := func(group *sync.WaitGroup, i int, run func(*pgconn.PgConn, *rand.Rand)) {
		conn, random := connect(h.t, h.cluster.Nodes[i%len(h.cluster.Nodes)].DSN(), "fasti"), rand.New(rand.NewPCG(h.random.Uint64(), 0))
		group.Go(func() {
			run(conn, random)
			if err := conn.Close(h.ctx); err != nil {
				h.t.Error(err)
			}
		})
	}
	for i := range 2 {
		start(&writers, i, func(conn *pgconn.PgConn, random *rand.Rand) { h.writeUntil(stop, conn, random, modelDevices+i) })
	}
	start(&readers, 2, func(conn *pgconn.PgConn, random *rand.Rand) {
		for round := 0; round < 2*len(h.tables) && stop.Err() == nil; {
			x := h.tables[round/2]
			// Two statements have the same snapshot only at these levels.
			_, err := askInOrder(h.ctx, conn, "BEGIN READ ONLY, ISOLATION LEVEL "+isolationLevels[1+round%2])
			if err == nil {
				err = compareWithPlainScans(h.ctx, conn, x, random, x.next, func() int { return modelDevices + random.IntN(2) })
			}
			ask(h.ctx, conn, "ROLLBACK")
			if !mayRetry(err) {
				if err != nil {
					h.t.Errorf("%s: %v", name, err)
				}
				round++
			}
		}
	})
	action()
	readers.Wait()
	cancel()
	writers.Wait()
	require.False(h.t, h.t.Failed())
	h.play(name, func(*headTable) {})
}

// mayRetry reports whether an error is a serialization_failure, or a snapshot_too_old after packing.
func mayRetry(err error) bool {
	refusal, ok := errors.AsType[*pgconn.PgError](err)
	return ok && (refusal.Code == "40001" || refusal.Code == "72000")
}

// writeUntil writes rows of one device, and reads each write back at READ COMMITTED as soon as it is acknowledged.
func (h *headHistory) writeUntil(stop context.Context, conn *pgconn.PgConn, random *rand.Rand, device int) {
	for stop.Err() == nil {
		x, n := h.tables[random.IntN(len(h.tables))], random.IntN(1e6)
		second := x.next - 1 - random.IntN(30)
		where := x.whereSQL(device, second, second)
		remove := "DELETE FROM " + x.name + " " + where
		for _, step := range []struct {
			sql  string
			want []string
		}{
			{remove, nil},
			{x.insertSQL([]reading{{device, second}}, n), []string{strconv.Itoa(n)}},
			{x.updateSQL(device, second, second, n+1), []string{strconv.Itoa(n + 1)}},
		}[:2+random.IntN(2)] {
			_, err := askInOrder(h.ctx, conn, step.sql)
			if mayRetry(err) {
				break
			}
			// A single time would make this a lookup of a whole key, which uses no head.
			got, readErr := askInOrder(h.ctx, conn, fmt.Sprintf("SELECT n FROM %s WHERE device = %s AND ts >= %s AND ts < %s",
				x.name, x.device(device), timeAt(second), timeAt(second+1)))
			if err := errors.Join(err, readErr); err != nil || !reflect.DeepEqual(step.want, got) {
				h.t.Errorf("after %s: got %v, want %v: %v", step.sql, got, step.want, err)
				return
			}
		}
	}
}
