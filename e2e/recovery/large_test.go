package recovery

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// Messages of up to 16 MiB are stored, changed within a savepoint, and there when the node that
// took them is lost. Longer ones, and long keys, are refused by name.
func TestLargeRows(t *testing.T) {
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

	cluster.Nodes[cluster.Serving(t)].Kill()
	rows, err := cluster.Connect(t).Query(t.Context(), "SELECT body FROM m ORDER BY id")
	require.NoError(t, err)
	bodies, err := pgx.CollectRows(rows, pgx.RowTo[[]byte])
	require.NoError(t, err)
	require.Len(t, bodies, len(sizes))
	for id, size := range sizes {
		require.True(t, bytes.Equal(noise[:size], bodies[id]), "message %d", id)
	}
}
