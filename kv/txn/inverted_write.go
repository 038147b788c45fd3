package txn

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/indexkey"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
	"github.com/dejaq/fasti/meta/schema"
)

// termsOf returns the sorted, distinct terms of a row of a batch. It reuses the memory of buf.
func (w *table) termsOf(buf []int64, x *indexkey.Index, cols []*vector.Vector, row int) []int64 {
	terms := buf[:0]
	if !x.Holds(cols, row) {
		return terms
	}
	for i, c := range x.Sources {
		if !cols[c].IsNull(row) {
			terms = w.t.db.opts.Terms(terms, w.tbl, x.Index, i, cols[c].Bytes(row))
		}
	}
	slices.Sort(terms)
	return slices.Compact(terms)
}

// makeTermEntry sets w.entries.key and w.entries.value to the entry of a term of a row.
func (w *table) makeTermEntry(x *indexkey.Index, term int64, rowKey []byte) {
	s := &w.entries
	s.key = append(x.AppendTerm(s.key[:0], term), rowKey...)
	s.value = keys.AppendLocalValue(s.value[:0], len(rowKey))
}

// writeTerms adds or retracts the entries of a row, for those of terms that are not in except. Both
// lists are sorted.
func (w *table) writeTerms(x *indexkey.Index, at *located, kind mvcc.WriteKind, terms, except []int64) error {
	for _, term := range terms {
		if _, found := slices.BinarySearch(except, term); found {
			continue
		}
		w.makeTermEntry(x, term, at.rowKey)
		value := w.entries.value
		if kind == mvcc.Retract {
			value = nil
		}
		if err := w.putEntry(at.list, at.shard, kind, mvcc.None, w.entries.key, value); err != nil {
			return err
		}
	}
	return nil
}

// putTerms writes the entries of a loaded row that has been put into a shard.
func (w *table) putTerms(x *indexkey.Index, l *writebuf.Buffer, shard schema.ShardID, row int, ids []uint64) error {
	s, kind := &w.entries, mvcc.Replace
	if w.inserting && x.State != schema.IndexBuilding { // the entries end with the key of a new row
		kind = mvcc.Insert
	}
	s.terms, s.rowKey = w.termsOf(s.terms, x, s.loaded, row), w.appendRowKey(s.rowKey[:0], row, ids)
	return w.writeTerms(x, &located{l, shard, s.rowKey}, kind, s.terms, nil)
}

// dropTerms removes the entries of a stored row, which is a row of old.
func (w *table) dropTerms(x *indexkey.Index, at *located, old []*vector.Vector, row int) error {
	s := &w.entries
	s.oldTerms = w.termsOf(s.oldTerms, x, old, row)
	return w.writeTerms(x, at, mvcc.Retract, s.oldTerms, nil)
}

// changeTerms writes the difference between the entries of a stored row and those of the loaded row
// that replaces it in place.
func (w *table) changeTerms(x *indexkey.Index, at *located, old []*vector.Vector, row int) error {
	s := &w.entries
	complete := x.State != schema.IndexBuilding // otherwise the stored row may have no entries yet
	if complete && x.SameSources(old, s.loaded, row) {
		return nil
	}
	s.oldTerms, s.terms = w.termsOf(s.oldTerms, x, old, row), w.termsOf(s.terms, x, s.loaded, row)
	if err := w.writeTerms(x, at, mvcc.Retract, s.oldTerms, s.terms); err != nil {
		return err
	}
	if complete {
		return w.writeTerms(x, at, mvcc.Replace, s.terms, s.oldTerms)
	}
	return w.writeTerms(x, at, mvcc.Replace, s.terms, nil)
}

// eachStoredEntry calls f for each entry that loaded row r should have in index i. During the call,
// *key is the entry's key in the store, without a version, and w.entries.value is its value.
func (w *table) eachStoredEntry(key *[]byte, i int, r uint16, at *located, ids []uint64, f func() error) error {
	s := &w.entries
	x := &s.list[i]
	if !x.Inverted {
		*key = w.appendStoredEntry((*key)[:0], i, r, at, ids)
		return f()
	}
	s.terms = w.termsOf(s.terms, x, s.loaded, int(r))
	for _, term := range s.terms {
		w.makeTermEntry(x, term, at.rowKey)
		*key = append(keys.AppendIndexPrefix((*key)[:0], at.list.Group.ID(), at.shard), s.key...)
		if err := f(); err != nil {
			return err
		}
	}
	return nil
}
