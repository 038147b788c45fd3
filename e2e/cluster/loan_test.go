package cluster

import (
	"errors"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// This file tests the statements of open transactions that other nodes run.

// A block has the same answers wherever each of its statements runs, and ends on its own node.
func (x forwarder) lendsBlocks() {
	x.admin.run(`CREATE TABLE parents (id int PRIMARY KEY, name text UNIQUE); CREATE ROLE tenant;
		CREATE TABLE children (id serial PRIMARY KEY, parent int REFERENCES parents, late int REFERENCES parents DEFERRABLE INITIALLY DEFERRED);
		ALTER TABLE parents ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON parents USING (name = current_setting('app.name')); GRANT ALL ON parents TO tenant;
		INSERT INTO parents VALUES (0, 'zero'); INSERT INTO children VALUES (0)`)
	defer x.admin.run("DROP TABLE children, parents; DROP ROLE tenant")
	steps := []string{
		"INSERT INTO parents VALUES (1, 'one'), (2, 'two')",
		"INSERT INTO children (parent) VALUES (1) RETURNING id",
		"SELECT currval('children_id_seq'), now() = current_setting('app.began')::timestamptz FROM parents WHERE id = 1",
		"SAVEPOINT s", "INSERT INTO parents VALUES (3, 'one')", "ROLLBACK TO s",
		"DELETE FROM parents WHERE id = 1", "ROLLBACK TO s",
		"UPDATE parents SET id = 3 WHERE id = 2 RETURNING *",
		"INSERT INTO parents VALUES (2, 'again') ON CONFLICT DO NOTHING RETURNING *",
		"ROLLBACK TO s", "INSERT INTO parents VALUES (2, 'taken')", "ROLLBACK TO s", "INSERT INTO parents VALUES (3, 'three')",
		"INSERT INTO children (late) VALUES (4) RETURNING id", "INSERT INTO parents VALUES (4, 'four')",
		"SET LOCAL ROLE tenant; SET LOCAL app.name = 'two'", "TABLE parents", "SELECT set_config('app.name', name || '!', true) FROM parents", "TABLE parents",
		"RESET ROLE", "SELECT pg_notify('lent', name), pg_advisory_xact_lock(id) FROM parents WHERE id = 4",
		"SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()",
		"SELECT pg_current_xact_id() = pg_current_xact_id() FROM parents WHERE id = 0",
		"EXECUTE named(4)", "SELECT 1 FROM parents WHERE id = 0; SELECT current_query() FROM parents WHERE id = 0",
		"SELECT * FROM parents ORDER BY id", "COMMIT", "SELECT * FROM children ORDER BY id",
	}
	x.run("PREPARE named (int) AS SELECT name, current_query() FROM parents WHERE id = $1; LISTEN lent")
	answers := func(forwards func(step int) bool) (all []any) {
		x.admin.run("DELETE FROM children WHERE id > 0; DELETE FROM parents WHERE id > 0; SELECT setval('children_id_seq', 1, false)")
		x.run("BEGIN; SELECT set_config('app.began', now()::text, true)")
		for i, sql := range steps {
			_, _ = x.try("SET fasti.forward = %s", map[bool]string{true: "always", false: "off"}[forwards(i)]) // it fails after an error
			rows, err := x.try("%s", sql)
			all = append(all, sql, rows, err)
		}
		n, err := x.WaitForNotification(x.t.Context())
		require.NoError(x.t, err)
		return append(all, n.Payload, n.PID)
	}
	want := answers(func(int) bool { return false })
	require.GreaterOrEqual(x.t, x.countForwarded(func() { require.Equal(x.t, want, answers(func(int) bool { return true })) }), 20)
	for parity := range 2 {
		require.Equal(x.t, want, answers(func(step int) bool { return step%2 == parity }))
	}

	// A pipeline is one transaction too.
	x.run("SET fasti.forward = always")
	var pipeline pgx.Batch
	pipeline.Queue("INSERT INTO parents VALUES (5, 'five')")
	pipeline.Queue("INSERT INTO parents VALUES (6, 'five')")
	require.Equal(x.t, 2, x.countForwarded(func() { requireState(x.t, "23505", x.SendBatch(x.t.Context(), &pipeline).Close()) }))
	require.Empty(x.t, x.run("SELECT FROM parents WHERE id = 5"))
}

// A statement that is parsed and run in one piece describes the table that it finds, even if its node knew another.
func (x forwarder) describesWhatItRuns() {
	for i, c := range []client{x.client, {x.t, x.manager.Connect(x.t)}} {
		x.admin.run("CREATE TABLE shifting (id int PRIMARY KEY, v int); INSERT INTO shifting VALUES (1, 1)")
		c.run("TABLE shifting; %s", []string{"", "BEGIN"}[i])
		x.admin.run("BEGIN; LOCK shifting IN EXCLUSIVE MODE")
		done := make(chan *pgconn.Result, 1)
		go func() {
			done <- c.PgConn().ExecParams(x.t.Context(), "UPDATE shifting SET v = $1 WHERE id = 1 RETURNING *", [][]byte{[]byte("007")}, nil, nil, nil).Read()
		}()
		x.admin.await(fmt.Sprintf("{%d}", x.admin.pid()), "SELECT pg_blocking_pids(%d)", c.pid())
		x.admin.run("ALTER TABLE shifting ALTER v TYPE text, ADD w int DEFAULT 2; COMMIT")
		result := <-done
		require.NoError(x.t, result.Err)
		require.Len(x.t, result.FieldDescriptions, 3)
		require.Equal(x.t, [][][]byte{{[]byte("1"), []byte("007"), []byte("2")}}, result.Rows)
		c.run("COMMIT")
		x.admin.run("DROP TABLE shifting")
	}
}

// TestLoansUnderKill kills the manager while transactions of other nodes are at each of their steps. Every connection
// lasts, and every transaction counts as a whole, exactly if its client has heard so.
func TestLoansUnderKill(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.StartNodes(t, append(make([]fastitest.NodeSpec, 3), fastitest.NodeSpec{Roles: "gateway"})...)
	fastitest.AwaitLeaders(t, c.DSN(), 3)
	manager := c.Manager(t)
	admin, holder := client{t, c.Nodes[3].Connect(t)}, client{t, c.Nodes[manager].Connect(t)}
	admin.run("CREATE TABLE accounts (id int, step int, n int, PRIMARY KEY (id, step))")
	admin.run("INSERT INTO accounts SELECT id, step, 0 FROM generate_series(0, 99) id, generate_series(1, 3) step")
	admin.await(fmt.Sprint(manager+1), "SELECT DISTINCT leader FROM fasti.shards")
	holder.run("BEGIN")
	type transaction struct {
		client
		rest    []string
		running <-chan error
	}
	var all []transaction
	for _, origin := range []int{(manager + 1) % 3, 3} {
		for step := range 7 { // an odd one is in the middle of a statement
			id := len(all)
			x := transaction{client: client{t, c.Nodes[origin].Connect(t)}}
			x.run("SET fasti.forward = always; BEGIN")
			for i := 1; i <= 3; i++ {
				sql := fmt.Sprintf("UPDATE accounts SET n = n + 1 WHERE id = %d AND step = %d", id, i)
				switch {
				case 2*i <= step:
					x.run("%s", sql)
				case 2*i-1 == step:
					holder.run("SELECT FROM accounts WHERE id = %d AND step = %d FOR UPDATE", id, i)
					x.running = x.start(sql)
					admin.await("1", "SELECT cardinality(pg_blocking_pids(%d))", x.pid())
				default:
					x.rest = append(x.rest, sql)
				}
			}
			all = append(all, x)
		}
	}
	c.Nodes[manager].Kill()
	for id, x := range all {
		var err error
		if x.running != nil {
			err = <-x.running
		}
		for _, sql := range append(x.rest, "COMMIT") {
			if err == nil {
				_, err = x.try("%s", sql)
			}
		}
		x.run("ROLLBACK")
		want := "3"
		if e, ok := errors.AsType[*pgconn.PgError](err); ok && id%7 > 1 { // the others had no lock to lose
			require.Equal(t, "40001", e.Code)
			want = "0"
		} else {
			require.NoError(t, err)
		}
		require.Equal(t, want, x.run("SELECT sum(n) FROM accounts WHERE id = %d", id))
	}
}
