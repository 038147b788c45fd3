package recovery

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// Messages of up to 16 MiB are stored, changed within a savepoint, and there when the node that
// took them is lost. Longer ones, and long keys, are refused by name.
func TestLargeRows(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	cluster := fastitest.StartCluster(t)
	c := cluster.Connect(t)
	exec := func(sql string, args ...any) error {
		_, err := c.Exec(t.Context(), sql, args...)
		return err
	}
	noise := make([]byte, 17<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	sizes := []int{1, 1<<20 - 64, 1 << 20, 3 << 20, 16 << 20}
	require.NoError(t, exec("CREATE TABLE m (id int PRIMARY KEY, due timestamptz NOT NULL DEFAULT now(), body bytea)"))
	for id, size := range sizes {
		require.NoError(t, exec("INSERT INTO m (id, body) VALUES ($1, $2)", id, noise[:size]))
	}
	require.NoError(t, exec(`BEGIN; UPDATE m SET due = due + '1 day' WHERE id < 4;
		SAVEPOINT s; UPDATE m SET body = body || 'x' WHERE id < 4; ROLLBACK TO s; COMMIT`))

	require.ErrorContains(t, exec("INSERT INTO m (id, body) VALUES (9, $1)", noise), "row is too big")
	require.NoError(t, exec("CREATE TABLE k (a bytea PRIMARY KEY, b bytea UNIQUE)"))
	require.ErrorContains(t, exec("INSERT INTO k VALUES ($1, '')", noise[:2<<20]), "key is too big")
	require.ErrorContains(t, exec("INSERT INTO k VALUES ('', $1)", noise[:2<<20]), "key is too big")

	cluster.Nodes[cluster.Manager(t)].Kill()
	rows, err := cluster.Connect(t).Query(t.Context(), "SELECT body FROM m ORDER BY id")
	require.NoError(t, err)
	bodies, err := pgx.CollectRows(rows, pgx.RowTo[[]byte])
	require.NoError(t, err)
	require.Len(t, bodies, len(sizes))
	for id, size := range sizes {
		require.True(t, bytes.Equal(noise[:size], bodies[id]), "message %d", id)
	}
}

// With copy_from_atomic = off, the batches fit the smallest limit, whatever the shape of the rows.
func TestCopyInPiecesUnderSmallLimit(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.Start(t, "--in-memory", "--max-txn-bytes", "1MiB").Connect(t)
	for _, table := range []struct {
		definition, row string
		rows            int
	}{
		{"(id int PRIMARY KEY, body text)", "%01000[1]d\t%01000[1]d\n", 3000},
		{"(id int8 PRIMARY KEY)", "%d\n", 100_000},
		{"(id int, body text)", "%[1]d\t%0100[1]d\n", 30_000},
		{"(id int PRIMARY KEY, body text); CREATE INDEX ON m (body); CREATE INDEX ON m (body, id)", "%[1]d\t%0200[1]d\n", 5000},
	} {
		for _, sql := range []string{"DROP TABLE IF EXISTS m; CREATE TABLE m " + table.definition, "SET copy_from_atomic = off"} {
			_, err := c.Exec(t.Context(), sql)
			require.NoError(t, err)
		}
		var data strings.Builder
		for i := range table.rows {
			fmt.Fprintf(&data, table.row, i)
		}
		_, err := c.PgConn().CopyFrom(t.Context(), strings.NewReader(data.String()), "COPY m FROM STDIN")
		require.NoError(t, err, table.definition)
		require.EqualValues(t, table.rows, count(t, c, "SELECT count(DISTINCT id) FROM m"))
	}
}

// A COPY of more than a transaction may write is refused whole, and goes in with copy_from_atomic = off. When that
// fails it tells how many rows are committed.
func TestCopyInPieces(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	s := fastitest.Start(t, "--in-memory", "--max-txn-bytes", "16MiB")
	config, err := pgx.ParseConfig(s.DSN())
	require.NoError(t, err)
	var notice string
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { notice = n.Message }
	c, err := pgx.ConnectConfig(t.Context(), config)
	require.NoError(t, err)
	defer func() { require.NoError(t, c.Close(t.Context())) }()
	exec := func(sql string) {
		_, err := c.Exec(t.Context(), sql)
		require.NoError(t, err)
	}
	const rows = 30000
	var data strings.Builder
	for i := range rows {
		fmt.Fprintf(&data, "%d\t%01000d\n", i, i)
	}
	load := func(more string) (int64, error) {
		tag, err := c.PgConn().CopyFrom(t.Context(), strings.NewReader(data.String()+more), "COPY m FROM STDIN")
		return tag.RowsAffected(), err
	}
	exec("CREATE TABLE m (id int PRIMARY KEY, body text); INSERT INTO m VALUES (-1)") // an empty table has no limit
	_, err = load("")
	require.Equal(t, "54000", sqlstate(err))
	exec("DELETE FROM m WHERE id = -1")
	require.Zero(t, count(t, c, "SELECT count(*) FROM m"))

	exec("SET copy_from_atomic = off")
	_, err = load("7\tagain\n")
	require.Equal(t, "23505", sqlstate(err))
	kept := count(t, c, "SELECT count(*) FROM m")
	require.Equal(t, fmt.Sprintf("the first %d rows are committed", kept), notice)
	require.Equal(t, kept-1, count(t, c, "SELECT max(id)::int8 FROM m"))

	exec("TRUNCATE m")
	n, err := load("")
	require.NoError(t, err)
	require.EqualValues(t, rows, n)
	require.EqualValues(t, rows, count(t, c, "SELECT count(*) FROM m WHERE body::numeric = id"))

	exec("BEGIN")
	_, err = load("")
	require.Equal(t, "25001", sqlstate(err))
}
