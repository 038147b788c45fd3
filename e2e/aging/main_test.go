// Package aging tests that merging, closing and removing shards changes nothing that a client can see.
// Each table has a twin whose shards stay as they are, and every statement must do the same to both.
package aging

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

func TestMain(m *testing.M) { fastitest.Main(m) }

// twins runs statements on two tables named t, in the schemas aged and plain.
type twins struct {
	t    *testing.T
	conn *pgx.Conn
}

// newTwins creates the tables from their columns, and the options of each.
func newTwins(t *testing.T, conn *pgx.Conn, columns, aged, plain string) *twins {
	w := &twins{t, conn}
	w.must(fmt.Sprintf(`SET fasti.keep_dropped = 0; DROP SCHEMA IF EXISTS aged, plain CASCADE; RESET fasti.keep_dropped;
		CREATE SCHEMA aged; CREATE SCHEMA plain;
		CREATE TABLE aged.t (%[1]s) WITH (origin = '2020-01-01', %[2]s); CREATE TABLE plain.t (%[1]s) WITH (origin = '2020-01-01', %[3]s)`, columns, aged, plain))
	return w
}

// try returns the rows or the tags of some statements, or else the SQLSTATE of their failure.
func (w *twins) try(sql string) (string, error) {
	results, err := w.conn.PgConn().Exec(w.t.Context(), sql).ReadAll()
	if failure, ok := errors.AsType[*pgconn.PgError](err); ok {
		return failure.Code, err
	}
	require.NoError(w.t, err, sql)
	var lines []string
	for _, r := range results {
		for _, row := range r.Rows {
			lines = append(lines, strings.Trim(fmt.Sprintf("%s", row), "[]"))
		}
		if len(r.Rows) == 0 {
			lines = append(lines, r.CommandTag.String())
		}
	}
	return strings.Join(lines, "\n"), nil
}

func (w *twins) must(sql string) string {
	w.t.Helper()
	result, err := w.try(sql)
	require.NoError(w.t, err, sql)
	return result
}

// same runs statements, in which @ stands for the schema, on both tables. Only a duplicate key may fail them.
func (w *twins) same(statements ...string) {
	w.t.Helper()
	for _, sql := range statements {
		want, err := w.try(strings.ReplaceAll(sql, "@.", "plain."))
		require.True(w.t, err == nil || want == "23505", "%s: %v", sql, err)
		got, err := w.try(strings.ReplaceAll(sql, "@.", "aged."))
		require.Equal(w.t, strings.ReplaceAll(want, "plain.", "aged."), got, "%s: %v", sql, err)
	}
}

// vacuumUntil repeats VACUUM until the aged table has at most so many shards. A background job's
// snapshot can hold one attempt back.
func (w *twins) vacuumUntil(shards int) {
	w.t.Helper()
	for began := time.Now(); ; fastitest.PollPause(began) {
		w.must("VACUUM aged.t")
		if w.must(fmt.Sprint("SELECT count(*) <= ", shards, " FROM fasti.shards WHERE table_schema = 'aged' AND table_name = 't'")) == "t" {
			return
		}
		require.Less(w.t, time.Since(began), time.Minute, "the table keeps over %d shards", shards)
	}
}
