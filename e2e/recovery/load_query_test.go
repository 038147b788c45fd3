package recovery

import (
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// INSERT … SELECT fills an empty table beyond --max-txn-bytes, all at once or not at all.
func TestQueryFillsEmptyTable(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	spec := fastitest.NodeSpec{Args: []string{"--max-txn-bytes", "1MiB"}}
	var conn *pgx.Conn
	if fastitest.SuiteNodes() > 0 {
		conn = fastitest.StartNodes(t, spec, spec, spec).Connect(t)
	} else {
		conn = fastitest.Start(t, append(spec.Args, "--in-memory")...).Connect(t)
	}
	const fill = "INSERT INTO target SELECT * FROM source"
	for _, step := range []struct {
		sql, want string // the command tag, or a part of the error
		args      []any
	}{
		{sql: "CREATE TABLE source AS SELECT n, repeat(md5(n::text), 20) AS body FROM generate_series(1, 4000) n", want: "SELECT 4000"},
		{sql: "CREATE TABLE target (n int PRIMARY KEY, body text); CREATE INDEX ON target ((-n))", want: "CREATE INDEX"},
		{sql: fill + " UNION ALL SELECT 1, ''", want: "23505"},
		{sql: "BEGIN; " + fill + "; ROLLBACK; TABLE target", want: "SELECT 0"},
		// The query's later scans see the earlier statement's row, and none of its own.
		{sql: "BEGIN; INSERT INTO target VALUES (0); " + fill + " UNION ALL SELECT -1 - n, body FROM target", want: "INSERT 0 4001"},
		{sql: "COMMIT; TABLE target EXCEPT TABLE source", want: "SELECT 2"},
		{sql: "SELECT FROM target WHERE -n IN (0, -1, -4000)", want: "SELECT 3"},
		{sql: "INSERT INTO target SELECT n + 5000, body FROM source", want: "54000"},
		{sql: "TRUNCATE target", want: "TRUNCATE"},
		// The third run reuses the operators of the second.
		{sql: fill + " WHERE n <= $1", args: []any{0}, want: "INSERT 0 0"},
		{sql: fill + " WHERE n <= $1", args: []any{0}, want: "INSERT 0 0"},
		{sql: fill + " WHERE n <= $1", args: []any{4000}, want: "INSERT 0 4000"},
		{sql: "TABLE target INTERSECT TABLE source", want: "SELECT 4000"},
		{sql: "TRUNCATE target", want: "TRUNCATE"},
		{sql: "INSERT INTO target SELECT n, repeat('x', 600) FROM generate_series(1, 4000) n", want: "INSERT 0 4000"},
		{sql: "TABLE target", want: "SELECT 4000"},
	} {
		tag, err := conn.Exec(t.Context(), step.sql, step.args...)
		if err != nil {
			require.ErrorContains(t, err, step.want, step.sql)
		} else {
			require.Regexp(t, "^"+step.want+`\b`, tag.String(), step.sql)
		}
	}
}
