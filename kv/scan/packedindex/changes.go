package packedindex

import (
	"bytes"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/mvcc"
)

// stepsPerLookup is how many versions can be read in a row in the time of one lookup.
const stepsPerLookup = 4

// changeFilter removes the listed entries whose rows have been deleted, or have got other indexed values.
type changeFilter struct {
	*encoder
	versions *mvcc.Scanner

	// changed has the row keys of all versions in the shard knownAt. Most shards have few, and then
	// their other rows need no lookup.
	changed map[string]struct{}
	knownAt place

	locator []byte
	morsel  *mvcc.Morsel // nil until a version has to be decoded
	current batch
}

func newChangeFilter(e *encoder) (*changeFilter, error) {
	versions, err := mvcc.NewScanner(e.View, e.Codec, e.At, true)
	return &changeFilter{encoder: e, versions: versions, changed: map[string]struct{}{}}, err
}

func (f *changeFilter) close() error { return f.versions.Close() }

// apply removes the outdated entries of a shard from a batch. It returns how many of those preceded all others,
// and the last of them. hasManyChanges says that listing the shard's changes does not pay for a small batch.
func (f *changeFilter) apply(at place, b *batch, hasManyChanges bool) (leading int, last []byte, _ error) {
	if f.knownAt != at && b.len() > 0 && (!hasManyChanges || b.len() > firstBatch) {
		if err := f.listChanges(at, stepsPerLookup*(1+b.len())); err != nil {
			return 0, nil, err
		}
	}
	kept, isKnown := b.spans[:0], f.knownAt == at
	for _, s := range b.spans {
		isCurrent := true
		if _, isChanged := f.changed[string(b.rowKeyAt(s))]; isChanged || !isKnown {
			var err error
			if isCurrent, err = f.isCurrent(at, b.entryAt(s), b.rowKeyAt(s)); err != nil {
				return 0, nil, err
			}
		}
		if isCurrent {
			kept = append(kept, s)
		} else if len(kept) == 0 {
			leading, last = leading+1, b.entryAt(s)
		}
	}
	b.spans = kept
	return leading, last, nil
}

// listChanges fills f.changed, unless the shard has more than so many changed rows.
func (f *changeFilter) listChanges(at place, most int) error {
	clear(f.changed)
	f.knownAt = place{}
	for f.versions.SeekVersions(keys.ShardBounds(at.group, at.shard)); len(f.changed) <= most; {
		key, _, _, ok, err := f.versions.NextKey()
		if err != nil {
			return err
		}
		if !ok {
			f.knownAt = at
			break
		}
		f.changed[string(key[keys.RowOffset:])] = struct{}{}
	}
	return nil
}

// isCurrent reports whether a listed row still has its listed entry.
func (f *changeFilter) isCurrent(at place, entry, rowKey []byte) (bool, error) {
	f.locator = append(keys.AppendRowPrefix(f.locator[:0], at.group, at.shard), rowKey...)
	f.versions.SeekVersions(keys.Bounds(f.locator)) // no row key is a prefix of another
	_, value, _, hasVersion, err := f.versions.NextKey()
	if err != nil || !hasVersion {
		return true, err
	}
	if f.morsel == nil {
		f.morsel = new(mvcc.Morsel)
	}
	f.morsel.Reset()
	if err := f.versions.Add(f.morsel, f.locator, value); err != nil { // a tombstone or a forwarding entry adds no row
		return false, err
	}
	err = f.encodeMorsel(&f.current, f.morsel)
	return f.current.len() == 1 && bytes.Equal(f.current.entry(0), entry), err
}
