package clients

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// TestCopyErrorLine: the line of a rejected row is right after many batches, too.
func TestCopyErrorLine(t *testing.T) {
	c := fastitest.Start(t, "--memory").Connect(t)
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
