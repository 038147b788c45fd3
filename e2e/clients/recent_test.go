package clients

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// These features need COPY or a second session, which the logic tests lack.
func TestSessionFeatures(t *testing.T) {
	s := fastitest.Start(t, "--in-memory")
	exec := func(c *pgx.Conn, sql string) error {
		_, err := c.Exec(t.Context(), sql)
		return err
	}
	c := s.Connect(t)
	require.NoError(t, exec(c, "CREATE TABLE seats (name text, id int PRIMARY KEY)"))

	// ON_ERROR skips the rows with a bad value, up to REJECT_LIMIT, and nothing of them remains.
	const rows = "a,1\nb,x\n,2\nc,\"3.5\"\n"
	_, err := c.PgConn().CopyFrom(t.Context(), strings.NewReader(rows), "COPY seats FROM STDIN (FORMAT csv, ON_ERROR ignore, REJECT_LIMIT 1)")
	require.ErrorContains(t, err, "skipped more than REJECT_LIMIT (1) rows")
	tag, err := c.PgConn().CopyFrom(t.Context(), strings.NewReader(rows), "COPY seats FROM STDIN (FORMAT csv, ON_ERROR ignore)")
	require.NoError(t, err)
	require.EqualValues(t, 2, tag.RowsAffected())
	fastitest.AwaitValue(t, s.DSN(), "SELECT string_agg(seats::text, '' ORDER BY id) FROM seats", "(a,1)(,2)")

	// A session that waits for a row shows that, until transaction_timeout ends the idle holder.
	require.NoError(t, exec(c, "BEGIN; UPDATE seats SET name = 'held'"))
	waiter, done := s.Connect(t), make(chan error, 1)
	go func() { done <- exec(waiter, "DELETE FROM seats") }()
	fastitest.AwaitValue(t, s.DSN(), "SELECT concat(max(wait_event_type)) FROM pg_stat_activity WHERE query = 'DELETE FROM seats'", "Lock")
	_ = exec(c, "SET transaction_timeout = 1") // the session may end before it answers
	require.NoError(t, <-done)

	// transaction_timeout also ends a running statement, together with its session.
	var failure *pgconn.PgError
	require.NoError(t, exec(waiter, "SET transaction_timeout = '50ms'"))
	require.ErrorAs(t, exec(waiter, "SELECT pg_sleep(600)"), &failure)
	require.Equal(t, "25P04", failure.Code)
	require.Equal(t, "FATAL", failure.Severity)
}

// Other sessions see the result of ANALYZE only after its transaction has committed.
func TestUncommittedStatistics(t *testing.T) {
	gotest.Slow(t)
	s := fastitest.Start(t, "--in-memory")
	writer, other := s.Connect(t), s.Connect(t)
	for _, step := range [][3]string{
		{"CREATE TABLE offers (state text); INSERT INTO offers VALUES ('sent'), ('sent'); ANALYZE offers", "{sent}", "{sent}"},
		{"BEGIN; UPDATE offers SET state = 'draft'; ANALYZE offers", "{draft}", "{sent}"},
		{"SAVEPOINT s; UPDATE offers SET state = 'undone'; ANALYZE", "{undone}", "{sent}"},
		{"ROLLBACK TO s; COMMIT", "{draft}", "{draft}"},
		{"BEGIN; UPDATE offers SET state = 'undone'; ANALYZE offers; ROLLBACK", "{draft}", "{draft}"},
	} {
		_, err := writer.Exec(t.Context(), step[0])
		require.NoError(t, err)
		for i, c := range []*pgx.Conn{writer, other} {
			var common string
			require.NoError(t, c.QueryRow(t.Context(), "SELECT most_common_vals::text FROM pg_stats WHERE tablename = 'offers'").Scan(&common))
			require.Equal(t, step[1+i], common, step[0])
		}
	}
}
