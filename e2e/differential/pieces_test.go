package differential

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var pieceQueries = flag.Int("piece-queries", 40, "how many queries TestTimePieces generates for each table")

// TestTimePieces compares windows over tiny time pieces with PostgreSQL, on three nodes. The nodes take turns at
// the slices of the first table, and share those of the last two.
func TestTimePieces(t *testing.T) {
	gotest.Slow(t)
	dsn := fastitest.StartCluster(t).Nodes[0].DSN()
	fastitest.AwaitLeaders(t, dsn, 3)
	b := newBuckets(t, dsn)
	b.own("SET fasti.buckets = on")
	b.both("CREATE ROLE reader")
	for n, options := range []string{"slice = '5 minutes'", "slice = '12 hours'", "slice = '4 hours', max_rows = 25", "slice = '6 hours', partitions = 2, partition_by = 'id'"} {
		b.r, b.made = rand.New(rand.NewPCG(*seed, 10<<32+uint64(n))), nil
		b.table(600, options)
		b.limitMemory(n)
		b.both("INSERT INTO r (ts, s, id) SELECT timestamp '2025-03-29' + i * interval '19 minutes', i % 2, 600 + i FROM generate_series(1, 220) i")
		b.both("INSERT INTO r (ts, s, id) VALUES ('infinity', 1, -1), ('-infinity', 1, -2), ('1999-12-31 22:00', 1, -3), ('2000-01-01 03:00', 1, -4)")
		if n < 2 {
			b.requireFinishedRows()
		}
		for i := range *pieceQueries {
			if i == *pieceQueries/2 { // the pieces must include the transaction's own writes
				b.both("BEGIN")
				b.both("UPDATE r SET ts = ts + interval '31 hours' WHERE id % 11 = 0")
				b.both("DELETE FROM r WHERE id % 13 = 0")
			}
			b.own("SET fasti.pushdown = " + b.one("on", "on", "on", "on", "off"))
			b.check(b.nearWindow())
		}
		b.own("SET fasti.pushdown = on")
		// However ties are broken, each row is the neighbour of at most one other row on each side.
		b.check(`SELECT count(*), count(DISTINCT id), count(DISTINCT p), count(DISTINCT n), sum(p * id) - sum(id * n)
			FROM (SELECT id, lag(id) OVER w p, lead(id) OVER w n FROM r WINDOW w AS (PARTITION BY id % 2 ORDER BY ts)) q`)
		b.both("COMMIT")
		b.checkPolicy()
		b.both("DROP TABLE r")
	}
}

// checkPolicy checks that hidden rows are no neighbours, and reach no expression of the query.
func (b *buckets) checkPolicy() {
	b.both("GRANT SELECT ON r TO reader")
	b.both("ALTER TABLE r ENABLE ROW LEVEL SECURITY")
	b.both("CREATE POLICY p ON r USING (id % 3 <> 0 AND current_user = 'reader')")
	b.both("SET ROLE reader")
	b.check("SELECT sum(id * w) FROM (SELECT id, lag(id / (id % 3)) OVER (PARTITION BY s ORDER BY ts, id) w FROM r WHERE 2 / (id % 3) <> 0) q")
	b.both("RESET ROLE")
}

// requireFinishedRows checks that the window within the pieces returns rows. Without pieces all results would be right too.
func (b *buckets) requireFinishedRows() {
	plan := fmt.Sprint(run(b.t, b.ours, "EXPLAIN (ANALYZE, COSTS OFF, TIMING OFF) SELECT sum(w) FROM (SELECT lag(id) OVER (PARTITION BY s ORDER BY ts) w FROM r) q").rows)
	require.Regexp(b.t, `(?s)Time Pieces.*WindowAgg \(actual rows=[1-9]`, plan)
}

// nearWindow returns a query with a window by time, whose calls mostly look a few rows far.
func (b *buckets) nearWindow() string {
	peers := "PARTITION BY " + b.one("s", "s", "id % 2", b.keys()) + " ORDER BY ts" + b.direction()
	window := peers + ", id" + b.one("", " DESC")
	call := func() string {
		bounds := []string{"5 PRECEDING", "2 PRECEDING", "1 PRECEDING", "CURRENT ROW", "1 FOLLOWING", "3 FOLLOWING"}
		from, to := b.r.IntN(len(bounds)), b.r.IntN(len(bounds))
		frame := " ROWS BETWEEN " + bounds[min(from, to)] + " AND " + bounds[max(from, to)] + b.one("", "", " EXCLUDE CURRENT ROW", " EXCLUDE GROUP")
		return b.one(
			b.one("lag", "lead")+b.one("(id)", "(id)", "(v, 2, id)", "(id, 4)", "(id, 0)")+" OVER ("+window+")",
			b.one("sum(id)", "count(*) FILTER (WHERE v > 4)", "first_value(id)", "last_value(id)", "nth_value(id, 2)")+" OVER ("+window+frame+")",
			"length("+b.one("string_agg(t, ',')", "array_agg(id)", "max(t)")+" OVER ("+window+frame+")::text)")
	}
	calls := b.one(call(), call(), call(), call()+" - "+call(), call()+" - "+call(), call()+" + "+b.call(peers),
		// These frames have no fixed number of rows.
		"0 * lag(0, 1, 0) OVER ("+peers+") + sum(id) OVER ("+peers+b.one(" RANGE CURRENT ROW)", " RANGE '1 hour' PRECEDING)"))
	rows := b.one("r", "r", "r WHERE ts > '2025-03-29 17:20' AND ts <= '2025-03-31 04:00'", "r WHERE pg_backend_pid() > 0 AND id % 5 > 0", b.rows())
	// Sites cannot compute the last condition.
	where := b.one("", "", " WHERE w % 3 > 0", " WHERE w IS NULL OR id < 99", " WHERE w > length(current_schema)", " WHERE format_type(23 + w::int * 0, NULL) > ''")
	return b.over("(SELECT id, " + calls + " AS w FROM " + rows + ") q" + where)
}
