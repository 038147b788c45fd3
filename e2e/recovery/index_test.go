package recovery

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestIndexBesideWriters makes indexes of each kind concurrently, while clients insert, change, move and delete rows,
// alone and in blocks. None of them fails, and in the end all entries fit their rows.
func TestIndexBesideWriters(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	const rows, writers = 30000, 4
	s := startServer(t)
	c := s.Connect(t)
	for name, options := range map[string]string{"keyed": ", PRIMARY KEY (id)) WITH (time_column = ''", "sliced": ") WITH (time_column = 'ts', slice = '1 hour'"} {
		_, err := c.Exec(t.Context(), fmt.Sprintf(`CREATE TABLE %s (id int, ts timestamp, code int8, n int%s);
			INSERT INTO %[1]s SELECT g, timestamp '2026-01-01' + g * interval '1 s', g, g %% 100 FROM generate_series(0, %[3]d - 1) g`, name, options, rows))
		require.NoError(t, err)

		ctx, cancel := context.WithCancel(t.Context())
		var wait sync.WaitGroup
		var codes, commits atomic.Int64
		codes.Store(rows)
		for k := range writers {
			c := s.Connect(t)
			wait.Go(func() {
				for ctx.Err() == nil {
					id := rand.IntN(rows/writers)*writers + k
					sql := []string{
						"UPDATE %[1]s SET n = (n + 1) %% 100 WHERE id = %[2]d",
						"UPDATE %[1]s SET code = %[3]d WHERE id = %[2]d",
						"UPDATE %[1]s SET ts = ts + interval '2 hours' WHERE id = %[2]d",
						"BEGIN; UPDATE %[1]s SET n = n WHERE id = %[2]d; UPDATE %[1]s SET code = %[3]d WHERE id = %[2]d; ROLLBACK",
						"BEGIN; DELETE FROM %[1]s WHERE id = %[2]d; INSERT INTO %[1]s VALUES (%[2]d, '2026-01-01', %[3]d, 7); COMMIT",
						"SELECT FROM %[1]s WHERE id = %[2]d FOR UPDATE NOWAIT",
					}[rand.IntN(6)] + " -- %[1]s %[2]d %[3]d"
					if _, err := c.Exec(t.Context(), fmt.Sprintf(sql, name, id, codes.Add(1)), pgx.QueryExecModeSimpleProtocol); err != nil {
						t.Errorf("%s: %v", sql, err)
						return
					}
					commits.Add(1)
				}
			})
		}
		for _, index := range []string{"INDEX CONCURRENTLY ON %s (n, id)", "UNIQUE INDEX CONCURRENTLY ON %s (code)", "INDEX CONCURRENTLY ON %s ((code * 2)) WHERE n < 50"} {
			before := commits.Load()
			_, err := c.Exec(t.Context(), "CREATE "+fmt.Sprintf(index, name))
			if !assert.NoError(t, err) {
				break
			}
			t.Logf(index+": beside %d transactions", name, commits.Load()-before)
		}
		cancel()
		wait.Wait()

		_, err = c.Exec(t.Context(), "CREATE UNIQUE INDEX CONCURRENTLY ON "+name+" (n)")
		require.Equal(t, "23505", sqlstate(err), "%v", err)
		require.EqualValues(t, 3, count(t, c, "SELECT count(*) FROM pg_index WHERE indrelid = $1::text::regclass AND NOT indisprimary", name))
		require.EqualValues(t, rows, count(t, c, "SELECT count(*) FROM "+name))
	}
	require.Zero(t, count(t, c, "SELECT count(*) FROM pg_index WHERE NOT indisvalid"))
	s.Stop(t)
	out, err := runCheck(t, s.dir)
	require.NoError(t, err, out)
}

// TestKillDuringIndex kills the server while an index is being built. The next one goes on with it: it completes one
// that the rows allow, and drops one that they do not.
func TestKillDuringIndex(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	const rows = 100000
	s := startServer(t)
	_, err := s.Connect(t).Exec(t.Context(), fmt.Sprintf(`CREATE TABLE big (id int PRIMARY KEY, v int, w int);
		INSERT INTO big SELECT g, g, least(g, %d - 1) FROM generate_series(1, %[1]d) g`, rows))
	require.NoError(t, err)
	for _, x := range []struct {
		column string
		stays  int64
	}{{"v", 1}, {"w", 0}} {
		c := s.Connect(t)
		for try := 0; !catchBuilding(t, s, c, x.column); try++ {
			require.Less(t, try, 5, "its progress never shows")
		}
		s.strike(t)
		c = s.Connect(t)
		require.Eventually(t, func() bool { return count(t, c, "SELECT count(*) FROM pg_index WHERE NOT indisvalid") == 0 }, 2*time.Minute, 20*time.Millisecond)
		require.Equal(t, x.stays, count(t, c, "SELECT count(*) FROM pg_class WHERE relname = $1", x.column))
		// The build leaves this view only after it has changed the catalog.
		fastitest.AwaitValue(t, s.DSN(), "SELECT count(*) FROM pg_stat_progress_create_index", "0")
	}
	s.Stop(t)
	out, err := runCheck(t, s.dir)
	require.NoError(t, err, out)
}

// catchBuilding begins a unique index on a column of big, and locks the last row when the progress shows that it is
// being built: then it cannot end. It reports false, and leaves no index, if it was too late for that.
func catchBuilding(t *testing.T, s *server, c *pgx.Conn, column string) bool {
	exec := func(sql string) {
		_, err := c.Exec(t.Context(), sql)
		require.NoError(t, err)
	}
	builder, over := s.Connect(t), make(chan struct{})
	go func() {
		defer close(over)
		_, _ = builder.Exec(t.Context(), fmt.Sprintf("CREATE UNIQUE INDEX CONCURRENTLY %s ON big (%[1]s)", column))
	}()
	t.Cleanup(func() { <-over })
	const building = `SELECT count(*) FROM pg_stat_progress_create_index WHERE pid = $1 AND relid = 'big'::regclass AND index_relid::regclass::text = $2
		AND command = 'CREATE INDEX CONCURRENTLY' AND tuples_done BETWEEN 1 AND tuples_total`
	for count(t, c, building, builder.PgConn().PID(), column) == 0 {
		select {
		case <-over:
			exec("DROP INDEX IF EXISTS " + column)
			return false
		default:
		}
	}
	exec("BEGIN; LOCK big IN ROW EXCLUSIVE MODE; SELECT FROM big ORDER BY id DESC LIMIT 1 FOR UPDATE")
	if count(t, c, "SELECT count(*) FROM pg_index WHERE NOT indisvalid") == 1 {
		return true
	}
	exec("ROLLBACK; DROP INDEX IF EXISTS " + column)
	return false
}
