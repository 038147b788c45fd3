package txn

import (
	"bytes"
	"context"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/vector"
)

// EntryHints name rows that a scan through an index may leave out, judging by their index entries
// alone. The scan may also return them, so the caller must apply its conditions again.
type EntryHints struct {
	// Comparisons are ordered by Key.
	Comparisons []EntryComparison
	// SkipLocked leaves out rows that other transactions hold against a lock of this Strength.
	SkipLocked bool
	Strength   replica.Strength
}

// EntryComparison is a condition on one value of an index entry.
type EntryComparison struct {
	// Key is a position among the keys of the index. The position after the last one stands for the
	// first column of the primary key, which the entries of a non-unique index end with.
	Key int
	// Value is not NULL. The flags say which entries are wanted, by how they compare with it.
	Value             vector.Datum
	Below, Same, Over bool
}

// entriesPerCheck is how many entries a filter tests between two checks for cancellation.
const entriesPerCheck = 1 << 14

// entryFilter applies EntryHints to encoded entries, without decoding them. It belongs to a Reader.
type entryFilter struct {
	scan        *Scan
	comparisons []encodedComparison
	tested      int
	locator     []byte
}

type encodedComparison struct {
	key    int
	value  []byte
	wanted [3]bool // by bytes.Compare + 1
}

// newEntryFilter returns nil if a scan wants all entries of its ranges.
func newEntryFilter(s *Scan) *entryFilter {
	hints, x := &s.spec.Hints, s.index.index
	if len(hints.Comparisons) == 0 && !hints.SkipLocked || s.spec.Order.Groups > 0 {
		return nil
	}
	f := &entryFilter{scan: s}
	for _, c := range hints.Comparisons {
		e := encodedComparison{key: c.Key, wanted: [3]bool{c.Below, c.Same, c.Over}}
		if c.Key == len(x.keys) {
			e.value = s.codec.AppendKeyPrefix(nil, []vector.Datum{c.Value})
		} else {
			k := &x.keys[c.Key]
			if e.value = keys.AppendIndexedDatum(nil, k.typ, k.order, c.Value); k.order.Desc {
				e.wanted = [3]bool{c.Over, c.Same, c.Below}
			}
		}
		f.comparisons = append(f.comparisons, e)
	}
	return f
}

// next returns the next entry of a scanner that passes the filter. A nil filter passes all.
func (f *entryFilter) next(read func() (key, value []byte, ok bool, err error)) (key, value []byte, ok bool, err error) {
	for {
		if key, value, ok, err = read(); !ok || err != nil || f == nil {
			return key, value, ok, err
		}
		if ok, err = f.passes(key, value); ok || err != nil {
			return key, value, err == nil, err
		}
	}
}

func (f *entryFilter) passes(key, value []byte) (ok bool, err error) {
	x := f.scan.index
	if f.tested++; f.tested%entriesPerCheck == 0 && x.ctx.Err() != nil {
		return false, context.Cause(x.ctx)
	}
	rest, at := key[keys.RowOffset+4:], 0 // after the index ID
	for i := range f.comparisons {
		c := &f.comparisons[i]
		for ; at < c.key; at++ {
			if rest, err = x.index.keys[at].skip(rest); err != nil {
				return false, err
			}
		}
		// No encoded value is a prefix of another, so the bytes that follow the value do not matter.
		if !c.wanted[bytes.Compare(rest[:min(len(rest), len(c.value))], c.value)+1] {
			return false, nil
		}
	}
	hints := &f.scan.spec.Hints
	if !hints.SkipLocked {
		return true, nil
	}
	if f.locator, err = appendLocator(f.locator[:0], key, value); err != nil {
		return false, err
	}
	id, shard, rowKey, err := mvcc.SplitLocator(f.locator)
	if err != nil {
		return false, err
	}
	g := f.scan.db.opts.Host.Group(id)
	return g == nil || !g.LockedByOther(x.txn, hints.Strength, shard, rowKey), nil
}

// skip returns what follows the key's value at the start of src.
func (k *indexKey) skip(src []byte) (rest []byte, err error) {
	if k.order == (keys.Order{}) {
		return keys.Skip(src, k.typ, true)
	}
	_, rest, err = keys.DecodeIndexed(src, k.typ, k.order)
	return rest, err
}
