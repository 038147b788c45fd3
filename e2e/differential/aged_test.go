package differential

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

var onlyAged = flag.Bool("aged", false, "give every schema of TestDifferential merged and closed shards, not only each fifth")

// newTimedSchema is newSchema for tables that all have a time column and several rows.
func newTimedSchema(r *rand.Rand) ([]table, []string) {
	for {
		tables, statements := newSchema(r)
		isUnfit := func(t table) bool {
			return !slices.ContainsFunc(statements, func(s string) bool {
				return strings.HasPrefix(s, "INSERT INTO "+t.name+" (id, ts,") && strings.Contains(s, "), (")
			})
		}
		if !slices.ContainsFunc(tables, isUnfit) {
			return tables, statements
		}
	}
}

// ageTables makes the shards of Fasti's tables merge or close, and leaves their rows as they are. It returns
// the statements that it has run.
func ageTables(t *testing.T, r *rand.Rand, servers *fastitest.Suite, c *pgconn.PgConn, tables []table) (statements []string) {
	for _, table := range tables {
		ask := func(sql string) string {
			result := run(t, c, strings.ReplaceAll(sql, "@", table.name))
			require.Empty(t, result.message, sql)
			return strings.Join(slices.Concat(result.rows...), "")
		}
		change := func(sql string) {
			ask(sql)
			statements = append(statements, strings.ReplaceAll(sql, "@", table.name))
		}
		// A background job's snapshot can hold one attempt back.
		vacuumUntil := func(event string) {
			count := func() int { return strings.Count(servers.Log(), event) }
			for began, before := time.Now(), count(); count() == before; fastitest.PollPause(began) {
				require.Less(t, time.Since(began), time.Minute, "no node has %s of %s", event, table.name)
				change("VACUUM @")
			}
		}
		if ask("SELECT count(*) FROM pg_index WHERE indrelid = '@'::regclass AND indisprimary") == "1" && r.IntN(4) > 0 {
			change("ALTER TABLE @ SET (slice = '7300 days', origin = '1989-01-01', max_rows = " + ask("SELECT count(*) / 4 + 1 FROM @") + ")")
			vacuumUntil("closed full shards")
		} else {
			// A table merges only if it has many old slices, so it gets further rows for a while.
			change(fmt.Sprintf("ALTER TABLE @ SET (origin = '2000-12-31', merge_after = '1 day', partitions = %d, partition_by = 'id')", 1+r.IntN(2)))
			change("INSERT INTO @ (id, ts) SELECT -g, timestamptz '2000-12-31 18:00+00' + g * interval '15 minutes' FROM generate_series(1, 60) g")
			vacuumUntil("merged old shards")
			change("DELETE FROM @ WHERE id < 0")
			require.Equal(t, "t", ask("SELECT bool_or(range_end - range_start > '15 minutes' AND rows > 0) FROM fasti.shards WHERE table_name = '@'"))
		}
		if r.IntN(2) == 0 { // some rows arrive again, late
			change("WITH late AS (DELETE FROM @ WHERE id % 5 = 1 RETURNING *) INSERT INTO @ SELECT * FROM late")
		}
		if r.IntN(2) == 0 {
			change("VACUUM @")
		}
	}
	return statements
}
