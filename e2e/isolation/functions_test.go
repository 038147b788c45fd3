package isolation

import (
	"context"
	"fmt"
	"strconv"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// Workers call a function that claims a job and updates a counter which they all share. No call
// fails, and neither restarts nor the exception handler repeat or lose an effect.
func TestQueueInFunction(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	const jobs, clients = 300, 8
	dsn := serverWith(t, "--in-memory")
	c := connectForNotices(t, dsn(), nil)
	_, err := c.Exec(t.Context(), `
		CREATE TABLE job (id int PRIMARY KEY);
		INSERT INTO job SELECT generate_series(1, `+strconv.Itoa(jobs)+`);
		CREATE TABLE done (id int);
		CREATE TABLE counter AS SELECT 0 AS n;
		CREATE FUNCTION work() RETURNS int LANGUAGE plpgsql AS $$
		DECLARE claimed int;
		BEGIN
			DELETE FROM job WHERE id = (SELECT id FROM job ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id INTO claimed;
			IF FOUND THEN
				INSERT INTO done VALUES (claimed);
				UPDATE counter SET n = n + 1;
			END IF;
			RETURN claimed;
		EXCEPTION WHEN others THEN
			RETURN -1;
		END $$`)
	require.NoError(t, err)
	workers(t, dsn, clients, func(ctx context.Context, worker int, c *pgx.Conn) error {
		for {
			var claimed *int
			claim := func(pgx.Tx) error { return c.QueryRow(ctx, "SELECT work()").Scan(&claimed) }
			var err error
			if worker%2 == 0 {
				err = claim(nil)
			} else {
				err = pgx.BeginFunc(ctx, c, claim)
			}
			if err != nil || claimed == nil {
				return err
			}
			if *claimed < 0 {
				return fmt.Errorf("the handler of worker %d has caught an error", worker)
			}
		}
	})
	var counts [3]int
	require.NoError(t, c.QueryRow(t.Context(), "SELECT count(*), count(DISTINCT id), (SELECT n FROM counter) FROM done").
		Scan(&counts[0], &counts[1], &counts[2]))
	require.Equal(t, [3]int{jobs, jobs, jobs}, counts)
}

// connectForNotices returns a connection that appends the messages of its notices to a list.
func connectForNotices(t *testing.T, dsn string, notices *[]string) *pgx.Conn {
	config, err := pgx.ParseConfig(dsn)
	require.NoError(t, err)
	if notices != nil {
		config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { *notices = append(*notices, n.Message) }
	}
	c, err := pgx.ConnectConfig(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close(context.Background()) })
	return c
}

// These are the parts of a call that only a driver sees.
func TestFunctionsOnTheWire(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	var notices []string
	ctx := t.Context()
	c := connectForNotices(t, serverWith(t, "--in-memory")(), &notices)
	_, err := c.Exec(ctx, `
		CREATE TABLE t (id int PRIMARY KEY);
		CREATE FUNCTION put(k int) RETURNS int LANGUAGE sql AS 'SELECT 1; INSERT INTO t VALUES (k) RETURNING id';
		CREATE PROCEDURE twice(INOUT n bigint) LANGUAGE plpgsql AS $$ BEGIN n := 2 * n; COMMIT; END $$`)
	require.NoError(t, err)

	t.Run("every notice arrives", func(t *testing.T) {
		notices = nil
		_, err := c.Exec(ctx, `DO $$ BEGIN FOR i IN 1..250 LOOP RAISE NOTICE 'same'; RAISE DEBUG 'hidden'; END LOOP; END $$`)
		require.NoError(t, err)
		require.Len(t, notices, 250)
	})
	t.Run("context", func(t *testing.T) {
		_, err := c.Exec(ctx, `DO $$ BEGIN INSERT INTO t VALUES (put(NULL)); END $$`)
		var e *pgconn.PgError
		require.ErrorAs(t, err, &e)
		require.Equal(t, `SQL function "put" statement 2
SQL statement "INSERT INTO t VALUES (put(NULL))"
PL/pgSQL function inline_code_block line 1 at SQL statement`, e.Where)
		require.Zero(t, e.Position)
	})
	t.Run("prepared CALL", func(t *testing.T) {
		for n := range 3 {
			var got int
			require.NoError(t, c.QueryRow(ctx, "CALL twice($1)", n).Scan(&got))
			require.Equal(t, 2*n, got)
		}
	})
	t.Run("suspended portal", func(t *testing.T) {
		wire := c.PgConn().Frontend()
		wire.Send(&pgproto3.Parse{Query: "SELECT put(i) FROM generate_series(1, 3) i"})
		wire.Send(&pgproto3.Bind{})
		wire.Send(&pgproto3.Execute{MaxRows: 2})
		wire.Send(&pgproto3.Execute{MaxRows: 2})
		wire.Send(&pgproto3.Sync{})
		require.NoError(t, wire.Flush())
		var rows []string
		for ready := false; !ready; {
			m, err := wire.Receive()
			require.NoError(t, err)
			switch m := m.(type) {
			case *pgproto3.DataRow:
				rows = append(rows, string(m.Values[0]))
			case *pgproto3.ErrorResponse:
				rows = append(rows, m.Message)
			case *pgproto3.ReadyForQuery:
				ready = true
			}
		}
		require.Equal(t, []string{"1", "2", "3"}, rows)
		var stored int
		require.NoError(t, c.QueryRow(ctx, "SELECT count(*) FROM t").Scan(&stored))
		require.Equal(t, 3, stored)
	})
	t.Run("all levels share one memory limit", func(t *testing.T) {
		if *postgresFlag {
			t.Skip("PostgreSQL has no such limit")
		}
		_, err := c.Exec(ctx, `SET max_query_memory = '16MB';
			CREATE FUNCTION hoard(depth int) RETURNS SETOF text LANGUAGE plpgsql AS $$
			BEGIN
				RETURN QUERY SELECT repeat('x', 1000) FROM generate_series(1, 2000);
				IF depth > 0 THEN PERFORM count(*) FROM hoard(depth - 1); END IF;
			END $$;
			SELECT count(*) FROM hoard(0)`)
		require.NoError(t, err)
		_, err = c.Exec(ctx, "SELECT count(*) FROM hoard(30)")
		var e *pgconn.PgError
		require.ErrorAs(t, err, &e)
		require.Equal(t, "53200", e.Code)
	})
}
