package node

import (
	"context"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/server/config"
)

// Tables that wait for a row of tomorrow keep no goroutines and cause no removals. A row that is due
// and expired is still announced and removed, also if it is the first row of its table.
func TestIdleTopics(t *testing.T) {
	gotest.Slow(t)
	const tables = 50
	c := config.Default()
	c.Memory, c.SQL, c.HTTP, c.RPC = true, "127.0.0.1:0", "", ""
	n, err := Start(t.Context(), Options{Config: c})
	require.NoError(t, err)
	defer func() { require.NoError(t, n.Close(t.Context())) }()
	conn, err := pgx.Connect(t.Context(), n.DSN())
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close(t.Context())) }()
	run := func(sql string, table int) {
		_, err := conn.Exec(t.Context(), fmt.Sprintf(sql, table))
		require.NoError(t, err, sql)
	}
	before := runtime.NumGoroutine()
	for i := range tables {
		run("CREATE TABLE t%[1]d (id int PRIMARY KEY, at timestamptz, until timestamptz) WITH (due_column = 'at', ttl_column = 'until'); LISTEN t%[1]d_due", i)
		if i > 0 {
			run("INSERT INTO t%d VALUES (1, now() + interval '1 day', now() + interval '1 day')", i)
		}
	}
	require.Empty(t, n.dueTimers.Expired(t.Context(), time.Now()))
	for i := range 2 {
		run("INSERT INTO t%d VALUES (2, now(), NULL), (3, NULL, now())", i)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for heard := map[string]bool{}; len(heard) < 2; {
		notification, err := conn.WaitForNotification(ctx)
		require.NoError(t, err)
		require.Contains(t, []string{"t0_due", "t1_due"}, notification.Channel)
		heard[notification.Channel] = true
	}
	require.Eventually(t, func() bool {
		var rows int
		return conn.QueryRow(ctx, "SELECT sum(rows) FROM fasti.tables").Scan(&rows) == nil && rows == tables+1
	}, time.Minute, pollEvery)
	require.Eventually(t, func() bool { return runtime.NumGoroutine() < before+tables/2 }, time.Minute, pollEvery)
}
