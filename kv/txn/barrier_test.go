package txn

import (
	"context"
	"errors"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/schema"
)

// While a commit is on its way to the disk, who wants a row that it writes waits for it, and
// nobody else does, though it has rows without a key for another table. (In one group: nobody waits
// for a commit of several that has no timestamp yet.)
func TestKeyBarrier(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*schema.Table)
	}{
		{"keyed", func(t *schema.Table) { t.Time, t.Width, t.Key = -1, 0, []int{1} }},
		{"key without time", func(t *schema.Table) { t.Key = []int{1} }},
	} {
		t.Run(c.name, func(t *testing.T) {
			e := newEnvOf(t, 1, nil)
			tbl := e.table(c.change)
			history := e.table(func(t *schema.Table) { c.change(t); t.Key = nil })
			e.insert(tbl, row{1, 1, "a", 1}, row{1, 2, "b", 1})
			e.insert(history, row{1, 1, "a", 1})
			look := func(ctx context.Context, id int64) error {
				tx := e.begin(ReadCommitted)
				s, err := tx.Scan(ctx, read.Spec{Table: tbl, Columns: []int{3}, Lo: math.MinInt64, Hi: math.MaxInt64, Key: []vector.Datum{vector.IntDatum(id)}})
				if err == nil {
					err = s.Close()
				}
				require.NoError(t, tx.Rollback(bg))
				return err
			}
			tx := e.begin(ReadCommitted)
			rows := scan(t, tx, read.Spec{Table: tbl})[:1]
			require.Equal(t, int64(1), rows[0].id)
			changed := batchOf([]row{{1, 1, "a", 2}})
			require.NoError(t, tx.Update(bg, tbl, locatorsOf(rows), changed, changed))
			require.NoError(t, tx.Insert(bg, history, batchOf([]row{{1, 1, "a", 2}})))
			release := e.holdSyncs()
			done := make(chan error, 1)
			go func() { done <- tx.Commit(bg) }()
			briefly := func(f func(ctx context.Context) error) error {
				ctx, cancel := context.WithTimeout(bg, 100*time.Millisecond)
				defer cancel()
				return f(ctx)
			}
			wait := func() error { return briefly(func(ctx context.Context) error { return look(ctx, 1) }) }
			require.Eventually(t, func() bool { return errors.Is(wait(), context.DeadlineExceeded) }, time.Minute, time.Millisecond)
			require.Eventually(t, func() bool {
				return briefly(func(ctx context.Context) error { return look(ctx, 2) }) == nil
			}, time.Minute, time.Millisecond)
			require.Eventually(t, func() bool {
				other := e.begin(ReadCommitted)
				err := briefly(func(ctx context.Context) error { return other.Insert(ctx, tbl, batchOf([]row{{1, 3, "c", 1}})) })
				require.NoError(t, other.Rollback(bg))
				return err == nil
			}, time.Minute, time.Millisecond)
			require.ErrorIs(t, wait(), context.DeadlineExceeded)
			release()
			require.NoError(t, <-done)
			require.NoError(t, look(bg, 1))
		})
	}
}

// Who waits until all is carried out holds the timestamp that he asks for: others may collect meanwhile.
func TestSettleHolds(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.CollectInterval, o.SealQuiet = -1, -1 })
	tbl := e.table(nil)
	e.insert(tbl, row{1, 1, "a", 1})
	release := e.holdSyncs()
	done := make(chan error, 2)
	tx := e.begin(ReadCommitted)
	require.NoError(t, tx.Insert(bg, tbl, batchOf([]row{{1, 2, "b", 1}})))
	go func() { done <- tx.Commit(bg) }()
	settle := func(ctx context.Context) error {
		return e.db.Leaders.AwaitCommits(ctx, e.db.Leaders.GroupsOf(tbl.Storage()), 0)
	}
	require.Eventually(t, func() bool {
		ctx, cancel := context.WithTimeout(bg, 100*time.Millisecond)
		defer cancel()
		return errors.Is(settle(ctx), context.DeadlineExceeded)
	}, time.Minute, time.Millisecond, "the commit is on its way")
	go func() { done <- settle(bg) }()
	require.Eventually(t, func() bool {
		e.db.readers.mu.Lock()
		defer e.db.readers.mu.Unlock()
		return len(e.db.readers.open) == 2
	}, 10*time.Second, time.Millisecond, "it holds one, and the commit")
	release()
	require.NoError(t, <-done)
	require.NoError(t, <-done)
}
