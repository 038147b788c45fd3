package bench

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestRestart prints, with -bench-report, how long a server that is killed takes until it has answered with all its
// rows and taken another: when the log has nearly as much to replay as it ever has, just before the store flushes.
func TestRestart(t *testing.T) {
	gotest.Slow(t)
	if !*reportFlag {
		return // e2e/recovery sees to what comes back
	}
	for _, rows := range []int{1, 20, 4000} {
		dir := t.TempDir()
		server := fastitest.Start(t, "--data", dir)
		s := newSystem(t, "Fasti", server.DSN())
		s.exec(t, "CREATE TABLE entry (ts timestamptz, client int, n int, PRIMARY KEY (client, n, ts)) WITH (time_column = 'ts')")
		insert := fmt.Sprintf("INSERT INTO entry SELECT now(), $1, i FROM generate_series(1, %d) i", rows)
		if rows == 1 {
			insert = "INSERT INTO entry VALUES (now(), $1, 1)"
		}
		commits := int64(0)
		load := func() {
			done, _ := s.commits(t, 32, 250*time.Millisecond, func(ctx context.Context, c *pgx.Conn, client, _ int) error {
				_, err := c.Exec(ctx, insert, client)
				return err
			})
			commits += done
		}
		for !flushed(t, dir) {
			load()
		}
		for period := commits; commits < period*19/10; {
			load()
		}
		server.Kill()

		began := time.Now()
		server = fastitest.Start(t, "--data", dir)
		s = newSystem(t, "Fasti", server.DSN())
		require.Equal(t, fmt.Sprint(commits*int64(rows)), s.rows(t, "SELECT count(*) FROM entry")[1])
		s.exec(t, "INSERT INTO entry VALUES (now(), -1, 1)")
		t.Logf("after %d commits of %d rows: %.1f s", commits, rows, time.Since(began).Seconds())
		server.Kill()
	}
}

// flushed reports whether the data store has written a file.
func flushed(t *testing.T, dir string) bool {
	tables, err := filepath.Glob(filepath.Join(dir, "data", "*.sst"))
	require.NoError(t, err)
	return len(tables) > 0
}
