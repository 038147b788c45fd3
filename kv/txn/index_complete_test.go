package txn

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/schema"
)

// What writers do to a unique index on v between the snapshot of a pass and its entries, and before: in the end each
// row has its entry and there is no other, or two rows are found to have one key.
func TestCompleteIndex(t *testing.T) {
	e := newEnv(t, nil)
	// change gives the row with an id another v, or removes it for 0, in a transaction that it leaves open.
	change := func(tbl *schema.Table, id, v int64) *Txn {
		tx := e.begin(ReadCommitted)
		tx.Early = true
		old := slices.DeleteFunc(scan(t, tx, read.Spec{Table: tbl}), func(f found) bool { return f.id != id })
		before := batchOf(rowsOf(old))
		if old[0].v = v; v == 0 {
			require.NoError(t, tx.Delete(bg, tbl, locatorsOf(old), before.Rows(), before))
		} else {
			require.NoError(t, tx.Update(bg, tbl, locatorsOf(old), batchOf(rowsOf(old)), before))
		}
		return tx
	}
	var wait sync.WaitGroup
	defer wait.Wait()
	endWhenAwaited := func(tx *Txn) {
		wait.Go(func() {
			assert.Eventually(t, func() bool { return len(e.db.Blockers(bg)[builderSession]) > 0 }, time.Minute, time.Millisecond)
			assert.NoError(t, tx.Rollback(bg))
		})
	}
	var open *Txn
	for name, c := range map[string]struct {
		passes    []func(tbl *schema.Table) // each comes behind the snapshot of a pass
		duplicate bool
	}{
		"changed":    {passes: []func(*schema.Table){func(tbl *schema.Table) { e.must(change(tbl, 1, 11).Commit(bg)) }}},
		"same keys":  {passes: []func(*schema.Table){func(tbl *schema.Table) { e.must(change(tbl, 1, 10).Commit(bg)) }}},
		"removed":    {passes: []func(*schema.Table){func(tbl *schema.Table) { e.must(change(tbl, 1, 0).Commit(bg)) }}},
		"key taken":  {passes: []func(*schema.Table){func(tbl *schema.Table) { e.insert(tbl, row{id: 3, v: 10}) }}, duplicate: true},
		"key stolen": {passes: []func(*schema.Table){func(tbl *schema.Table) { e.insert(tbl, row{id: 3, v: 10}); e.must(change(tbl, 1, 10).Commit(bg)) }}, duplicate: true},
		"entry of another removed": {passes: []func(*schema.Table){func(tbl *schema.Table) {
			e.insert(tbl, row{id: 3, v: 10})
			e.must(change(tbl, 1, 0).Commit(bg))
		}}},
		"locked, and rolled back": {passes: []func(*schema.Table){
			func(tbl *schema.Table) { endWhenAwaited(change(tbl, 1, 11)) },
		}},
		"key locked, and rolled back": {passes: []func(*schema.Table){
			func(tbl *schema.Table) {
				tx := e.begin(ReadCommitted)
				tx.Early = true
				e.must(tx.Insert(bg, tbl, batchOf([]row{{id: 3, v: 10}})))
				endWhenAwaited(tx)
			},
		}},
		"entry made after the writer began": {passes: []func(*schema.Table){
			func(*schema.Table) { open = e.begin(RepeatableRead) },
			func(tbl *schema.Table) {
				old := scan(t, open, read.Spec{Table: tbl})
				b := batchOf(rowsOf(old))
				e.must(open.Delete(bg, tbl, locatorsOf(old), b.Rows(), b))
				e.must(open.Commit(bg))
			},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			tbl := e.table(func(t *schema.Table) { t.Time = -1 })
			e.insert(tbl, row{id: 1, v: 10}, row{id: 2, v: 20})
			tbl = tbl.Clone()
			tbl.Indexes = []schema.Index{{ID: 1000, Name: name, Unique: true, Keys: []schema.IndexKey{{Column: 3}}, State: schema.IndexBuilding}}
			require.NoError(t, e.update(tbl))
			tbl = e.catalog.Table(tbl.ID)

			passes := c.passes
			err := e.completeIndex(tbl.ID, name, func(b *vector.Batch) (*vector.Batch, error) {
				require.Len(t, e.db.Builds.List(), 1)
				if len(passes) > 0 {
					passes[0](tbl)
					passes = passes[1:]
				}
				return b, nil
			})
			require.Empty(t, passes)
			require.Empty(t, e.db.Builds.List())
			if c.duplicate {
				require.ErrorAs(t, err, new(*DuplicateKeyError))
				return
			}
			require.NoError(t, err)
			require.Empty(t, e.check(e.catalog.Table(tbl.ID)))
		})
	}
}

// builderSession is that of completeIndex.
const builderSession = 77

// completeIndex makes an index ready that is being built.
func (e *env) completeIndex(id schema.TableID, name string, derive Derive) error {
	tx := e.db.Begin(ReadCommitted)
	tx.Session = builderSession
	defer func() { _ = tx.Rollback(bg) }()
	if err := tx.LockTable(bg, id, tablelock.ShareUpdateExclusive, true); err != nil {
		return err
	}
	tbl := e.catalog.Table(id).Clone()
	x, only := tbl.IndexNamed(name), tbl.Clone()
	only.Indexes = []schema.Index{*x}
	if err := tx.CompleteIndex(bg, only, derive); err != nil {
		return err
	}
	if err := tx.ChangeTableYielding(bg, id, tablelock.Redefine); err != nil {
		return err
	}
	x.State = schema.IndexReady
	return e.update(tbl)
}
