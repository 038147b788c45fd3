package isolation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// Transactions that take their rows in ascending order never deadlock. Each upserts a sorted set of keys, of which
// some are new, or locks the rows that match a condition which others keep changing.
func TestOrderedLocksNeverDeadlock(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	dsn := serverWith(t, "--in-memory")
	for i, create := range []string{
		"CREATE TABLE %s (k int PRIMARY KEY, n int)",
		"CREATE TABLE %s (id bigserial PRIMARY KEY, k int UNIQUE, n int)",
		"CREATE TABLE %s (k int PRIMARY KEY, n int) /*fasti WITH (partitions = 3) */",
		`CREATE TABLE %[1]s (k int PRIMARY KEY, n int) PARTITION BY HASH (k);
			CREATE TABLE %[1]s_0 PARTITION OF %[1]s FOR VALUES WITH (MODULUS 2, REMAINDER 0);
			CREATE TABLE %[1]s_1 PARTITION OF %[1]s FOR VALUES WITH (MODULUS 2, REMAINDER 1)`,
	} {
		table := fmt.Sprint("ordered", i)
		c, err := pgx.Connect(t.Context(), dsn())
		require.NoError(t, err)
		if !*postgresFlag {
			create = strings.NewReplacer("/*fasti", "", "*/", "").Replace(create)
		}
		exec(t, c, fmt.Sprintf(create, table))
		var upserted, begun atomic.Int64
		workers(t, dsn, 8, func(ctx context.Context, worker int, c *pgx.Conn) error {
			random := rand.New(rand.NewPCG(1, uint64(worker)))
			for range 25 {
				// The keys move on, so that there are always new ones among the old.
				first := int(begun.Add(1))
				keys := random.Perm(12)[:4]
				slices.Sort(keys)
				err := pgx.BeginFunc(ctx, c, func(tx pgx.Tx) (err error) {
					if random.IntN(3) == 0 {
						_, err = tx.Exec(ctx, "SELECT FROM "+table+" WHERE k >= $1 AND n % 2 = 1 ORDER BY k FOR UPDATE", first-12)
						return err
					}
					upserted.Add(int64(len(keys)))
					_, err = tx.Exec(ctx, "INSERT INTO "+table+" AS t (k, n) SELECT $1 + k, 1 FROM unnest($2::int[]) k ON CONFLICT (k) DO UPDATE SET n = t.n + 1", first, keys)
					return err
				})
				if err != nil {
					return fmt.Errorf("%s: %w", create, err)
				}
			}
			return nil
		})
		var sum int64
		require.NoError(t, c.QueryRow(t.Context(), "SELECT sum(n) FROM "+table).Scan(&sum))
		require.Equal(t, upserted.Load(), sum)
		require.NoError(t, c.Close(t.Context()))
	}
}

// A restarted statement that has to wait for an earlier row gives back its own locks, but not those of the
// transaction's earlier statements.
func TestRestartGivesBackOnlyItsLocks(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	s := fastitest.StartSuite(t, "--in-memory")
	first, second, waiter := s.Connect(t), s.Connect(t), s.Connect(t)
	exec(t, first, "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0), (2, 1), (3, 1), (4, 0)")
	exec(t, first, "BEGIN; UPDATE t SET n = 2 WHERE id = 3")
	exec(t, waiter, "BEGIN; SELECT FROM t WHERE id = 4 FOR UPDATE")
	done := make(chan error, 1)
	go func() {
		_, err := waiter.Exec(t.Context(), "SELECT FROM t WHERE n > 0 ORDER BY id FOR UPDATE")
		done <- err
	}()
	fastitest.AwaitValue(t, s.DSN(), "SELECT count(*)::text FROM pg_locks WHERE NOT granted", "1")
	exec(t, second, "UPDATE t SET n = 1 WHERE id = 1")
	exec(t, second, "BEGIN; SELECT FROM t WHERE id = 1 FOR UPDATE")
	exec(t, first, "COMMIT")
	const free = "SELECT concat(array_agg(id ORDER BY id)) FROM (SELECT id FROM t FOR UPDATE SKIP LOCKED) s"
	fastitest.AwaitValue(t, s.DSN(), free, "{2,3}")
	exec(t, second, "COMMIT")
	require.NoError(t, <-done)
	fastitest.AwaitValue(t, s.DSN(), free, "")
}
