package cluster

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sort"

	"github.com/dejaq/fasti/meta/schema"
)

// tableShards is the shards of one table. It never changes.
type tableShards struct {
	// sliced holds the runs of slices, those of the infinities among them, in
	// order of their ids.
	sliced []*run
	// keyed and null hold the run of that name, if there is one.
	keyed, null []*run
	merged      MergedRanges
	closed      Closures
	// live and leaving are the sums of the runs' counts.
	live, leaving int
	// ordered says that the runs of slices follow one another in time without
	// overlap, as they do unless the table's slice width has changed.
	ordered bool
	// rev is the revision of the first view that had these shards.
	rev int64
}

// tableEdit collects the changes of a table's runs, so that any number of them cost one copy of the
// table's lists.
type tableEdit struct {
	old     *tableShards
	changed map[runID]*run // nil for a run that is gone
	merged  MergedRanges
	closed  Closures
	// ownsClosed says that closed is a copy already.
	ownsClosed bool
}

// editTable begins the change of a table. old is nil if it has no shards.
func editTable(old *tableShards) *tableEdit {
	old = cmp.Or(old, &tableShards{})
	return &tableEdit{old: old, changed: map[runID]*run{}, merged: old.merged, closed: old.closed}
}

// set replaces chunk c of a run.
func (e *tableEdit) set(id runID, c storedChunk) {
	r, ok := e.changed[id]
	if !ok {
		r = e.old.get(id)
	}
	e.changed[id] = r.with(id, c)
}

// finish returns the table with the changes.
func (e *tableEdit) finish() *tableShards {
	t := &tableShards{live: e.old.live, leaving: e.old.leaving, sliced: make([]*run, 0, len(e.old.sliced)+len(e.changed))}
	rest := *e.old // the runs that have not been copied yet
	for _, id := range slices.Sorted(maps.Keys(e.changed)) {
		from, to := rest.list(id), t.list(id)
		i, found := findRun(*from, id)
		*to = append(*to, (*from)[:i]...)
		if found {
			t.live, t.leaving = t.live-(*from)[i].live, t.leaving-(*from)[i].leaving
			i++
		}
		*from = (*from)[i:]
		if r := e.changed[id]; r != nil {
			*to = append(*to, r)
			t.live, t.leaving = t.live+r.live, t.leaving+r.leaving
		}
	}
	t.sliced, t.keyed, t.null = append(t.sliced, rest.sliced...), append(t.keyed, rest.keyed...), append(t.null, rest.null...)
	t.ordered, t.merged, t.closed = isOrdered(t.sliced), e.merged, e.closed
	return t
}

func (t *tableShards) empty() bool { return len(t.sliced)+len(t.keyed)+len(t.null) == 0 }

// list returns the list in which a run is.
func (t *tableShards) list(id runID) *[]*run {
	switch id {
	case runKeyed:
		return &t.keyed
	case runNull:
		return &t.null
	}
	return &t.sliced
}

// get returns the run with the id, nil if there is none.
func (t *tableShards) get(id runID) *run {
	list := *t.list(id)
	if i, ok := findRun(list, id); ok {
		return list[i]
	}
	return nil
}

func findRun(runs []*run, id runID) (int, bool) {
	return slices.BinarySearchFunc(runs, id, func(r *run, id runID) int { return cmp.Compare(r.id, id) })
}

func isOrdered(runs []*run) bool {
	for i := 1; i < len(runs); i++ {
		if runs[i-1].end > runs[i].first || runs[i-1].last >= runs[i].first {
			return false
		}
	}
	return true
}

// holding returns the runs that may have shards of this start and partition:
// one at most, if the table is ordered.
func (t *tableShards) holding(start int64, partition uint16) []*run {
	switch {
	case len(t.keyed) > 0:
		return t.keyed
	case partition == schema.NullPartition:
		return t.null
	case !t.ordered:
		return t.sliced
	}
	// The last run that begins at or before start.
	i := sort.Search(len(t.sliced), func(i int) bool { return t.sliced[i].first > start })
	return t.sliced[max(i-1, 0):i]
}

// overlapping returns the runs of slices among which those are that intersect
// [lo, hi).
func (t *tableShards) overlapping(lo, hi int64) []*run {
	if !t.ordered {
		return t.sliced
	}
	// The run at infinity ends where it begins, so its end is no bound.
	from := sort.Search(len(t.sliced), func(i int) bool { return t.sliced[i].end > lo || t.sliced[i].id == runPlusInf })
	to := sort.Search(len(t.sliced), func(i int) bool { return t.sliced[i].first >= hi && hi != math.MaxInt64 })
	return t.sliced[min(from, to):to]
}

// appendRange appends the live shards that intersect [lo, hi), in order, if nulls
// then those of rows without a time too. See View.Shards. It leaves out the runs for which skip
// returns true; skip may be nil.
func (t *tableShards) appendRange(dst []schema.Shard, lo, hi int64, nulls bool, skip func(*run) bool) []schema.Shard {
	base := len(dst)
	for _, r := range t.keyed {
		dst = r.shards.appendLive(slices.Grow(dst, r.live))
	}
	runs := t.overlapping(lo, hi)
	if skip != nil {
		runs = slices.DeleteFunc(slices.Clone(runs), skip)
	}
	const fewShards = 8
	most := 0
	for _, r := range runs {
		if r.first >= lo && r.end <= hi {
			most += r.live
		} else { // a short range of times has few of them
			most += min(r.live, fewShards)
		}
	}
	dst = slices.Grow(dst, most)
	for _, r := range runs {
		switch {
		case r.id == runPlusInf:
			if hi == math.MaxInt64 {
				dst = r.shards.appendLive(dst)
			}
		case r.first >= lo && r.end <= hi:
			dst = r.shards.appendLive(dst)
		default:
			dst = r.shards.appendLiveIn(dst, lo, hi)
		}
	}
	var null []schema.Shard
	if nulls {
		for _, r := range t.null {
			null = r.shards.appendLive(null)
		}
	}
	if !t.ordered {
		dst = append(dst, null...)
		slices.SortFunc(dst[base:], compareShards)
		return dst
	}
	if len(null) > 0 {
		// Their partition is above all others, so they stay together.
		i, _ := slices.BinarySearchFunc(dst[base:], null[0], compareShards)
		dst = slices.Insert(dst, base+i, null...)
	}
	return dst
}

// runs yields all runs.
func (t *tableShards) runs(yield func(*run) bool) {
	for _, list := range [][]*run{t.keyed, t.null, t.sliced} {
		for _, r := range list {
			if !yield(r) {
				return
			}
		}
	}
}

func compareShards(a, b schema.Shard) int { return a.ID.Compare(b.ID) }
