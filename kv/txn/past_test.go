package txn

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// A table of any shape is read as it was at any moment, whatever was collected, packed and copied to
// segments since, also after a crash: with a history all of it is there, without one what is missing
// is an error.
func TestReadAt(t *testing.T) {
	gotest.Slow(t)
	e := newEnv(t, func(o *Options) { o.SealQuiet, o.CollectInterval = -1, -1 })
	rapid.Check(t, func(t *rapid.T) {
		shape := shapes[rapid.IntRange(0, len(shapes)-1).Draw(t, "shape")]
		t.Log(shape.name)
		tbl := e.table(func(tbl *schema.Table) {
			shape.change(tbl)
			if rapid.Bool().Draw(t, "indexes") {
				tbl.Indexes = testIndexes()
			}
			if rapid.Bool().Draw(t, "history") {
				tbl.History = time.Hour.Microseconds()
			}
		})
		type moment struct {
			at   schema.Timestamp
			rows []row
		}
		var past []moment
		rows, next := map[int64]row{}, int64(0)
		for range rapid.IntRange(2, 12).Draw(t, "steps") {
			tx := e.begin(ReadCommitted)
			all, err := tryScan(tx, read.Spec{Table: tbl})
			require.NoError(t, err)
			var some []found
			for _, f := range all {
				if rapid.Bool().Draw(t, "row") {
					some = append(some, f)
				}
			}
			switch op := rapid.IntRange(0, 2).Draw(t, "op"); {
			case op == 0 || len(some) == 0:
				var batch []row
				for range rapid.IntRange(1, 5).Draw(t, "rows") {
					next++
					r := row{rapid.Int64Range(0, 2).Draw(t, "slice") * 1e6, next, "a", next}
					batch, rows[next] = append(batch, r), r
				}
				require.NoError(t, tx.Insert(bg, tbl, batchOf(batch)))
			case op == 1:
				batch := rowsOf(some)
				for i := range batch {
					batch[i].host = map[string]string{"a": "b", "b": "", "": "a"}[batch[i].host]
					rows[batch[i].v] = batch[i]
				}
				require.NoError(t, tx.Update(bg, tbl, locatorsOf(some), batchOf(batch), batchOf(rowsOf(some))))
			default:
				for _, r := range rowsOf(some) {
					delete(rows, r.v)
				}
				require.NoError(t, tx.Delete(bg, tbl, locatorsOf(some), vector.Rows{N: len(some)}, batchOf(rowsOf(some))))
			}
			require.NoError(t, tx.Commit(bg))
			now, err := e.db.Now(bg)
			require.NoError(t, err)
			past = append(past, moment{now, slices.SortedFunc(maps.Values(rows), compareRows)})
			require.NoError(t, e.begin(ReadCommitted).Commit(bg)) // what is older can be collected
			if rapid.Bool().Draw(t, "collect") {
				_, err := e.db.Garbage.Collect(bg)
				require.NoError(t, err)
			}
			if rapid.Bool().Draw(t, "seal") {
				require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
			}
			if rapid.IntRange(0, 19).Draw(t, "crash") == 0 {
				e.crash(rapid.IntRange(0, 100).Draw(t, "unsynced"), uint64(next))
			}
			p := rapid.SampledFrom(past).Draw(t, "moment")
			tx = e.db.Begin(ReadCommitted)
			require.NoError(t, tx.Snapshot.ReadAt(bg, p.at))
			all, err = tryScan(tx, read.Spec{Table: tbl})
			if gone := (*read.PastError)(nil); tbl.History == 0 && errors.As(err, &gone) {
				t.Log("refused")
			} else {
				require.NoError(t, err)
				require.Equal(t, fmt.Sprint(p.rows), fmt.Sprint(rowsOf(all)))
				checkIndexes(t, tx, tbl, p.rows)
			}
			require.NoError(t, tx.Commit(bg))
		}
	})
}

// Between a change of the metadata and the commit of the rows that belong to it a table cannot
// be read: half of the transaction would be there. So it is after a crash between them.
func TestReadAtHalf(t *testing.T) {
	for _, crash := range []bool{false, true} {
		e := newEnv(t, nil)
		tbl := e.table(nil)
		e.insert(tbl, row{0, 1, "a", 1})
		var half schema.Timestamp
		change := e.catalog.Begin()
		renamed := tbl.Clone()
		renamed.Columns[3].Name = "w"
		_, err := change.Apply(bg, &schema.Change{At: schema.ByVersions, Tables: []*schema.Table{renamed}})
		require.NoError(t, err)
		tx := e.begin(ReadCommitted)
		require.NoError(t, tx.LockTable(bg, tbl.ID, tablelock.AccessExclusive, true))
		require.NoError(t, tx.Insert(bg, tbl, batchOf([]row{{0, 2, "b", 2}})))
		err = tx.CommitWith(bg, func(ctx context.Context, with With) error {
			_, err := change.Commit(ctx, catalog.Rows(with))
			require.NoError(t, err)
			half, err = e.db.Now(ctx)
			require.NoError(t, err)
			if crash {
				return etcd.ErrClosed
			}
			return nil
		})
		if crash {
			require.ErrorIs(t, err, ErrUnknown)
			require.NoError(t, e.db.FinishDecisions(bg))
			require.NoError(t, e.db.FinishDecisions(bg))
		} else {
			require.NoError(t, err)
		}
		tbl = e.catalog.View().TableByID(tbl.ID)
		now, err := e.db.Now(bg)
		require.NoError(t, err)
		for at, rows := range map[schema.Timestamp]int{half: 0, now: 2} {
			tx := e.db.Begin(ReadCommitted)
			require.NoError(t, tx.Snapshot.ReadAt(bg, at))
			all, err := tryScan(tx, read.Spec{Table: tbl})
			if rows == 0 {
				var past *read.PastError
				require.ErrorAs(t, err, &past)
				require.True(t, past.Newer)
			} else {
				require.NoError(t, err)
				require.Len(t, all, rows)
			}
			require.NoError(t, tx.Commit(bg))
		}
	}
}

// Who reads the past keeps what the histories have, and nothing of other tables: what they were is
// refused once it is gone.
func TestReadAtKeeps(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.SealQuiet, o.CollectInterval = -1, -1 })
	with := e.table(func(tbl *schema.Table) { tbl.History = time.Hour.Microseconds() })
	without := e.table(nil)
	write := func(v int64) {
		for _, tbl := range []*schema.Table{with, without} {
			tx := e.begin(ReadCommitted)
			if old := scan(t, tx, read.Spec{Table: tbl}); len(old) > 0 {
				require.NoError(t, tx.Update(bg, tbl, locatorsOf(old), batchOf([]row{{1, 1, "a", v}}), batchOf(rowsOf(old))))
			} else {
				require.NoError(t, tx.Insert(bg, tbl, batchOf([]row{{1, 1, "a", v}})))
			}
			require.NoError(t, tx.Commit(bg))
		}
	}
	write(0)
	at, err := e.db.Now(bg)
	require.NoError(t, err)
	write(1)
	write(2)
	tx := e.db.Begin(ReadCommitted)
	require.NoError(t, tx.Snapshot.ReadAt(bg, at))
	require.NoError(t, e.begin(ReadCommitted).Commit(bg))
	_, err = e.db.Garbage.Collect(bg)
	require.NoError(t, err)
	require.Equal(t, 3+1, e.stored())
	require.Equal(t, []row{{1, 1, "a", 0}}, rowsOf(scan(t, tx, read.Spec{Table: with})))
	_, err = tx.Scan(bg, read.Spec{Table: without})
	var past *read.PastError
	require.ErrorAs(t, err, &past)
	require.False(t, past.Newer)
	require.NoError(t, tx.Commit(bg))
}
