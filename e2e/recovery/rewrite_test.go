package recovery

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestKillDuringRewrite kills the server while ALTER TABLE rewrites 100,000 rows, and
// when it was acknowledged: the table is the old one or the new one with all its rows and
// its index, and no shard of the other is left.
func TestKillDuringRewrite(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	dir := t.TempDir()
	s := fastitest.Start(t, "--data", dir)
	const rows = 100000 // enough for the rewrite to be staged in chunks and ingested as files
	_, err := s.Connect(t).Exec(t.Context(), `ALTER ROLE CURRENT_USER SET fasti.keep_dropped = 0;
		CREATE TABLE big (id int PRIMARY KEY, v int);
		CREATE INDEX ON big (v);
		INSERT INTO big SELECT g, g FROM generate_series(1, 100000) g`)
	require.NoError(t, err)
	// The kills come after shares of this first rewrite's time, so they hit all phases on any machine.
	first, began := s.Connect(t), time.Now()
	_, err = first.Exec(t.Context(), "ALTER TABLE big ALTER v TYPE bigint")
	require.NoError(t, err)
	whole := time.Since(began)
	is := "bigint"
	for i, wait := range []time.Duration{whole / 10, whole * 4 / 10, whole * 7 / 10, whole * 9 / 10, time.Minute} {
		becomes := []string{"bigint", "text"}[i%2]
		if becomes == is {
			becomes = "integer"
		}
		err := killDuring(t, s, wait, fmt.Sprintf("ALTER TABLE big ALTER v TYPE %s USING v::%[1]s", becomes))
		s = fastitest.Start(t, "--data", dir)
		c := s.Connect(t)
		var now string
		require.NoError(t, c.QueryRow(t.Context(), "SELECT pg_typeof(v)::text FROM big LIMIT 1").Scan(&now))
		t.Logf("after %s: %s, was %s, becomes %s: %v", wait, now, is, becomes, err)
		if err == nil {
			require.Equal(t, becomes, now)
		} else {
			require.Contains(t, []string{is, becomes}, now)
		}
		is = now
		require.EqualValues(t, rows, count(t, c, "SELECT count(*) FROM big"))
		require.EqualValues(t, rows*(rows+1)/2, count(t, c, "SELECT sum(v::int8)::int8 FROM big"))
		require.EqualValues(t, 1, count(t, c, "SELECT count(*) FROM big WHERE v = '777' AND id = 777"))
		require.Equal(t, count(t, c, "SELECT count(*) FROM fasti.shards"), count(t, c, "SELECT sum(shards)::int8 FROM fasti.groups"))
	}
	s.Stop(t)
}

// TestRewriteBesideOthers writes a table anew again and again while 4 clients insert into
// it and others read. Each acknowledged row is there once in the end, and no statement ever
// sees fewer rows than one before it, or fails.
func TestRewriteBesideOthers(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	s := fastitest.Start(t, "--in-memory")
	c := s.Connect(t)
	_, err := c.Exec(t.Context(), `CREATE TABLE t (client int, n int, v int, UNIQUE (client, n));
		INSERT INTO t SELECT 99, g, g FROM generate_series(1, 20000) g`)
	require.NoError(t, err)

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var wait sync.WaitGroup
	var inserted [4]int
	var reads atomic.Int64
	client := func(do func(c *pgx.Conn, i int) error) {
		wait.Go(func() {
			c, err := pgx.Connect(t.Context(), s.DSN())
			if err != nil {
				t.Error(err)
				return
			}
			defer func() { _ = c.Close(context.Background()) }()
			for i := 1; ctx.Err() == nil; i++ {
				if err := do(c, i); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	for k := range inserted {
		client(func(c *pgx.Conn, i int) error {
			_, err := c.Exec(t.Context(), "INSERT INTO t (client, n, v) VALUES ($1, $2, 1)", k, i)
			if err == nil {
				inserted[k] = i
			}
			return err
		})
	}
	for range 2 {
		last := int64(20000)
		client(func(c *pgx.Conn, _ int) error {
			var n int64
			err := c.QueryRow(t.Context(), "SELECT count(*) FROM t", pgx.QueryExecModeSimpleProtocol).Scan(&n)
			if n < last && err == nil {
				err = fmt.Errorf("%d rows after %d", n, last)
			}
			last = n
			reads.Add(1)
			return err
		})
	}
	for i := range 6 {
		_, err := c.Exec(t.Context(), "ALTER TABLE t ALTER v TYPE "+[]string{"bigint", "integer"}[i%2])
		require.NoError(t, err)
		time.Sleep(50 * time.Millisecond) // the clients' turn
	}
	cancel()
	wait.Wait()
	t.Logf("%v rows inserted, %d reads", inserted, reads.Load())
	for k, n := range inserted {
		require.EqualValues(t, n, count(t, c, "SELECT count(DISTINCT n) FROM t WHERE client = $1", k))
		require.EqualValues(t, n, count(t, c, "SELECT count(*) FROM t WHERE client = $1", k))
	}
}
