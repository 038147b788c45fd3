package txn

import (
	"slices"

	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// Order says in which order the rows of a scan come.
type Order struct {
	By OrderBy
	// Desc turns the order around.
	Desc bool
	// NullsFirst puts the rows whose time is NULL before the others, else they come
	// last, whatever Desc says. Only SliceOrder looks at it.
	NullsFirst bool
	// Skip is how many leading keys of the index have no part in IndexOrder. All of
	// Spec.Ranges fix them.
	Skip int
	// Groups, if not 0, is how many leading keys of the index or the primary key make
	// groups, of each of which only the first row is wanted.
	Groups int
	// Wanted is a guess how many rows will be read, 0 for none; orders of keys only.
	Wanted int
}

// merges reports whether one Reader merges the shards.
func (o Order) merges() bool { return o.By == KeyOrder || o.By == IndexOrder }

// firstRows returns how many rows to read before it is known whether more are wanted.
func (o Order) firstRows() int {
	if o.Wanted > 0 {
		return min(o.Wanted, vector.MaxRows)
	}
	return mergeFirst
}

// OrderBy is what orders the rows of a scan.
type OrderBy uint8

const (
	// NoOrder leaves it to the scan.
	NoOrder OrderBy = iota
	// SliceOrder gives a sliced table in stretches of whole slices, in the order of
	// time; Morsel.Seq numbers them. Within a stretch there is no order. Of several
	// Readers each takes whole stretches, ever later ones.
	SliceOrder
	// KeyOrder gives a table without a time column in the order of its primary key:
	// one Reader merges the shards.
	KeyOrder
	// IndexOrder gives the rows of Spec.Ranges in the order of the entries of
	// Spec.Index: by its keys, and where rows agree in them, unless they are a unique
	// index's without a NULL, by the primary key. Of several Readers each takes a part,
	// ever later ones.
	IndexOrder
)

// A stretch is sorted as a whole, so it is kept to stretchSlices slices. Where slices have so few
// rows that the cost of a stretch itself would dominate, it takes about stretchRows rows instead.
const (
	stretchSlices = 16
	stretchRows   = 1024
)

// maxStretch returns how many slices a stretch of the scan may have, by the reported row count.
func (s *Scan) maxStretch() int {
	if s.singleSlices {
		return 1
	}
	rows, _, _ := s.db.opts.Cluster.View().TableRows(s.spec.Table.Storage())
	if rows == 0 {
		return stretchSlices
	}
	count := int64(s.known / s.spec.Table.Partitions)
	return int(min(max(stretchRows*count/rows, stretchSlices), stretchRows))
}

// cutSlices has the shards, which are in order, cut into stretches by their slices, as far as
// readers come: the first is one slice, since a reader may want no more than a few rows, and each is
// twice as long as the one before. cut makes the units of one.
func (s *Scan) cutSlices(shards []schema.Shard, desc, nullsFirst bool, cut func([]schema.Shard)) {
	without := func(sh schema.Shard) bool { return sh.ID.Partition == schema.NullPartition }
	var null []schema.Shard
	if i := slices.IndexFunc(shards, without); i >= 0 { // they stand together
		n := 1
		for i+n < len(shards) && without(shards[i+n]) {
			n++
		}
		null, shards = shards[i:i+n], slices.Concat(shards[:i], shards[i+n:])
	}
	want, most := 1, s.maxStretch()
	s.cutNext = func() bool {
		from, to := 0, 0 // of shards
		switch {
		case nullsFirst && len(null) > 0 || len(shards) == 0:
			if len(null) == 0 {
				return false
			}
			s.addStretch(func() { cut(null) })
			null = nil
			return true
		case desc:
			from, to = len(shards), len(shards)
			for range want {
				from = sliceFrom(shards[:from])
			}
		default:
			for range want {
				to += sliceTo(shards[to:])
			}
		}
		before := len(s.units)
		s.addStretch(func() { cut(shards[from:to]) })
		if desc {
			// A full shard usually has earlier times than the one that follows it. A reader that sees the
			// latest rows first can skip more of the others.
			slices.Reverse(s.units[before:])
		}
		if want = min(2*want, most); desc {
			shards = shards[:from]
		} else {
			shards = shards[to:]
		}
		return true
	}
}

// addStretch makes a stretch of the units that cut makes, if there are any.
func (s *Scan) addStretch(cut func()) {
	from := len(s.units)
	if cut(); len(s.units) > from {
		s.stretches = append(s.stretches, from)
	}
}

// sliceTo returns how many of the shards, which are in order, are of the first's slice.
func sliceTo(shards []schema.Shard) (n int) {
	for n < len(shards) && shards[n].ID.Start == shards[0].ID.Start {
		n++
	}
	return n
}

// sliceFrom returns where the shards of the last one's slice begin.
func sliceFrom(shards []schema.Shard) (at int) {
	for at = len(shards); at > 0 && shards[at-1].ID.Start == shards[len(shards)-1].ID.Start; {
		at--
	}
	return at
}
