package databases

import (
	"context"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

func TestMain(m *testing.M) { fastitest.Main(m) }

func dsn(s *fastitest.Server, user, database string) string {
	return "postgres://" + user + "@" + s.SQL + "/" + database + "?sslmode=disable"
}

// client is a connection that ends with its test.
type client struct {
	*pgx.Conn
	t *testing.T
}

func connect(t *testing.T, s *fastitest.Server, user, database string) client {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), dsn(s, user, database))
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return client{conn, t}
}

// run runs each statement by itself, and returns the rows of the last one on a single line.
func (c client) run(statements ...string) string {
	c.t.Helper()
	var cells []string
	for _, sql := range statements {
		results, err := c.PgConn().Exec(c.t.Context(), sql).ReadAll()
		require.NoError(c.t, err, sql)
		cells = nil
		for _, row := range results[len(results)-1].Rows {
			for _, cell := range row {
				cells = append(cells, string(cell))
			}
		}
	}
	return strings.Join(cells, " ")
}

// fails runs a statement that must fail with a SQLSTATE, and returns the error's detail.
func (c client) fails(code, sql string) string {
	c.t.Helper()
	_, err := c.Exec(c.t.Context(), sql)
	var failure *pgconn.PgError
	require.ErrorAs(c.t, err, &failure, sql)
	require.Equal(c.t, code, failure.Code, "%s: %v", sql, err)
	return failure.Detail
}

func (c client) close() { require.NoError(c.t, c.Close(c.t.Context())) }

func refused(t *testing.T, s *fastitest.Server, user, database, code string) {
	t.Helper()
	_, err := pgx.Connect(t.Context(), dsn(s, user, database))
	require.ErrorContains(t, err, code)
}

// tool runs one of PostgreSQL's programs against a server, and returns stdout and stderr.
func tool(t *testing.T, s *fastitest.Server, input, name string, args ...string) (stdout, stderr string) {
	t.Helper()
	host, port, _ := strings.Cut(s.SQL, ":")
	cmd := fastitest.Command(t, name, append([]string{"-h", host, "-p", port, "-U", "postgres"}, args...)...)
	var out, errs strings.Builder
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &out, &errs
	require.NoError(t, cmd.Run(), "%s: %s", name, &errs)
	return out.String(), errs.String()
}
