package partition

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// maxCombinations bounds the combinations of the values of several keys that Prune looks up.
const maxCombinations = 10_000

// Restriction is what the conditions of a query say about one key. The zero value says nothing.
type Restriction struct {
	// IsFixed says that the key is one of Values, among which NULL stands for IS NULL.
	IsFixed bool
	Values  []vector.Datum
	// Otherwise the key is above all of Lower and below all of Upper.
	Lower, Upper []Limit
}

// Limit is one end of a range.
type Limit struct {
	Value       vector.Datum
	IsExclusive bool
}

// Prune calls keep with the position of every partition that may have rows within the restrictions,
// of which each key has one. It may repeat a position.
func (b *Bounds) Prune(restrictions []Restriction, keep func(position int)) {
	prefixes, fixed := [][]vector.Datum{nil}, 0
	for _, r := range restrictions {
		if !r.IsFixed || len(prefixes)*len(r.Values) > maxCombinations {
			break
		}
		var longer [][]vector.Datum
		for _, prefix := range prefixes {
			for _, v := range r.Values {
				longer = append(longer, append(slices.Clip(prefix), v))
			}
		}
		prefixes, fixed = longer, fixed+1
	}
	for _, prefix := range prefixes {
		switch {
		case fixed == len(restrictions):
			if position := b.Find(prefix); position != None {
				keep(position)
			}
		case b.Strategy == schema.ByHash:
			for _, e := range b.Entries {
				keep(e.Child)
			}
			return
		default:
			b.keepRange(prefix, restrictions[fixed], keep)
		}
	}
}

// keepRange keeps the partitions for the keys that begin with prefix and continue within r.
func (b *Bounds) keepRange(prefix []vector.Datum, r Restriction, keep func(int)) {
	start := b.encode(prefix)
	// position is just before the keys that continue with a value, or just after them.
	position := func(d vector.Datum, isAfter bool) string {
		key := string(keys.AppendNullable([]byte(start), b.Types[len(prefix)], d))
		if isAfter {
			return key + afterAll
		}
		return key
	}
	low, high, excludesNull := start+firstValue, start+maxMark, len(r.Lower)+len(r.Upper) > 0
	if excludesNull {
		high = start + afterValues
	}
	for _, l := range r.Lower {
		low = max(low, position(l.Value, l.IsExclusive))
	}
	for _, l := range r.Upper {
		high = min(high, position(l.Value, !l.IsExclusive))
	}
	if low >= high {
		return
	}
	// The default partition has the keys in the gaps, and those of which any value is NULL.
	needsDefault := !excludesNull || len(b.Types) > 1
	for _, e := range b.Entries[b.firstEndingAfter(low):] {
		if e.Low >= high {
			break
		}
		keep(e.Child)
		needsDefault, low = needsDefault || e.Low > low, e.High
	}
	if b.Default != None && (needsDefault || low < high) {
		keep(b.Default)
	}
}
