package isolation

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// Retention, row expiry and wake-ups compare a timestamp without time zone with the clock of its
// table's zone. The test writes local times in zones on both sides of UTC.
func TestLocalTimes(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	conn, err := pgx.Connect(t.Context(), fastitest.Start(t, "--in-memory").DSN())
	require.NoError(t, err)
	defer conn.Close(t.Context())
	run := func(statements ...string) {
		t.Helper()
		for _, sql := range statements {
			require.NoError(t, conn.PgConn().Exec(t.Context(), sql).Close(), sql)
		}
	}
	ages := func() (list []int32) {
		t.Helper()
		require.NoError(t, conn.QueryRow(t.Context(), "SELECT array_agg(age ORDER BY age) FROM t").Scan(&list))
		return list
	}
	const create = "CREATE TABLE t (ts timestamp NOT NULL, age int)"
	const fill = "INSERT INTO t SELECT now() - h * interval '1 hour', h FROM unnest('{0,4,9}'::int[]) h"
	// Rows of the future, such as forecasts, may look like the present of another zone.
	const spread = "INSERT INTO t SELECT now() - h * interval '1 hour', h FROM unnest('{-8,-7,0,4,9,40}'::int[]) h"
	for _, c := range []struct {
		setUp, zone string
		kept        []int32
	}{
		{create + "WITH (retention = '6 hours')", "America/Los_Angeles", []int32{-8, -7, 0, 4, 9}},
		{create + "; ALTER TABLE t SET (retention = '6 hours')", "-12", []int32{-8, -7, 0, 4}},
		{create + "; SELECT create_hypertable('t', 'ts', chunk_time_interval => interval '15 minutes');" +
			"SELECT add_retention_policy('t', interval '6 hours')", "Pacific/Honolulu", []int32{-8, -7, 0, 4}},
		{create + "WITH (retention = '6 hours')", "Asia/Tokyo", []int32{-8, -7, 0, 4, 9}},
		{create + "WITH (retention = '6 hours', time_zone = 'asia/tokyo')", "Asia/Tokyo", []int32{-8, -7, 0, 4}},
		{create + "WITH (retention = '6 hours', time_zone = 'UTC')", "UTC", []int32{-8, -7, 0, 4}},
	} {
		run(c.setUp, "SET timezone = '"+c.zone+"'", spread, "VACUUM t")
		require.Equal(t, c.kept, ages(), "%s in %s", c.setUp, c.zone)
		run("DROP TABLE t", "SET timezone = 'UTC'")
	}

	run(create+"WITH (time_zone = 'America/Los_Angeles')", "SET timezone = 'America/Los_Angeles'", fill, "SET timezone = 'UTC'", "SELECT drop_chunks('t', interval '6 hours')")
	require.Equal(t, []int32{0, 4}, ages())
	run("DROP TABLE t")

	_, err = conn.Exec(t.Context(), create+"WITH (ttl_column = 'ts')")
	require.ErrorContains(t, err, "has no time zone")
	for _, zone := range []string{"America/Los_Angeles", "Europe/Berlin"} {
		run(fmt.Sprintf("%s WITH (ttl_column = 'ts', time_zone = '%s')", create, zone), "SET timezone = '"+zone+"'",
			"INSERT INTO t SELECT now() - m * interval '1 minute', m FROM unnest('{-90,90}'::int[]) m", "SET timezone = 'UTC'")
		require.Equal(t, []int32{-90}, ages(), zone)
		run("DROP TABLE t")
	}
	for i, option := range []string{", time_zone = 'Asia/Tokyo'", ""} {
		table := fmt.Sprint("jobs", i)
		run("SET timezone = 'UTC'", "CREATE TABLE "+table+" (at timestamp) WITH (due_column = 'at'"+option+")",
			"SET timezone = 'Asia/Tokyo'", "LISTEN "+table+"_due", "INSERT INTO "+table+" VALUES (now() + interval '0.2 seconds')")
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		for channel := ""; channel != table+"_due"; {
			n, err := conn.WaitForNotification(ctx)
			require.NoError(t, err, table)
			channel = n.Channel
		}
		cancel()
	}
	var channels []string
	require.NoError(t, conn.QueryRow(t.Context(), "SELECT array(SELECT pg_listening_channels())").Scan(&channels))
	require.Equal(t, []string{"jobs0_due", "jobs1_due"}, channels)
}
