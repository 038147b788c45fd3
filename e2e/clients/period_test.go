package clients

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgtype"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// A period after which data is deleted needs a clear unit also if it comes as a parameter.
func TestPeriodParameters(t *testing.T) {
	conn := fastitest.Start(t, "--in-memory").Connect(t)
	_, err := conn.Exec(t.Context(), "CREATE TABLE t (ts timestamptz); INSERT INTO t VALUES (now() - interval '3 days')")
	require.NoError(t, err)
	for _, call := range []string{
		"drop_chunks('t', $1::interval)", "drop_chunks('t', older_than => $1::text::interval)", "drop_chunks('t', created_before => $1::interval)",
		"add_retention_policy('t', $1::interval)", "add_retention_policy('t', $1)",
		"fasti.schedule_backups('/none', '1 day', $1::interval)", "fasti.schedule_backups('/none', '1 day', '30 days', thin_after => $1::interval)",
	} {
		for _, period := range []string{"30", "6M"} {
			for _, oid := range []uint32{0, pgtype.IntervalOID, pgtype.VarcharOID} {
				result := conn.PgConn().ExecParams(t.Context(), "SELECT "+call, [][]byte{[]byte(period)}, []uint32{oid}, nil, nil).Read()
				require.ErrorContains(t, result.Err, "is unclear", "%s with %s as %d", call, period, oid)
			}
			_, err = conn.Exec(t.Context(), "DEALLOCATE ALL; PREPARE p(interval) AS SELECT "+call+"; EXECUTE p('"+period+"')")
			require.ErrorContains(t, err, "is unclear", call)
		}
	}
	var dropped int
	const drop = "SELECT count(*) FROM drop_chunks('t', $1::interval)"
	require.NoError(t, conn.QueryRow(t.Context(), drop, "6 months").Scan(&dropped))
	require.Zero(t, dropped)
	require.NoError(t, conn.QueryRow(t.Context(), drop, 30*time.Second).Scan(&dropped))
	require.Equal(t, 1, dropped)
}
