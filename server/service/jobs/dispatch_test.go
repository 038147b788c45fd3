package jobs

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// One role has more endless jobs than can run. Another role's job runs all the same, and removing the
// endless jobs ends their runs.
func TestSlowJobsStopNoOther(t *testing.T) {
	simulate(t, func(w *world) {
		w.setPolicy(func(*schema.Policy) {})
		var tables []*schema.Table
		for id := range schema.TableID(2 * maxRunsOfKind) {
			table := w.table.Clone()
			table.ID, table.Owner = id+1, 100
			tables = append(tables, table)
		}
		quick := tables[len(tables)-1]
		quick.Owner, w.table = 101, quick
		w.scheduler.opts.Tables = func() []*schema.Table { return tables }
		w.scheduler.opts.Table = func(id schema.TableID) *schema.Table { return tables[id-1] }
		var endless atomic.Int64
		w.scheduler.Register(schema.JobCompression, func(ctx context.Context, t *schema.Table) error {
			if t != quick {
				endless.Add(1)
				defer endless.Add(-1)
				<-ctx.Done()
			}
			return ctx.Err()
		})
		w.pass(maxFirstDelay + time.Minute)
		require.Equal(w, int64(1), w.status().Successes)
		require.Equal(w, int64(maxRunsOfOwner), endless.Load())

		w.scheduler.opts.Tables = func() []*schema.Table { return nil }
		w.pass(2 * TickEvery)
		require.Zero(w, endless.Load())
	})
}

// An endless job without a max_runtime is cancelled too.
func TestDefaultTimeLimit(t *testing.T) {
	simulate(t, func(w *world) {
		w.job = func(ctx context.Context, _ *schema.Table) error { <-ctx.Done(); return ctx.Err() }
		w.setPolicy(func(*schema.Policy) {})
		w.pass(65 * time.Minute)
		s := w.status()
		last, _ := s.Last()
		require.Equal(w, sqlerr.QueryCanceled, last.Code)
	})
}

// One role has queued many jobs of add_job before another role's. The roles take turns.
func TestOwnersTakeTurns(t *testing.T) {
	var l lane
	for i, owner := range []schema.ObjectID{1, 1, 1, 1, 2, 2} {
		l.waiting = append(l.waiting, &task{id: schema.JobID(10*i) + schema.JobID(schema.JobProcedure), owner: owner})
	}
	var order []schema.TableID
	for len(l.waiting) > 0 {
		order = append(order, l.next(time.Time{}).id.Table())
		l.running = nil
	}
	require.Equal(t, []schema.TableID{0, 4, 1, 5, 2, 3}, order)
}
