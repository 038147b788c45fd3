package txn

import (
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// router finds the target of each row of a batch.
type router struct {
	layout.Layout
	t       *Txn
	targets map[layout.Place]*target
	spare   []*target // unused, and zero
	// any is the partition of rows that no column spreads.
	any uint16
	// merged has the table's merged ranges, which the writer's table lock keeps from changing. newSlices has
	// the slices in them that rows were routed to, and that the metadata does not list yet.
	merged    cluster.MergedRanges
	newSlices map[schema.ShardID]struct{}
	// closed has the table's closed shards. The lock keeps others from closing.
	closed cluster.Closures

	// These fields are for the current batch. They have its rows, ordered by target, and the runs of
	// those rows.
	order []uint16
	runs  []run
	buf   []byte
}

// run is the rows of a batch that belong to one target.
type run struct {
	to   *target
	rows []uint16
}

// target is where rows of one place are inserted.
type target struct {
	layout.Place
	// shard is the place's shard with the highest overflow number, and list is the buffer of its group.
	// resolved says that both are known.
	shard    schema.Shard
	list     *writebuf.Buffer
	home     *writebuf.Buffer // of sequence 0, which has the entries of unique indexes
	resolved bool
	// keyShard checks the primary keys of the place, and keyList is the buffer of its group.
	keyShard schema.ShardID
	keyList  *writebuf.Buffer
	// granted is how many more rows the group has reserved. It is unused if the table has no row limit.
	granted int64
	// overflowed is set once the transaction has found a shard of the place full.
	overflowed bool
	// runs and rows are of the batch being routed.
	runs, rows int
}

func (r *router) init(t *Txn, tbl *schema.Table) {
	r.Layout, r.t = layout.Of(tbl), t
	// Slices may have been dropped until the writer got its lock. A reader without a lock, such as Check,
	// must not follow a later merge.
	view := t.db.opts.Cluster.View()
	if t.Snapshot.view != nil && view.PlacementRev() != t.Snapshot.view.PlacementRev() {
		view = t.Snapshot.view
	}
	r.merged, r.closed, r.newSlices = view.Merged(tbl.Storage()), view.Closed(tbl.Storage()), nil
	if tbl.Partitions > 1 {
		r.any = uint16(xxhash.Sum64(t.id[:]) % uint64(tbl.Partitions))
	}
}

// keyShard returns the first open shard of a place, which checks its primary keys.
func (r *router) keyShard(p layout.Place) schema.ShardID {
	id := p.FirstShard(r.Table.Storage())
	id.Sequence = uint16(len(r.closed.Beside(id)))
	return id
}

// target returns the target of a place.
func (r *router) target(p layout.Place) *target {
	tg := r.targets[p]
	if tg == nil {
		if n := len(r.spare); n > 0 {
			tg, r.spare = r.spare[n-1], r.spare[:n-1]
		} else {
			tg = new(target)
		}
		tg.Place, r.targets[p] = p, tg
	}
	return tg
}

// route sorts rows into runs. cols are the table's columns, flat. The runs are valid
// until the next call.
func (r *router) route(cols []*vector.Vector, rows []uint16) []run {
	for _, u := range r.runs {
		u.to.runs, u.to.rows = 0, 0
	}
	r.runs = r.runs[:0]
	if len(r.Hashed) > 0 { // nearly every row begins a run
		r.runs = slices.Grow(r.runs, len(rows))
	}
	var tg *target
	from := 0
	at, end := layout.Place{}, int64(math.MinInt64) // rows in [at.start, end) are of tg's slice
	var times []int64                               // where they alone decide, and are µs
	if t := r.Table; t.Sliced() && len(r.Hashed) == 0 && cols[t.Time].Nulls == nil {
		if id := t.Columns[t.Time].Type.ID; id == types.Timestamp || id == types.Timestamptz {
			times = cols[t.Time].I64
		}
	}
	for i, row := range rows {
		// Most rows are in the same slice as the one before them.
		if times != nil && times[row] >= at.Start && times[row] < end {
			continue
		}
		p := r.placeOf(cols, int(row), at, end)
		if tg != nil && p == at {
			continue
		}
		if tg != nil {
			r.add(tg, rows[from:i])
			from = i
		}
		at, tg = p, r.target(p)
		end = math.MinInt64
		// The shortcut above holds only for the shard of a single slice.
		if r.Table.Sliced() && p.Partition != schema.NullPartition && p.Tier == 0 {
			end = r.Table.SliceEnd(p.Start)
		}
	}
	if tg != nil {
		r.add(tg, rows[from:])
	}
	return r.gather(len(rows))
}

// placeOf returns the place of a row; rows in [at.start, end) are of at's slice.
func (r *router) placeOf(cols []*vector.Vector, row int, at layout.Place, end int64) (p layout.Place) {
	if r.Table.Sliced() {
		us, ok := r.RowTime(cols[r.Table.Time], row)
		switch {
		case !ok:
			return layout.Place{Start: 0, Partition: schema.NullPartition}
		case us >= at.Start && us < end:
			p.Start = at.Start
		default:
			p = r.rangeOf(us)
		}
	}
	if r.Table.Partitions > 1 {
		p.Partition = r.any
		if len(r.Hashed) > 0 {
			r.buf = r.buf[:0]
			for _, o := range r.Hashed {
				r.buf = keys.AppendRow(r.buf, r.Table.Columns[o].Type, true, cols[o], row)
			}
			p.Partition = r.PartitionOf(r.buf)
		}
	}
	return p
}

// rangeOf returns the slice or the merged range of an instant.
func (r *router) rangeOf(us int64) layout.Place {
	merged := r.merged.At(us)
	if merged == nil {
		return layout.Place{Start: r.Table.SliceStart(us)}
	}
	if !merged.HasSlice(us) || merged.IsExpired(us) {
		if r.newSlices == nil {
			r.newSlices = map[schema.ShardID]struct{}{}
		}
		r.newSlices[schema.ShardID{Table: r.Table.Storage(), Start: r.Table.SliceStart(us)}] = struct{}{}
	}
	return layout.Place{Start: merged.Start, Tier: merged.Tier}
}

func (r *router) add(tg *target, rows []uint16) {
	tg.runs++
	tg.rows += len(rows)
	r.runs = append(r.runs, run{tg, rows})
}

// gather makes one run of all runs of a target, keeping the order of rows, and of
// targets by their first rows.
func (r *router) gather(n int) []run {
	if !slices.ContainsFunc(r.runs, func(u run) bool { return u.to.runs > 1 }) {
		return r.runs
	}
	if cap(r.order) < n {
		r.order = make([]uint16, n)
	}
	free := r.order[:n]
	merged := make([]run, 0, len(r.targets))
	for _, u := range r.runs {
		if u.to.runs > 0 {
			u.to.runs = -len(merged) - 1
			merged = append(merged, run{u.to, free[:0:u.to.rows]})
			free = free[u.to.rows:]
		}
		m := &merged[-u.to.runs-1]
		m.rows = append(m.rows, u.rows...)
	}
	r.runs = append(r.runs[:0], merged...) // keeps the larger buffer
	return r.runs
}
