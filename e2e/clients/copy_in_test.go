package clients

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestCopyErrorLine: the line of a rejected row is right after many batches, too.
func TestCopyErrorLine(t *testing.T) {
	gotest.Slow(t)
	c := fastitest.Start(t, "--in-memory").Connect(t)
	_, err := c.Exec(t.Context(), "CREATE TABLE t (n int CHECK (n <> 9000), s text)")
	require.NoError(t, err)
	var data strings.Builder
	long := strings.Repeat("x", 200)
	for n := 1; n <= 15000; n++ {
		fmt.Fprintf(&data, "%d,%s\n", n, long)
	}
	_, err = c.PgConn().CopyFrom(t.Context(), strings.NewReader(data.String()), "COPY t FROM STDIN (FORMAT csv)")
	var e *pgconn.PgError
	require.ErrorAs(t, err, &e)
	require.Equal(t, `COPY t, line 9000: "9000,`+long[:95]+`..."`, e.Where)
}

// A short COPY leaves the check of its keys to the commit. The error still names the first bad line,
// in the text and the binary format, and no row is stored.
func TestCopyDuplicateLine(t *testing.T) {
	gotest.Slow(t)
	c := fastitest.Start(t, "--in-memory").Connect(t)
	_, err := c.Exec(t.Context(), "CREATE TABLE t (n int PRIMARY KEY) WITH (partitions = 1); INSERT INTO t VALUES (7), (8)")
	require.NoError(t, err)
	check := func(err error, line int) {
		var e *pgconn.PgError
		require.ErrorAs(t, err, &e)
		require.Equal(t, "Key (n)=(8) already exists.", e.Detail)
		require.Equal(t, fmt.Sprintf("COPY t, line %d", line), e.Where)
	}
	for data, line := range map[string]int{"1\n2\n8\n7\n": 3, "1\n8\n1\n": 2, "8\nbad\n": 1, "1\n8\n\\.\n": 2} {
		_, err = c.PgConn().CopyFrom(t.Context(), strings.NewReader(data), "COPY t FROM STDIN")
		check(err, line)
	}
	_, err = c.CopyFrom(t.Context(), pgx.Identifier{"t"}, []string{"n"}, pgx.CopyFromRows([][]any{{1}, {8}, {2}}))
	check(err, 2)
	var count int
	require.NoError(t, c.QueryRow(t.Context(), "SELECT count(*) FROM t").Scan(&count))
	require.Equal(t, 2, count)
}
