package txn

import (
	"context"
	"errors"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/schema"
)

// The building of an index ends at the next morsel when its context does, with the cause, and a
// rollback leaves nothing of it, however far it has come.
func TestBuildIndexCancelled(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.CollectInterval, o.SealQuiet, o.MaxTxnBytes = -1, -1, 1<<20 }) // a morsel fills a run
	tbl := e.table(func(t *schema.Table) { t.Time = -1 })
	rows := make([]row, 6*vector.MaxRows)
	for i := range rows {
		rows[i] = row{id: int64(i)}
	}
	for part := range slices.Chunk(rows, vector.MaxRows) {
		e.insert(tbl, part...)
	}

	entries := func() int { return e.count(keys.KindIndex) }
	for name, c := range map[string]struct {
		cancelAt    int // morsel, from 1; 0 for none
		least, most int // entries before the rollback
	}{
		"soon":  {1, 0, 0},
		"late":  {5, vector.MaxRows, 4 * vector.MaxRows},
		"never": {0, len(rows), len(rows)},
	} {
		t.Run(name, func(t *testing.T) {
			enough := errors.New("enough")
			ctx, cancel := context.WithCancelCause(bg)
			defer cancel(nil)
			tx := e.begin(ReadCommitted)
			defer func() { require.NoError(t, tx.Rollback(bg)) }()
			require.NoError(t, tx.ChangeTable(ctx, tbl.ID))
			require.NoError(t, tx.Statement(ctx))
			morsels := 0
			derive := func(b *vector.Batch) (*vector.Batch, error) {
				if morsels++; morsels == c.cancelAt {
					cancel(enough)
				}
				return b, nil
			}
			x := schema.Index{ID: 1000, Name: "x", Keys: []schema.IndexKey{{Column: 1}}}
			_, err := tx.BuildIndex(ctx, tbl, x, derive)
			if c.cancelAt > 0 {
				require.ErrorIs(t, err, enough)
				require.Equal(t, c.cancelAt, morsels)
			} else {
				require.NoError(t, err)
			}
			require.GreaterOrEqual(t, entries(), c.least)
			require.LessOrEqual(t, entries(), c.most)
			require.NoError(t, tx.Rollback(bg))
			require.Len(t, e.all(tbl), len(rows)) // nobody reads what was before any more
			_, err = e.db.Garbage.Collect(bg)
			require.NoError(t, err)
			require.Zero(t, entries())
		})
	}
}

// The entries of a dropped index go as soon as those have ended who may be reading it.
func TestDroppedIndex(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.CollectInterval, o.SealQuiet = -1, -1 })
	tbl := e.table(func(t *schema.Table) { t.Time = -1 })
	e.insert(tbl, row{id: 1}, row{id: 2})
	x := schema.Index{ID: 1000, Name: "x", Keys: []schema.IndexKey{{Column: 1}}}
	require.NoError(t, e.changeIndex(tbl.ID, x))
	collect := func() int {
		e.all(tbl)
		_, err := e.db.Garbage.Collect(bg)
		require.NoError(t, err)
		return e.count(keys.KindIndex)
	}
	require.Equal(t, 2, collect())
	reader := e.begin(RepeatableRead)
	defer func() { require.NoError(t, reader.Rollback(bg)) }()
	indexed := e.catalog.Table(tbl.ID)
	through := func() error {
		sc, err := reader.Scan(bg, read.Spec{Table: indexed, Columns: []int{0}, Lo: math.MinInt64, Hi: math.MaxInt64, Index: x.ID, Order: read.Order{By: read.IndexOrder}})
		if err != nil {
			return err
		}
		return sc.Close()
	}
	require.NoError(t, through())
	require.NoError(t, e.changeIndex(tbl.ID, x))
	require.Equal(t, 2, collect())
	require.ErrorIs(t, through(), ErrTableGone)
	require.NoError(t, reader.Rollback(bg))
	require.Zero(t, collect())
}

// After a restart, a search frees the entries of a dropped index. It spares a live index, even if
// the caller's descriptor lacks it, and one whose transaction is open.
func TestOrphanedIndex(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.CollectInterval, o.SealQuiet = -1, -1 })
	tbl := e.table(func(t *schema.Table) { t.Time = -1 })
	e.insert(tbl, row{id: 1}, row{id: 2})
	index := func(id schema.TableID, name string) schema.Index {
		return schema.Index{ID: id, Name: name, Keys: []schema.IndexKey{{Column: 1}}}
	}
	for _, x := range []schema.Index{index(1000, "live"), index(1001, "dropped"), index(1001, "dropped")} {
		require.NoError(t, e.changeIndex(tbl.ID, x))
	}
	e.stop()
	e.start()
	collect := func() int {
		e.all(tbl)
		_, err := e.db.Garbage.Collect(bg)
		require.NoError(t, errors.Join(err, e.db.Leaders.Compact(bg, tbl.ID)))
		return e.count(keys.KindIndex)
	}
	require.Equal(t, 4, collect())
	require.NoError(t, e.db.Garbage.ReleaseOrphanedIndexes(bg, tbl))
	require.Equal(t, 2, collect())

	tbl = e.catalog.Table(tbl.ID)
	tx := e.begin(ReadCommitted)
	defer func() { require.NoError(t, tx.Rollback(bg)) }()
	require.NoError(t, errors.Join(tx.ChangeTable(bg, tbl.ID), tx.Statement(bg)))
	_, err := tx.BuildIndex(bg, tbl, index(1002, "open"), func(b *vector.Batch) (*vector.Batch, error) { return b, nil })
	require.NoError(t, err)
	require.Equal(t, 4, collect())
	require.ErrorIs(t, e.db.Garbage.ReleaseOrphanedIndexes(bg, tbl), ErrBusy)
}
