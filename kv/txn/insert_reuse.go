package txn

import (
	"context"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
	"github.com/dejaq/fasti/meta/schema"
)

// This file has the inserts of a unique key that another transaction has freed after the snapshot.
//
// The snapshot may still have the key's old row. The new row hides that one if it has the same locator, but
// the old row's index entries stay, and would all lead to the new row. A statement that can move to a later
// snapshot therefore restarts. A transaction that keeps its snapshot goes on, but without the table's indexes.

// reuseKey precedes the insert of a key whose newest version is a deletion at ts.
func (w *table) reuseKey(ts schema.Timestamp) error {
	switch t := w.t; {
	case ts <= t.Snapshot.readTS:
	case t.isolation == ReadCommitted || t.CallerRetries:
		return t.RowLocks.overtaken(&ConflictError{Table: w.tbl, Gone: true})
	case !t.hasReusedKeysOf(w.tbl):
		t.reused = append(t.reused, w.tbl.Storage())
	}
	return nil
}

func (t *Txn) hasReusedKeysOf(tbl *schema.Table) bool {
	return slices.Contains(t.reused, tbl.Storage())
}

// HasReusedKeys reports whether the transaction has inserted a key that its snapshot may still show in another
// row. A scan in the order of one of that table's indexes then fails with ErrIndexNewer.
func (t *Txn) HasReusedKeys() bool { return len(t.reused) > 0 }

// noIndex is an ID that no index has. A scan treats it like an index that is newer than the snapshot.
const noIndex = schema.TableID(math.MaxUint32)

// avoidStaleEntries keeps a scan away from the indexes of a table with reused keys.
func (t *Txn) avoidStaleEntries(s *read.Spec) {
	if s.Index != 0 && t.hasReusedKeysOf(s.Table) {
		s.Index = noIndex
	}
}

// dropFreedKeys sets to nil the locators of the keys that the snapshot has, but that another transaction has
// freed since, so that ON CONFLICT inserts their rows. As in PostgreSQL, it first waits for the keys' writers.
// homes has the same keys as locators, and own what the transaction has written to them.
func (w *table) dropFreedKeys(ctx context.Context, homes []orderedKey, own *writebuf.Lookup, locators [][]byte) error {
	var wanted []orderedKey
	var positions []int
	for i, locator := range locators {
		if locator != nil && !own.Get(i).Found {
			wanted, positions = append(wanted, homes[i]), append(positions, i)
		}
	}
	// One request tells whether any key is free, but not which. That is rare, so each is then asked for again.
	got, err := w.watch(ctx, slices.Clone(wanted))
	if err != nil || !slices.Contains(got, replica.Gone) {
		return err
	}
	for k, i := range positions {
		if got, err = w.watch(ctx, wanted[k:k+1]); err != nil {
			return err
		}
		if got[0] == replica.Gone {
			locators[i] = nil
		}
	}
	return nil
}
