package isolation

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// Many connections insert and remove rows that refer to others, and those others, alone and in blocks, at both
// levels. Whoever is refused hears why, and after each round no row refers to one that is not there.
func TestNoOrphans(t *testing.T) {
	gotest.Slow(t)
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

// Statements that skip the check of a foreign key, or lock the referenced row with one request, still refuse every orphan.
func TestReferenceShortcuts(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	inBothPlaces(t, func(t *testing.T, dsn func() string) {
		owner := dial(t, dsn())
		require.NotContains(t, owner(`CREATE TABLE parent (id int PRIMARY KEY, code int UNIQUE);
			CREATE TABLE pair (a int, b int, PRIMARY KEY (a, b));
			CREATE TABLE stranger (id int PRIMARY KEY, parent int);
			CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES parent, n int, code int REFERENCES parent (code),
				a int, b int, FOREIGN KEY (a, b) REFERENCES pair (b, a));
			CREATE TABLE computed (id int PRIMARY KEY, n int, parent int GENERATED ALWAYS AS (n + 1) STORED REFERENCES parent);
			CREATE TABLE triggered (id int PRIMARY KEY, n int, parent int REFERENCES parent);
			CREATE FUNCTION orphan() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.parent = 99; RETURN NEW; END';
			CREATE TRIGGER orphan BEFORE UPDATE ON triggered FOR EACH ROW EXECUTE FUNCTION orphan()`), "ERROR")
		require.NotContains(t, owner(`INSERT INTO parent VALUES (1, 11), (2, 12); INSERT INTO pair VALUES (1, 2);
			INSERT INTO stranger VALUES (1, 99); INSERT INTO child VALUES (1, 1);
			INSERT INTO computed VALUES (1, 0); INSERT INTO triggered VALUES (1, 0, 1)`), "ERROR")
		const orphan = "ERROR 23503"
		for range 3 { // so that some sessions are not on the leader's node
			run := dial(t, dsn())
			for _, sql := range []string{
				"INSERT INTO child VALUES (2, 99)",
				"INSERT INTO child (id, code) VALUES (2, 1)",
				"INSERT INTO child (id, a, b) VALUES (2, 1, 2)",
				"WITH gone AS (DELETE FROM parent WHERE id = 2) INSERT INTO child VALUES (2, 2)",
				"DELETE FROM parent WHERE id = 2; INSERT INTO child VALUES (2, 2)",
				"UPDATE child SET parent = 99 WHERE id = 1",
				"UPDATE child SET parent = stranger.parent FROM stranger WHERE child.id = 1 AND stranger.id = 1",
				"UPDATE child SET code = parent WHERE id = 1",
				"UPDATE computed SET n = 98 WHERE id = 1",
				"UPDATE triggered SET n = 1 WHERE id = 1",
			} {
				require.Contains(t, run("%s", sql), orphan, sql)
			}
			require.NotContains(t, run("BEGIN; INSERT INTO child VALUES (2, 2)"), "ERROR")
			require.Contains(t, owner("SET LOCAL lock_timeout = 20; DELETE FROM parent WHERE id = 2"), "ERROR 55P03")
			require.Equal(t, "UPDATE 1", owner("UPDATE parent SET id = id WHERE id = 2"))
			require.Equal(t, "COMMIT", run("COMMIT"))
			require.Equal(t, "UPDATE 1", run("UPDATE child SET n = 1 WHERE id = 2"))
			require.Contains(t, owner("DELETE FROM parent WHERE id = 2"), orphan)
			require.Equal(t, "DELETE 1", run("DELETE FROM child WHERE id = 2"))

			require.NotContains(t, owner("BEGIN; DELETE FROM parent WHERE id = 2"), "ERROR")
			require.Contains(t, run("SET LOCAL lock_timeout = 20; INSERT INTO child VALUES (2, 2)"), "ERROR 55P03")
			require.Equal(t, "ROLLBACK", owner("ROLLBACK"))
		}
	})
}

// In a cluster, autocommit statements leave their references to the commit. They race here with deletes of the
// referenced rows, which lie in the same group or in several others.
func TestReferencesCheckedAtCommit(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.StartCluster(t)
	turn := 0
	dsn := func() string {
		turn++
		return c.Nodes[turn%len(c.Nodes)].DSN()
	}
	owner := dial(t, dsn())
	for _, layout := range [][2]string{{"", ""}, {"WITH (partitions = 3)", ""}, {"", "WITH (partitions = 3)"}} {
		require.NotContains(t, owner(`DROP TABLE IF EXISTS child, parent; CREATE TABLE parent (id int PRIMARY KEY) %s;
			CREATE TABLE child (id serial PRIMARY KEY, parent int REFERENCES parent ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED) %s`, layout[0], layout[1]), "ERROR")
		require.NotContains(t, owner("INSERT INTO parent SELECT generate_series(1, 60)"), "ERROR")
		require.Equal(t, "INSERT 0 1", owner("INSERT INTO child (parent) VALUES (60)"))

		// The errors and the values of the sequence are PostgreSQL's, although a statement may run twice.
		for i := range len(c.Nodes) {
			run := dial(t, dsn())
			require.Equal(t, "INSERT 0 1", run("INSERT INTO child VALUES (%d, 60)", -1-i))
			require.Contains(t, run("INSERT INTO child VALUES (1, 99)"), "ERROR 23505")
			require.Contains(t, run("INSERT INTO child SELECT g, g + 60 FROM generate_series(1, 30) g"), "ERROR 23505")
			require.Contains(t, run("INSERT INTO child SELECT -100 - g, g + 40 FROM generate_series(1, 21) g"), "ERROR 23503")
			require.Contains(t, run("INSERT INTO child VALUES (1, 60) ON CONFLICT (id) DO UPDATE SET parent = 99"), "ERROR 23503")
			require.Contains(t, run("UPDATE child SET parent = 99 WHERE id = 1"), "ERROR 23503")
			require.Contains(t, run("INSERT INTO child (parent) VALUES (60), (99)"), "ERROR 23503")
			require.Equal(t, run("SELECT %d AS n", 3+2*i), run("SELECT lastval()::int AS n"))

			requireNoRowsBeforeDuplicate(t, dsn())

			require.NotContains(t, owner("BEGIN; SELECT FROM parent WHERE id = 60 FOR UPDATE"), "ERROR")
			require.Equal(t, "SET", run("SET lock_timeout = 20"))
			require.Contains(t, run("INSERT INTO child VALUES (-9, 60)"), "ERROR 55P03")
			require.Equal(t, "ROLLBACK", owner("ROLLBACK"))
		}

		// One worker deletes each parent in turn, and the others refer to the one that is about to go.
		var next atomic.Int32
		next.Store(1)
		workers(t, dsn, 7, func(ctx context.Context, worker int, c *pgx.Conn) error {
			for id := next.Load(); id < 60; id = next.Load() {
				sql := []string{"INSERT INTO child (parent) VALUES ($1)", "INSERT INTO child (parent) VALUES ($1), ($1), (60)"}[worker%2]
				if worker == 0 {
					sql = "DELETE FROM parent WHERE id = $1"
				}
				_, err := c.Exec(ctx, sql, id)
				if worker == 0 {
					next.Add(1)
				}
				if pg, ok := errors.AsType[*pgconn.PgError](err); err != nil && (!ok || pg.Code != "23503" || worker == 0) {
					return err
				}
			}
			return nil
		})
		require.Equal(t, owner("SELECT 0::bigint AS n"), owner("SELECT count(*) AS n FROM child WHERE parent <> 60"), "orphans with %q", layout)
	}
}

// requireNoRowsBeforeDuplicate inserts rows with too many parents for the commit, which then finds a duplicate key.
func requireNoRowsBeforeDuplicate(t *testing.T, dsn string) {
	conn, err := pgx.Connect(t.Context(), dsn)
	require.NoError(t, err)
	defer func() { _ = conn.Close(context.Background()) }()
	rows, _ := conn.Query(t.Context(), "INSERT INTO child SELECT g, g FROM generate_series(1, 20) g RETURNING id")
	require.False(t, rows.Next())
	require.ErrorContains(t, rows.Err(), "23505")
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
	if errors.As(err, &pg) && (pg.Code == "23503" || pg.Code == "23001" || pg.Code == "40001" || pg.Code == "40P01") {
		return nil
	}
	return err
}
