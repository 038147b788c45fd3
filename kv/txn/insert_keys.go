package txn

import (
	"bytes"
	"slices"

	"github.com/dejaq/fasti/kv/storage/indexkey"
)

// KeyTiming says whether Insert looks up the keys of new rows. Commit checks them in any case, so
// leaving them to it saves a lookup, but reports a duplicate later.
type KeyTiming uint8

const (
	// KeysAtInsert looks up all keys.
	KeysAtInsert KeyTiming = iota
	// FirstKeysAtCommit skips the lookups if the Insert is the transaction's first write. Further
	// batches belong to a load, which should fail early. It needs CallerRetries.
	FirstKeysAtCommit
	// LastKeysAtCommit is like FirstKeysAtCommit for a transaction that commits right after its next
	// Insert and cannot be retried. Commit's *DuplicateKeyError then has the position of the row.
	LastKeysAtCommit
	// AllKeysAtCommit is for a transaction that only inserts, and whose caller does not need to know
	// which row is a duplicate.
	AllKeysAtCommit
)

// leavesKeysToCommit reports whether the keys of the loaded rows need no lookup now.
func (w *table) leavesKeysToCommit(rows []uint16) bool {
	switch t := w.t; {
	case t.Early || t.Keys == KeysAtInsert:
		return false
	case t.Keys == AllKeysAtCommit:
		return true
	case t.buffered.Bytes() > 0:
		return false
	default:
		return t.Keys == FirstKeysAtCommit || w.noteUnchecked(rows)
	}
}

// noteUnchecked remembers the loaded rows, so that Commit can name the position of a duplicate. It
// returns false if Commit might name another one of several bad rows than Insert would.
func (w *table) noteUnchecked(rows []uint16) bool {
	if w.t.isolation != ReadCommitted || w.codec.RowID() || slices.ContainsFunc(w.entries.list, func(x indexkey.Index) bool { return x.Unique }) {
		return false
	}
	distinct := newKeySet()
	distinct.reserve(len(rows))
	for _, row := range rows {
		if distinct.set(w.enc.Key(int(row)), true) == keyLive {
			return false // an earlier row may collide with a stored one
		}
	}
	w.uncheckedRows = slices.Clone(rows)
	return true
}

// uncheckedRow returns the position of the row with a key that noteUnchecked has let pass.
func (w *table) uncheckedRow(key []byte) (row int, ok bool) {
	for _, row := range w.uncheckedRows {
		if bytes.Equal(w.enc.Key(int(row)), key) {
			return int(row), true
		}
	}
	return 0, false
}
