package clients

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// The utility statements that hold a query take the parameters that a driver binds.
func TestUtilityStatementsTakeParameters(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.Start(t, "--in-memory").Connect(t)
	run := func(sql string, args ...any) string {
		rows, err := c.Query(t.Context(), sql, args...)
		require.NoError(t, err, sql)
		lines, err := pgx.CollectRows(rows, pgx.RowTo[string])
		require.NoError(t, err, sql)
		return strings.Join(lines, "\n")
	}
	run(`CREATE TABLE parts (id int PRIMARY KEY, name text)`)
	run(`INSERT INTO parts SELECT i, 'p' || i FROM generate_series(1, 9) i`)

	const query = `SELECT name FROM parts WHERE id <= $1 AND name <> $2`
	described, err := c.Prepare(t.Context(), "explained", `EXPLAIN `+query)
	require.NoError(t, err)
	require.Equal(t, []uint32{pgtype.Int4OID, pgtype.TextOID}, described.ParamOIDs)
	require.Contains(t, run("explained", 3, "p1"), "on parts")
	described, err = c.PgConn().Prepare(t.Context(), "", `EXPLAIN `+query, []uint32{pgtype.Int8OID})
	require.NoError(t, err)
	require.Equal(t, []uint32{pgtype.Int8OID, pgtype.TextOID}, described.ParamOIDs)

	const analyze = `EXPLAIN (ANALYZE, COSTS off, TIMING off) `
	require.Contains(t, run(analyze+query, 3, "p1"), "actual rows=2 ")
	require.Contains(t, run(analyze+query, 6, "p1"), "actual rows=5 ")
	run(analyze+`UPDATE parts SET name = $2 WHERE id = $1`, 2, "bolt")
	run(analyze+`CREATE TABLE explained AS `+query, 2, "p1")
	require.Equal(t, "bolt", run(`TABLE explained`))
	run(`CREATE TABLE copied AS `+query, 2, "bolt")
	require.Equal(t, "p1", run(`TABLE copied`))
	require.Contains(t, run(`EXPLAIN DECLARE c CURSOR FOR `+query, 2, "p1"), "on parts")
	run(`DECLARE c CURSOR WITH HOLD FOR `+query, 2, "p1")
	require.Equal(t, "bolt", run(`FETCH ALL c`))

	// As in PostgreSQL, the arguments of EXECUTE cannot be parameters.
	run(`PREPARE p AS SELECT name FROM parts WHERE id = $1`)
	result := c.PgConn().ExecParams(t.Context(), `EXPLAIN EXECUTE p ($1)`, [][]byte{[]byte("1")}, []uint32{pgtype.Int4OID}, nil, nil).Read()
	var refusal *pgconn.PgError
	require.ErrorAs(t, result.Err, &refusal)
	require.Equal(t, "42P02", refusal.Code)
}
