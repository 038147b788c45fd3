package queues

import (
	"testing"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

const listed = "SELECT is_total, due_by, length, is_exact, extract(epoch FROM oldest_due)::int FROM fasti.queues"

// fasti.queues shows lengths and oldest due times through any node, and says so where it has stopped counting.
func TestQueuesView(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	suite := fastitest.StartSuite(t, "--in-memory")
	conn := suite.Connect(t)
	exec(t, conn, `CREATE TABLE messages (id int PRIMARY KEY, tenant text, at timestamptz) WITH (partitions = 3);
		CREATE INDEX ON messages (tenant, at); ALTER TABLE messages SET (due_column = 'at', due_by = 'tenant'); CREATE TABLE plain (id int)`)
	expect(t, conn, listed, "(t,,0,t,)")
	exec(t, conn, `INSERT INTO messages SELECT i, 'flood', to_timestamp(1000 + i) FROM generate_series(1, 60000) i;
		INSERT INTO messages VALUES (-1, 'a', to_timestamp(90000)), (-2, 'a', NULL), (-3, NULL, to_timestamp(7)), (-4, '', NULL)`)
	for range suite.Nodes() {
		expect(t, suite.Connect(t), listed, "(t,,60004,t,7)", "(f,,1,t,7)", `(f,"",1,t,)`, "(f,a,2,t,90000)", "(f,flood,60000,t,1001)")
	}
	exec(t, conn, "DELETE FROM messages WHERE id < 3; UPDATE messages SET tenant = 'second' WHERE id % 2 = 0")
	expect(t, conn, "SELECT due_by, length < 10000, is_exact, extract(epoch FROM oldest_due)::int FROM fasti.queues WHERE NOT is_total",
		"(flood,t,f,1003)", "(second,t,f,1004)")

	// This index is in the order of the due times, which hides a value behind a flood.
	exec(t, conn, `DROP TABLE messages;
		CREATE TABLE jobs (id int PRIMARY KEY, kind int, at bigint) WITH (partitions = 1, due_column = 'at', due_unit = 'ms', due_by = 'kind');
		INSERT INTO jobs VALUES (-1, 1, 5000), (-2, 2, 900000000), (-3, 1, 8000)`)
	expect(t, conn, listed, "(t,,3,t,5)", "(f,1,2,t,5)", "(f,2,1,t,900000)")
	exec(t, conn, "INSERT INTO jobs SELECT i, 3, 9000 + i FROM generate_series(0, 59999) i")
	expect(t, conn, "SELECT due_by, length < 60000, is_exact, extract(epoch FROM oldest_due)::int FROM fasti.queues", "(,f,t,5)", "(1,t,f,5)", "(3,t,f,9)")
	exec(t, conn, "ALTER TABLE jobs RESET (due_by)")
	expect(t, conn, listed, "(t,,60003,t,5)")
}

// A role sees only the times and the values that it may select in all rows.
func TestQueuesViewPrivileges(t *testing.T) {
	fastitest.Parallel(t)
	conn := fastitest.StartSuite(t, "--in-memory").Connect(t)
	exec(t, conn, `CREATE TABLE messages (id int PRIMARY KEY, tenant text, at timestamptz) WITH (due_column = 'at', due_by = 'tenant');
		INSERT INTO messages VALUES (1, 'a', to_timestamp(7)); CREATE ROLE watcher`)
	const total, part = "(t,,1,t,7)", "(f,a,1,t,7)"
	for _, step := range []struct {
		sql  string
		want []string
	}{
		{"GRANT SELECT (tenant) ON messages TO watcher", nil},
		{"REVOKE ALL ON messages FROM watcher; GRANT SELECT (at) ON messages TO watcher", []string{total}},
		{"GRANT SELECT ON messages TO watcher", []string{total, part}},
		{"ALTER TABLE messages ENABLE ROW LEVEL SECURITY", nil},
		{"GRANT pg_read_all_stats TO watcher", []string{total}},
	} {
		exec(t, conn, "RESET ROLE; "+step.sql+"; SET ROLE watcher")
		expect(t, conn, listed, step.want...)
	}
}
