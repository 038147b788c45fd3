// Package queues tests what a broker with many tenants needs beside a plain queue: the manual's recipes, quotas, and a view of the backlog.
package queues

import (
	"errors"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

func TestMain(m *testing.M) { fastitest.Main(m) }

func exec(t *testing.T, conn *pgx.Conn, sql string) {
	t.Helper()
	_, err := conn.Exec(t.Context(), sql)
	require.NoError(t, err, sql)
}

// codeOf returns the SQLSTATE of an error, or "" for nil.
func codeOf(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	} else if err != nil {
		return err.Error()
	}
	return ""
}

// attempt returns the SQLSTATE of a statement, or "" if it succeeds.
func attempt(t *testing.T, conn *pgx.Conn, sql string) string {
	t.Helper()
	_, err := conn.Exec(t.Context(), sql)
	return codeOf(err)
}

// expect compares the rows of a query, each in the text form of a record.
func expect(t *testing.T, conn *pgx.Conn, sql string, want ...string) {
	t.Helper()
	rows, err := conn.Query(t.Context(), fmt.Sprintf("SELECT r::text FROM (%s) r", sql))
	require.NoError(t, err, sql)
	got, err := pgx.CollectRows(rows, pgx.RowTo[string])
	require.NoError(t, err, sql)
	require.Equal(t, append([]string{}, want...), got, sql)
}
