package txn

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

func withoutUpkeep(o *Options) { o.SealQuiet, o.CollectInterval = -1, -1 }

func keyedByIDAndTime(t *schema.Table) { t.Key = []int{1, 0} }

// risingRows returns 100 rows with the IDs from first on. 1,000 IDs share a slice.
func risingRows(first int) (rows []row) {
	for id := int64(first); len(rows) < 100; id++ {
		rows = append(rows, row{ts: 5e6 + 1000*id, id: id, host: "host"})
	}
	return rows
}

// unpackedRows counts the stored row versions of a table.
func (e *env) unpackedRows(tbl *schema.Table) (n int) {
	for _, g := range e.host.Groups() {
		from, to := keys.TableBounds(g.ID(), keys.KindRow, tbl.Storage())
		it, err := e.data.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
		e.must(err)
		for ok := it.First(); ok; ok = it.Next() {
			n++
		}
		e.must(it.Close())
	}
	return n
}

// A reader that names its tables keeps its snapshot of those, while another table of the same group is
// collected and packed. A read of a table that it has given up fails instead of returning other rows.
func TestHoldOnly(t *testing.T) {
	e := newEnvOf(t, 1, withoutUpkeep)
	held, released := e.table(keyedByIDAndTime), e.table(keyedByIDAndTime)
	e.insert(held, risingRows(0)...)
	e.insert(released, risingRows(0)...)
	reader, importer := e.begin(RepeatableRead), e.db.Begin(RepeatableRead)
	require.True(t, reader.Snapshot.HoldOnly(held.Storage(), released.Storage()))
	name, err := reader.Snapshot.Export()
	e.must(err)
	e.must(importer.Snapshot.Import(bg, name))
	for _, tbl := range []*schema.Table{held, released} {
		tx := e.begin(ReadCommitted)
		some := scan(t, tx, read.Spec{Table: tbl})[:10]
		e.must(tx.Delete(bg, tbl, locatorsOf(some), vector.Rows{N: len(some)}, batchOf(rowsOf(some))))
		e.must(tx.Commit(bg))
	}
	collect := func() int {
		e.all(held) // moves the horizon
		removed, err := e.db.Garbage.Collect(bg)
		e.must(err)
		return removed
	}
	require.Zero(t, collect())
	reader.Snapshot.ReleaseHold(released.Storage())
	require.Positive(t, collect())
	e.must(e.db.Leaders.Seal(bg, 0))
	require.Zero(t, e.unpackedRows(released))
	for _, tx := range []*Txn{reader, importer} {
		require.Equal(t, risingRows(0), rowsOf(scan(t, tx, read.Spec{Table: held})))
		_, err = tryScan(tx, read.Spec{Table: released})
		require.ErrorIs(t, err, replica.ErrTooOld)
		e.must(tx.Rollback(bg))
	}
	require.Positive(t, collect())
}

// Another table is packed in the middle of each kind of index build. The transaction of a plain build
// can read that table afterwards.
func TestIndexBuildHoldsItsTable(t *testing.T) {
	e := newEnvOf(t, 1, func(o *Options) { withoutUpkeep(o); o.MaxTxnBytes = 200_000 })
	for _, kind := range []string{"plain", "unique", "concurrent"} {
		tbl, other := e.table(keyedByIDAndTime), e.table(keyedByIDAndTime)
		for first := 0; first < 10_000; first += 100 { // several morsels, each with its own transaction
			e.insert(tbl, risingRows(first)...)
		}
		e.must(e.db.Leaders.Seal(bg, 0))
		// Without late rows, a plain build would make position lists and read no morsels.
		for late := int64(0); late < 10 && kind == "plain"; late++ {
			e.insert(tbl, row{ts: 5e6 + late*1e6, id: 10_000 + late})
		}
		tx := e.begin(ReadCommitted)
		x := schema.Index{ID: 1000 + tbl.ID, Name: kind, Unique: kind == "unique", Keys: []schema.IndexKey{{Column: 1}}}
		calls := 0
		derive := func(b *vector.Batch) (*vector.Batch, error) {
			if calls++; calls == 3 {
				e.all(other) // moves the horizon
				require.Equal(t, tx.Snapshot.ReadTS(), e.db.tableHorizon().Of(tbl.Storage()), kind)
				require.Greater(t, e.db.tableHorizon().Of(other.Storage()), tx.Snapshot.ReadTS(), kind)
				// The transaction of an earlier morsel may still be committing, and holds all tables until then.
				require.Eventually(t, func() bool {
					return e.db.Leaders.Seal(bg, other.Storage()) == nil && e.unpackedRows(other) == 0
				}, time.Minute, time.Millisecond, kind)
			}
			if calls == 1 {
				e.insert(other, risingRows(0)...)
			}
			return b, nil
		}
		if kind == "concurrent" {
			building := tbl.Clone()
			x.State = schema.IndexBuilding
			building.Indexes = []schema.Index{x}
			e.must(tx.CompleteIndex(bg, building, derive))
		} else {
			_, err := tx.BuildIndex(bg, tbl, x, derive)
			e.must(err)
			require.Len(t, scan(t, tx, read.Spec{Table: other}), 100)
		}
		require.GreaterOrEqual(t, calls, 3)
		e.must(tx.Rollback(bg))
	}
}

// A draft is packed while it is filled, although an older transaction is open. That transaction can
// still read and load other tables of the group, and a packed key still counts as taken.
func TestDraftIsPacked(t *testing.T) {
	for _, jobs := range []int{1, 4} {
		t.Run(fmt.Sprint(jobs, " jobs"), func(t *testing.T) {
			e := newEnvOf(t, 1, func(o *Options) { withoutUpkeep(o); o.MaxTxnBytes = 20000 })
			other, old := e.table(nil), e.begin(RepeatableRead)
			e.must(old.Insert(bg, other, batchOf(risingRows(0))))
			draft, err := e.catalog.Begin().Draft(bg, e.table(keyedByIDAndTime))
			e.must(err)
			tx := e.begin(ReadCommitted)
			restore := func(count int) (sent []row, _ error) {
				_, err := tx.Restore(bg, draft, jobs, func() (*vector.Batch, error) {
					if len(sent) == count {
						return nil, nil
					}
					rows := risingRows(len(sent))
					sent = append(sent, rows...)
					return batchOf(rows), nil
				})
				return sent, err
			}
			want, err := restore(20000)
			e.must(err)
			require.Less(t, e.unpackedRows(draft), len(want)/4)
			e.must(tx.Statement(bg))
			require.Equal(t, want, rowsOf(scan(t, tx, read.Spec{Table: draft})))
			_, err = restore(100)
			require.ErrorAs(t, err, new(*DuplicateKeyError))

			e.must(old.Statement(bg))
			require.Len(t, scan(t, old, read.Spec{Table: other}), 100)
			e.must(old.Commit(bg))
			e.must(tx.Rollback(bg))
		})
	}
}
