package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// This file has the work that TestStorm runs beside its clients: moves, a continuous aggregate, a busy queue and backups.

// These queries count what is wrong in one snapshot.
const (
	wrongBuckets = `SELECT count(*) FROM hourly h FULL JOIN (SELECT time_bucket('1 hour', at) AS hour, count(*) AS n FROM event GROUP BY 1) e USING (hour)
		WHERE h.n IS DISTINCT FROM e.n`
	wrongBalances = `SELECT count(*) FROM account a WHERE balance <> %d
		+ (SELECT coalesce(sum(amount), 0) FROM journal WHERE credit = a.id) - (SELECT coalesce(sum(amount), 0) FROM journal WHERE debit = a.id)`
)

// moveAnyUnit moves a random slice group or partition of a table to a random group.
func moveAnyUnit(ctx context.Context, conn *pgx.Conn, _ *member) error {
	tables := []string{"account", "journal", "event", "copied", "job", "finished", "messages", "merging", "closing"}
	if *onlyAging {
		tables = agingTables
	}
	table := tables[rand.IntN(len(tables))]
	var args string
	err := conn.QueryRow(ctx, `SELECT concat_ws(', ', (SELECT group_id FROM fasti.groups WHERE group_id > 0 ORDER BY random() LIMIT 1),
		partition, quote_literal(range_start::text)) FROM fasti.shards WHERE table_name = $1
		ORDER BY CASE WHEN $2 THEN range_start END DESC, random() LIMIT 1`, table, rand.IntN(2) == 0).Scan(&args)
	if err == nil {
		_, err = conn.Exec(ctx, fmt.Sprintf("SELECT fasti.move_shards('%s', %s)", table, args))
	}
	return err
}

// startChores starts that work, which may fail under faults but must never give a wrong result. After
// stop, check ends the clients too, and compares a restored backup with the cluster.
func (w *workload) startChores() (stop, check func()) {
	t, place := w.t, w.t.TempDir()
	client{t, w.cluster.Connect(t)}.run(`CREATE MATERIALIZED VIEW hourly WITH (timescaledb.continuous) AS
		SELECT time_bucket('1 hour', at) AS hour, count(*) AS n FROM event GROUP BY 1 WITH NO DATA`)
	for _, sql := range []string{createChurn, indexChurn} {
		client{t, w.cluster.Connect(t)}.run("%s", sql)
	}
	running, stop := context.WithCancel(t.Context())
	var chores sync.WaitGroup
	t.Cleanup(chores.Wait)
	repeat := func(name string, pause time.Duration, chore func(context.Context, *pgx.Conn, *member) error) {
		chores.Go(func() {
			var done, failed int
			var last error
			for ; running.Err() == nil; time.Sleep(pause) {
				if err := w.onAnyMember(running, chore); err == nil {
					done++
				} else if running.Err() == nil {
					failed, last = failed+1, err
				}
			}
			if t.Logf("%s: %d done, %d failed; the last error: %v", name, done, failed, last); done == 0 {
				t.Errorf("%s have never succeeded", name)
			}
		})
	}
	churn := &churner{w: w}
	if *onlyAging {
		repeat("moves", 5*time.Second, moveAnyUnit)
	} else {
		repeat("moves", 100*time.Millisecond, moveAnyUnit)
		repeat("turns of the busy queue", 500*time.Millisecond, churn.turn)
	}
	repeat("vacuums", 2*time.Second, vacuumAnyTable)
	repeat("checks of the slots", 5*time.Second, w.checkSlots)
	repeat("refreshes", 3*time.Second, func(ctx context.Context, conn *pgx.Conn, m *member) error {
		var wrong int
		if err := conn.QueryRow(ctx, wrongBuckets).Scan(&wrong); err != nil {
			return err
		}
		if wrong > 0 {
			w.errorf(m, "%d buckets of the continuous aggregate differ from its query", wrong)
		}
		_, err := conn.Exec(ctx, "CALL refresh_continuous_aggregate('hourly', NULL, NULL)")
		return err
	})
	backUp := func(_ context.Context, _ *pgx.Conn, m *member) error {
		if out, err := fastitest.Run(t, "backup", "--dsn", m.dsn, "--to", place); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	}
	repeat("backups", 10*time.Second, backUp)

	return stop, func() {
		chores.Wait()
		w.finish()
		if t.Logf("append-only followers were seen %d times", churn.appendOnly); churn.appendOnly == 0 && *stormFlag >= 10*time.Minute && !*onlyAging {
			t.Error("no fault has met an append-only follower")
		}
		fastitest.AwaitValue(t, w.members[0].dsn, "SELECT count(*) FROM fasti.moves", "0")
		// The last backup is incremental, so it has pieces from before and after many moves.
		require.NoError(t, w.onAnyMember(t.Context(), backUp))
		target := fastitest.Start(t, "--data", t.TempDir())
		out, err := fastitest.Run(t, "restore", "--dsn", target.DSN(), "--from", place)
		require.NoError(t, err, out)
		original, restored := client{t, w.members[0].Connect(t)}, client{t, target.Connect(t)}
		for _, kind := range writeKinds {
			const sum = "SELECT count(*), sum(id) FROM %s"
			require.Equal(t, original.run(sum, kind.relation), restored.run(sum, kind.relation), kind.name)
		}
		require.Equal(t, "0", restored.run(wrongBalances, openingBalance))
		require.NoError(t, w.checkSlots(t.Context(), restored.Conn, w.members[0]))
		require.Equal(t, "0", original.run(wrongBuckets))
	}
}

func (w *workload) onAnyMember(ctx context.Context, f func(context.Context, *pgx.Conn, *member) error) error {
	w.mu.Lock()
	m := w.members[rand.IntN(len(w.members))]
	w.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, hangAfter)
	defer cancel()
	conn, err := pgx.Connect(ctx, m.dsn)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(ctx) }()
	return f(ctx, conn, m)
}
