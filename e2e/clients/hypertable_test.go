package clients

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TimescaleDB's functions take a driver's parameters, and wait for other transactions as DDL does.
func TestHypertableCalls(t *testing.T) {
	gotest.Slow(t)
	server := fastitest.Start(t, "--in-memory")
	first, second, watcher := server.Connect(t), server.Connect(t), server.Connect(t)
	exec := func(c *pgx.Conn, sql string, args ...any) {
		_, err := c.Exec(t.Context(), sql, args...)
		require.NoError(t, err, sql)
	}
	// afterCommit starts a query in the second session, commits the first session's transaction, and
	// returns the query's result. The commit comes once the server runs the query.
	afterCommit := func(sql string, args ...any) (result string) {
		done := make(chan error, 1)
		go func() { done <- second.QueryRow(t.Context(), sql, args...).Scan(&result) }()
		require.Eventually(t, func() (active bool) {
			err := watcher.QueryRow(t.Context(), `SELECT count(*) > 0 FROM pg_stat_activity WHERE state = 'active' AND query = $1`, sql).Scan(&active)
			return err == nil && active
		}, time.Minute, 5*time.Millisecond)
		exec(first, `COMMIT`)
		require.NoError(t, <-done)
		return result
	}

	// Two instances of an application run the same set-up at once.
	const create = `SELECT create_hypertable($1, $2, chunk_time_interval => $3, if_not_exists => $4)`
	exec(first, `CREATE TABLE m (ts timestamptz, v int)`)
	exec(first, `BEGIN`)
	exec(first, create, "m", "ts", "1 day", true)
	require.Regexp(t, `^\(\d+,public,m,f\)$`, afterCommit(create, "m", "ts", "1 hour", true))

	// drop_chunks waits for a writer, and then finds the chunk that the writer has added.
	exec(first, `INSERT INTO m VALUES ('2024-01-01 12:00Z', 1), ('2024-01-03 12:00Z', 3)`)
	exec(first, `BEGIN`)
	exec(first, `INSERT INTO m VALUES ('2024-01-02 12:00Z', 2)`)
	require.Equal(t, "2", afterCommit(`SELECT count(*)::text FROM drop_chunks($1, $2::timestamptz)`, "m", time.Date(2024, 1, 3, 0, 0, 0, 0, time.UTC)))
	var left []int32
	require.NoError(t, first.QueryRow(t.Context(), `SELECT array_agg(v) FROM m`).Scan(&left))
	require.Equal(t, []int32{3}, left)
}

// The first or last rows by time are found without reading all of a wide slice.
func TestEndsOfWideSlice(t *testing.T) {
	gotest.Slow(t)
	c := fastitest.Start(t, "--in-memory").Connect(t)
	lines := func(sql string) string {
		rows, err := c.Query(t.Context(), sql, pgx.QueryExecModeSimpleProtocol)
		require.NoError(t, err, sql)
		lines, err := pgx.CollectRows(rows, pgx.RowTo[string])
		require.NoError(t, err, sql)
		return strings.Join(lines, "\n")
	}
	const rows = 200_000
	lines(`CREATE TABLE m (ts timestamptz, host int, v int) WITH (tsdb.hypertable, order_by = 'host, ts')`)
	lines(fmt.Sprintf(`INSERT INTO m SELECT timestamptz '2024-01-04Z' + i * interval '1 second', i %% 25, i FROM generate_series(1, %d) i`, rows))
	lines(`INSERT INTO m VALUES ('2020-01-01Z', 0, 1), ('2030-01-01Z', 0, 1)`)
	for _, sealed := range []bool{false, true} {
		if sealed {
			lines(`VACUUM m`)
		}
		for _, direction := range []string{"ASC", "DESC"} {
			query := `SELECT v::text FROM m WHERE mod(v, 2) = 1 ORDER BY %s ` + direction + ` LIMIT 7 OFFSET 3`
			require.Equal(t, lines(fmt.Sprintf(query, "extract(epoch FROM ts)")), lines(fmt.Sprintf(query, "ts")))
			if !sealed {
				continue
			}
			// The filter removes half of the rows that are read.
			plan := lines("EXPLAIN ANALYZE " + fmt.Sprintf(query, "ts"))
			match := regexp.MustCompile(`Rows Removed by Filter: (\d+)`).FindStringSubmatch(plan)
			require.NotNil(t, match, plan)
			removed, err := strconv.Atoi(match[1])
			require.NoError(t, err)
			require.Less(t, 2*removed, rows/4, plan)
		}
	}
}
