package queues

import (
	"testing"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// In a cluster, a list of keys finds its committed rows, however many of the others the transaction has written. The
// table is sliced by its due time, so each key has to be looked up in its uniqueness shard.
func TestKeysBesideOwnWrites(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.StartNodes(t, make([]fastitest.NodeSpec, 2)...)
	exec(t, c.Connect(t), `CREATE TABLE messages (id int PRIMARY KEY, at timestamptz NOT NULL) WITH (time_column = 'at');
		INSERT INTO messages SELECT i, now() FROM generate_series(2, 5000) i; ANALYZE messages`)
	for _, node := range c.Nodes {
		conn := node.Connect(t)
		exec(t, conn, "BEGIN; INSERT INTO messages VALUES (1, now())")
		expect(t, conn, "SELECT id FROM messages WHERE id IN (1, 2) ORDER BY id", "(1)", "(2)")
		expect(t, conn, "SELECT id FROM messages WHERE id IN (1, 2, 3) ORDER BY id", "(1)", "(2)", "(3)")
		exec(t, conn, "DELETE FROM messages WHERE id = 2")
		expect(t, conn, "SELECT id FROM messages WHERE id IN (1, 2, 3) ORDER BY id", "(1)", "(3)")
		exec(t, conn, "ROLLBACK")
	}
}
