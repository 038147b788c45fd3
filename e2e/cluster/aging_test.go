package cluster

import (
	"context"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// This file has the late and duplicate writes of TestStorm, under which shards keep merging and closing.

var onlyAging = flag.Bool("storm-aging", false, "TestStorm leaves out the queues, transfers and COPY, and moves few shards")

// A slot is a number that stands for a primary key. The tables merging and closing count how often each slot
// was written. The same transaction lists its slots in hit, which the audit compares with what the clients were
// told. The cap of merging is so low that late rows can make merged shards overflow and close too.
// The slots also pass through pending into drained, so that slices are emptied, removed and created again.
const (
	agingColumns = "(at timestamp, device int, slot int8, hits int, PRIMARY KEY (device, at))"
	agingSchema  = `CREATE TABLE merging ` + agingColumns + ` WITH (partitions = 2, partition_by = 'device', max_rows = 400);
		CREATE INDEX ON merging (slot);
		CREATE TABLE closing ` + agingColumns + ` WITH (slice = '1 day', max_rows = 50);
		CREATE TABLE pending (at timestamp NOT NULL, device int, slot int8) WITH (time_column = 'at');
		CREATE TABLE drained (slot int8);
		CREATE TABLE hit (at timestamp NOT NULL, id int8, slot int8) WITH (time_column = 'at')`
	keyOfSlot   = "timestamp '2001-01-01' + s * interval '1 minute', s % 3"
	slotsPerHit = 4
)

var (
	hits        = &writeKind{"hit", "hit", slotsPerHit, hitSlots}
	agingTables = []string{"merging", "closing", "pending", "hit"}
)

// hitSlots counts a hit for some neighbouring slots. Most are new, and the others are late or taken.
func hitSlots(ctx context.Context, conn *pgx.Conn, id int64) error {
	first := id * slotsPerHit
	if rand.IntN(3) == 0 { // each order of magnitude of the delay is equally likely
		first -= int64(math.Pow(float64(first), rand.Float64()))
	}
	slots := fmt.Sprintf("generate_series(%d, %d) s", first, first+slotsPerHit-1)
	change := "INSERT INTO @ SELECT " + keyOfSlot + ", s, 1 FROM " + slots
	switch rand.IntN(4) {
	case 0: // this must fail if a slot is taken
	case 1: // this takes keys out of closed shards
		change = "WITH gone AS (DELETE FROM @ WHERE (at, device) IN (SELECT " + keyOfSlot + " FROM " + slots + ") RETURNING slot, hits) " +
			"INSERT INTO @ SELECT " + keyOfSlot + ", s, 1 + coalesce(hits, 0) FROM " + slots + " LEFT JOIN gone ON slot = s ORDER BY s"
	default:
		change += " ON CONFLICT (device, at) DO UPDATE SET hits = @.hits + 1"
	}
	_, err := conn.Exec(ctx, fmt.Sprintf("%s; %s; INSERT INTO hit SELECT '%s', %d, s FROM %s; INSERT INTO pending SELECT %s, s FROM %[5]s",
		strings.ReplaceAll(change, "@", "closing"), strings.ReplaceAll(change, "@", "merging"), timeOf(id), id, slots, keyOfSlot))
	if code := sqlstate(err); code == "40P01" || code == "23505" && !strings.Contains(change, "ON CONFLICT") {
		return pgx.ErrNoRows
	}
	return err
}

// checkSlots reports the slots that have no row, several rows or a wrong count.
func (w *workload) checkSlots(ctx context.Context, conn *pgx.Conn, m *member) error {
	// A narrow range is read through the index.
	from := rand.Int64N(w.lastID.Load()*slotsPerHit + 1)
	narrow := fmt.Sprintf("slot BETWEEN %d AND %d", from, from+20)
	const passed = "(SELECT slot, count(*) AS hits FROM (SELECT slot FROM pending UNION ALL TABLE drained) u GROUP BY 1) passed"
	for _, c := range [][2]string{{"merging", "true"}, {"merging", narrow}, {"closing", "true"}, {passed, "true"}} {
		var wrong string
		if err := conn.QueryRow(ctx, fmt.Sprintf(`SELECT coalesce(string_agg((slot, copies, hits, wanted)::text, ' '), '')
			FROM (SELECT slot, count(*) AS copies, sum(hits) AS hits FROM %s WHERE %s GROUP BY 1) a
			FULL JOIN (SELECT slot, count(*) AS wanted FROM hit WHERE %[2]s GROUP BY 1) b USING (slot)
			WHERE copies > 1 OR hits IS DISTINCT FROM wanted`, c[0], c[1])).Scan(&wrong); err != nil {
			return err
		}
		if wrong != "" {
			w.errorf(m, "%s has wrong (slot, copies, hits, wanted) where %s: %.500s", c[0], c[1], wrong)
		}
	}
	return nil
}

// vacuumAnyTable merges, closes and removes shards without waiting until they are idle.
func vacuumAnyTable(ctx context.Context, conn *pgx.Conn, _ *member) error {
	if _, err := conn.Exec(ctx, "WITH gone AS (DELETE FROM pending RETURNING slot) INSERT INTO drained SELECT * FROM gone"); err != nil {
		return err
	}
	_, err := conn.Exec(ctx, "VACUUM "+agingTables[rand.IntN(len(agingTables))])
	return err
}

// processes has every process that has served a node. Their logs outlast a kill, unlike their metrics.
type processes map[*fastitest.Server]bool

func (p processes) add(c *fastitest.Cluster) {
	for _, n := range c.Nodes {
		p[n.Server] = true
	}
}

// auditAging checks the slots through every node, and that shards have merged and closed.
func (w *workload) auditAging(all processes) {
	for _, m := range w.members {
		require.NoError(w.t, w.checkSlots(w.t.Context(), m.Connect(w.t), m))
	}
	for _, event := range []string{"merged old shards", "closed full shards"} {
		counts := map[string]int{}
		for p := range all {
			for line := range strings.Lines(p.Log()) {
				if _, rest, ok := strings.Cut(line, " table="); ok && strings.Contains(line, event) {
					counts[strings.Fields(rest)[0]]++
				}
			}
		}
		if w.t.Logf("times that the manager has %s, by table: %v", event, counts); counts["merging"]+counts["closing"] == 0 && *stormFlag >= 2*time.Minute {
			w.t.Errorf("the manager has never %s under late writes", event)
		}
	}
}
