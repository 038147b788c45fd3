package isolation

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// Many connections insert and remove rows that refer to others, and those others, alone and in blocks, at both
// levels. Whoever is refused hears why, and after each round no row refers to one that is not there.
func TestNoOrphans(t *testing.T) {
	fastitest.Parallel(t)
	const rounds, clients, each, parents = 12, 8, 6, 8
	dsn := server(t)
	c, err := pgx.Connect(t.Context(), dsn())
	require.NoError(t, err)
	defer func() { _ = c.Close(context.Background()) }()
	for _, action := range []string{"NO ACTION", "NO ACTION DEFERRABLE INITIALLY DEFERRED", "RESTRICT", "CASCADE", "SET NULL"} {
		_, err := c.Exec(t.Context(), "DROP TABLE IF EXISTS child, parent; CREATE TABLE parent (id int PRIMARY KEY, n int);"+
			"CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES parent ON DELETE "+action+"); CREATE INDEX ON child (parent)")
		require.NoError(t, err)
		for round := range rounds {
			_, err := c.Exec(t.Context(), fmt.Sprintf("DELETE FROM child; INSERT INTO parent SELECT generate_series(1, %d) ON CONFLICT DO NOTHING", parents))
			require.NoError(t, err)
			workers(t, dsn, clients, func(ctx context.Context, client int, c *pgx.Conn) error {
				r := rand.New(rand.NewPCG(uint64(round), uint64(client)))
				for i := range each {
					if err := oneOfFamily(ctx, c, client, client*each+i, 1+r.IntN(parents), r.IntN(5)); err != nil {
						return err
					}
				}
				return nil
			})
			orphans := -1
			require.NoError(t, c.QueryRow(t.Context(), "SELECT count(*) FROM child c WHERE parent IS NOT NULL AND NOT EXISTS (SELECT FROM parent p WHERE p.id = c.parent)").Scan(&orphans))
			require.Zero(t, orphans, "%s", action)
		}
	}
}

// oneOfFamily changes something of a parent or a child. That a foreign key or another transaction is in the way is
// no error.
func oneOfFamily(ctx context.Context, c *pgx.Conn, client, child, parent, what int) error {
	sql := []string{
		fmt.Sprintf("INSERT INTO child VALUES (%d, %d)", child, parent),
		fmt.Sprintf("INSERT INTO child SELECT i, %d FROM generate_series(%d, %[2]d) i", parent, child),
		fmt.Sprintf("DELETE FROM parent WHERE id = %d", parent),
		fmt.Sprintf("UPDATE child SET parent = %d WHERE id %% 7 = %d", parent, child%7),
		fmt.Sprintf("UPDATE parent SET n = %d WHERE id = %d", child, parent),
	}[what]
	if client%3 > 0 {
		level := []string{"READ COMMITTED", "REPEATABLE READ"}[client%3-1]
		sql = "BEGIN ISOLATION LEVEL " + level + "; SELECT count(*) FROM child; " + sql + "; SELECT pg_sleep(0.003); COMMIT"
	}
	_, err := c.Exec(ctx, sql)
	if c.PgConn().TxStatus() != 'I' {
		if _, back := c.Exec(ctx, "ROLLBACK"); back != nil {
			return back
		}
	}
	var pg *pgconn.PgError
	if errors.As(err, &pg) && (pg.Code == "23503" || pg.Code == "40001" || pg.Code == "40P01") {
		return nil
	}
	return err
}
