package isolation

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// Many connections insert the same keys at the same time, alone and in blocks, some of which
// are rolled back, into a key and into a unique index. Each key has exactly one winner, whose
// row is there; all others hear of a duplicate.
func TestOneWinner(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	const clients, keys = 16, 60
	dsn := server(t)
	c, err := pgx.Connect(t.Context(), dsn())
	require.NoError(t, err)
	defer func() { _ = c.Close(context.Background()) }()
	for _, table := range []string{
		"CREATE TABLE seat (id int PRIMARY KEY, client int)",
		"CREATE TABLE seat (id int, client int); CREATE UNIQUE INDEX ON seat (id)",
		// Rows and keys in different groups.
		"CREATE TABLE seat (id int, client int, PRIMARY KEY (client, id)) WITH (partitions = 8); CREATE UNIQUE INDEX ON seat (id)",
		// Each client has a slice of its own.
		"CREATE TABLE seat (id int PRIMARY KEY, client int NOT NULL) WITH (time_column = 'client', time_unit = 's', slice = '1 s')",
	} {
		_, err := c.Exec(t.Context(), "DROP TABLE IF EXISTS seat; "+table)
		require.NoError(t, err)
		var winners [keys]atomic.Int32
		workers(t, dsn, clients, func(ctx context.Context, client int, c *pgx.Conn) error {
			for key := range keys {
				tx, block := pgx.Tx(nil), (client+key)%2 == 0
				var to interface {
					Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error)
				} = c
				if block {
					var err error
					if tx, err = c.Begin(ctx); err != nil {
						return err
					}
					to = tx
				}
				_, err := to.Exec(ctx, "INSERT INTO seat VALUES ($1, $2)", key, client)
				switch {
				case !block:
				case err != nil || client%8 == 0:
					if back := tx.Rollback(ctx); back != nil {
						return back
					}
				default:
					err = tx.Commit(ctx)
				}
				var pg *pgconn.PgError
				switch {
				case errors.As(err, &pg) && pg.Code == "23505":
				case err != nil:
					return err
				case !block || client%8 != 0:
					if !winners[key].CompareAndSwap(0, int32(client)+1) {
						t.Errorf("key %d: clients %d and %d have won", key, winners[key].Load()-1, client)
					}
				}
			}
			return nil
		})
		rows, err := c.Query(t.Context(), "SELECT id, client FROM seat")
		require.NoError(t, err)
		var id, client, n int
		_, err = pgx.ForEachRow(rows, []any{&id, &client}, func() error {
			n++
			require.EqualValues(t, winners[id].Load()-1, client, "key %d", id)
			return nil
		})
		require.NoError(t, err)
		require.Equal(t, keys, n)
	}
}

// Many connections count words by INSERT … ON CONFLICT DO UPDATE, beginning without a row:
// none of them gets an error, and none of their counts is lost.
func TestUpserts(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	const clients, each, words = 16, 60, 5
	dsn := server(t)
	c, err := pgx.Connect(t.Context(), dsn())
	require.NoError(t, err)
	defer func() { _ = c.Close(context.Background()) }()
	_, err = c.Exec(t.Context(), "CREATE TABLE word (w int PRIMARY KEY, n int)")
	require.NoError(t, err)
	took := workers(t, dsn, clients, func(ctx context.Context, client int, c *pgx.Conn) error {
		for i := range each {
			count := func(tx pgx.Tx) error {
				_, err := tx.Exec(ctx, "INSERT INTO word VALUES ($1, 1) ON CONFLICT (w) DO UPDATE SET n = word.n + 1", i%words)
				return err
			}
			if i%2 == 0 {
				if err := pgx.BeginFunc(ctx, c, count); err != nil {
					return err
				}
			} else if _, err := c.Exec(ctx, "INSERT INTO word VALUES (0, 1) ON CONFLICT (w) DO UPDATE SET n = word.n + 1"); err != nil {
				return err
			}
		}
		return nil
	})
	var sum int64
	require.NoError(t, c.QueryRow(t.Context(), "SELECT sum(n) FROM word").Scan(&sum))
	require.EqualValues(t, clients*each, sum)
	t.Logf("%.0f upserts/s", clients*each/took.Seconds())
}
