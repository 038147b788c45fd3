package txn

import (
	"bytes"
	"slices"

	"github.com/dejaq/fasti/kv/internal/indexkey"
)

// ExpectOnlyInsert says that the transaction will commit right after its next Insert. If that is its
// first write, only Commit checks the primary keys, and its *DuplicateKeyError has the row's position.
func (t *Txn) ExpectOnlyInsert() { t.onlyInsert = true }

// leaveKeysToCommit reports whether the keys of the loaded rows need no lookup now, because of
// ExpectOnlyInsert. That must not change which of several bad rows is reported.
func (w *table) leaveKeysToCommit(rows []uint16) bool {
	t := w.t
	if !t.onlyInsert || t.Early || t.buffered.Bytes() > 0 || t.isolation != ReadCommitted || w.codec.RowID() ||
		slices.ContainsFunc(w.entries.list, func(x indexkey.Index) bool { return x.Unique }) {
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

// uncheckedRow returns the position of the row with a key that leaveKeysToCommit has let pass.
func (w *table) uncheckedRow(key []byte) (row int, ok bool) {
	for _, row := range w.uncheckedRows {
		if bytes.Equal(w.enc.Key(int(row)), key) {
			return int(row), true
		}
	}
	return 0, false
}
