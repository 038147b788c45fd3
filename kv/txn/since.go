package txn

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn/internal/remotescan"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// Uncommitted stands for the commit timestamp of a transaction's own writes.
const Uncommitted schema.Timestamp = math.MaxUint64

// ChangedRange is a range of times, as in TimeRange, whose rows may have changed. No commit above
// Newest has changed them.
type ChangedRange struct {
	Lo, Hi int64
	Newest schema.Timestamp
}

// ChangeSet says where the rows of a table may have changed.
type ChangeSet struct {
	// Ranges are sorted and do not overlap.
	Ranges []ChangedRange
	// Nulls is the newest change of the rows whose time is NULL, or 0 if they have not changed.
	Nulls schema.Timestamp
}

// Newest returns the timestamp of the newest change, or 0 if nothing has changed.
func (c ChangeSet) Newest() schema.Timestamp {
	newest := c.Nulls
	for _, r := range c.Ranges {
		newest = max(newest, r.Newest)
	}
	return newest
}

// ChangedSince returns the times in [lo, hi) at which the statement's view of a table may differ
// from a snapshot at since. The result also serves any later snapshot up to ReadTS: that snapshot
// may differ only in the ranges whose Newest is above its timestamp. For a regular table, lo and hi
// are ignored, and the result is one range of all times or none.
//
// The result may include unchanged times and commits that the statement does not see. It leaves out
// two kinds of change, which the caller must detect by other means:
//
//   - TRUNCATE and rewrites give the table a new storage ID. Only DB.Shards.Truncate, which serves
//     temporary tables, keeps the ID.
//   - Expire and DropSlices remove whole slices; see StoredRanges. If a later write creates such a
//     slice again, that write is reported like any other.
func (sn *Snapshot) ChangedSince(ctx context.Context, tbl *schema.Table, lo, hi int64, since schema.Timestamp) (ChangeSet, error) {
	if err := sn.beginRead(ctx); err != nil {
		return ChangeSet{}, err
	}
	q := changeQuery{sn.txn.statement().Point(tbl.Storage()), read.TimeRangeOf(tbl, lo, hi), min(since, sn.readTS)}
	if sn.recordsReads(tbl) {
		sn.reads.AddTimes(tbl.Storage(), q.bounds)
	}
	set, err := sn.committedChanges(ctx, &q)
	if err := cmp.Or(sn.checkTable(tbl), err); err != nil {
		return ChangeSet{}, sn.scanError(tbl, err)
	}
	if w := sn.txn.tables[tbl.Storage()]; w != nil {
		for _, own := range w.times.spans {
			set.add(q.bounds, own.times, Uncommitted)
		}
		if w.times.nulls {
			set.Nulls = Uncommitted
		}
	}
	set.Ranges = flatten(set.Ranges)
	return set, nil
}

// ShardsRev returns a number that differs between two statements if a table has gained or lost a shard.
func (sn *Snapshot) ShardsRev(tbl *schema.Table) int64 { return sn.view.TableShardsRev(tbl.Storage()) }

// StoredRanges returns the sorted, disjoint ranges in [lo, hi) in which a table has slices. The
// statement finds no rows at other times.
func (sn *Snapshot) StoredRanges(ctx context.Context, tbl *schema.Table, lo, hi int64) (ranges []read.TimeRange, err error) {
	if err := sn.beginRead(ctx); err != nil {
		return nil, err
	}
	if err := sn.checkTable(tbl); err != nil {
		return nil, sn.scanError(tbl, err)
	}
	bounds := read.TimeRangeOf(tbl, lo, hi)
	if sn.recordsReads(tbl) {
		sn.reads.AddTimes(tbl.Storage(), bounds)
	}
	add := func(times mvcc.TimeSpan) {
		r, last := bounds.Clip(times), len(ranges)-1
		switch {
		case r.Lo >= r.Hi:
		case last >= 0 && r.Lo <= ranges[last].Hi:
			ranges[last].Hi = max(ranges[last].Hi, r.Hi)
		default:
			ranges = append(ranges, r)
		}
	}
	var listed *cluster.MergedRange
	for _, s := range sn.view.Shards(tbl.Storage(), bounds.Lo, bounds.Hi, !tbl.Sliced()) {
		if merged := sn.view.Merged(tbl.Storage()).At(s.ID.Start); merged == nil {
			add(read.SliceTimes(&s))
		} else if merged != listed {
			for start := range merged.Slices(merged.Start, merged.End) {
				add(mvcc.TimeSpan{First: start, Last: tbl.SliceEnd(start) - 1})
			}
			listed = merged
		}
	}
	return ranges, nil
}

// add adds a change as far as it is within bounds. The ranges need flatten afterwards.
func (c *ChangeSet) add(bounds read.TimeRange, times mvcc.TimeSpan, newest schema.Timestamp) {
	if r := bounds.Clip(times); r.Lo < r.Hi {
		c.Ranges = append(c.Ranges, ChangedRange{r.Lo, r.Hi, newest})
	}
}

// flatten turns ranges that may overlap into sorted, disjoint ones. Each time gets the greatest
// Newest of the ranges that contain it.
func flatten(ranges []ChangedRange) (flat []ChangedRange) {
	if len(ranges) < 2 {
		return ranges
	}
	slices.SortFunc(ranges, func(a, b ChangedRange) int { return cmp.Compare(a.Lo, b.Lo) })
	var open []ChangedRange // the ranges that contain at
	for at := int64(0); len(ranges)+len(open) > 0; {
		if len(open) == 0 {
			at = ranges[0].Lo
		}
		for ; len(ranges) > 0 && ranges[0].Lo == at; ranges = ranges[1:] {
			open = append(open, ranges[0])
		}
		// The newest range decides until it ends or another range begins.
		top := slices.MaxFunc(open, func(a, b ChangedRange) int { return cmp.Compare(a.Newest, b.Newest) })
		end := top.Hi
		if len(ranges) > 0 {
			end = min(end, ranges[0].Lo)
		}
		if last := len(flat) - 1; last >= 0 && flat[last].Hi == at && flat[last].Newest == top.Newest {
			flat[last].Hi = end
		} else {
			flat = append(flat, ChangedRange{at, end, top.Newest})
		}
		at = end
		// A range is of no more use once it has ended, or once a newer one covers the rest of it.
		open = slices.DeleteFunc(open, func(r ChangedRange) bool { return r.Hi <= top.Hi && r.Newest < top.Newest || r.Hi <= at })
	}
	return flat
}

// changeQuery is the question that ChangedSince asks the leader of each group.
type changeQuery struct {
	point  read.Point
	bounds read.TimeRange
	since  schema.Timestamp
}

// committedChanges collects the changes of all groups that have shards within the query's bounds.
func (sn *Snapshot) committedChanges(ctx context.Context, q *changeQuery) (set ChangeSet, err error) {
	t := sn.txn
	groups, _ := sn.view.ShardGroups(q.point.Storage, q.bounds.Lo, q.bounds.Hi, true)
	if !t.db.shared() {
		for _, id := range groups {
			g, err := t.db.local.Group(id)
			if err == nil {
				err = t.statement().local().Barrier(ctx, id, q.point.Storage)
			}
			if err != nil {
				return set, err
			}
			set.addGroup(g, sn.view, q)
		}
		return set, sn.remembered(q.point.Storage)
	}
	sets := make([]ChangeSet, len(groups))
	err = route.ForEach(ctx, t.db.router.Groups(groups), func(ctx context.Context, i int) error {
		return t.db.sites.AtReplica(ctx, groups[i], &q.point, methodChanges, func(g *replica.Group) (err error) {
			sets[i], err = t.db.changesHere(ctx, g, q)
			return err
		}, q.write, func(r *wire.Reader) { sets[i] = readChangeSet(r) })
	})
	for _, s := range sets {
		set.Ranges, set.Nulls = append(set.Ranges, s.Ranges...), max(set.Nulls, s.Nulls)
	}
	return set, err
}

// addGroup adds the changes of a group whose read barrier the caller has passed.
func (c *ChangeSet) addGroup(g *replica.Group, view *cluster.View, q *changeQuery) {
	for _, change := range g.Changes(nil, q.point.Storage, q.since) {
		// The view has every shard with commits that the statement sees (X1).
		switch s, ok := view.Shard(change.Shard); {
		case !ok || !s.State.Live() || s.Group != g.ID(): // the copy that a move has left may be of a dropped shard
		case s.ID.Partition == schema.NullPartition:
			c.Nulls = max(c.Nulls, change.Newest)
		case !s.ID.Index():
			c.add(q.bounds.Clip(read.SliceTimes(&s)), change.Times, change.Newest)
		}
	}
}

// changesHere answers a query at a replica of a group, in a cluster.
func (db *DB) changesHere(ctx context.Context, g *replica.Group, q *changeQuery) (set ChangeSet, err error) {
	mark := db.opts.Data.Mark()
	view, err := db.awaitViews(ctx, q.point.Rev)
	if err == nil {
		err = remotescan.Barrier(ctx, g, &q.point)
	}
	if err != nil {
		return set, err
	}
	set.addGroup(g, view.PlacedAt(q.point.Storage, q.point.Placement), q)
	set.Ranges = flatten(set.Ranges)
	return set, site{db}.VerifyGroup(ctx, q.point, mark, g)
}

const methodChanges = "site.changes"

func (db *DB) serveChanges(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) (err error) {
	defer db.sites.SurvivePanic(&err)
	q := readChangeQuery(in)
	if err := in.Done(); err != nil {
		return err
	}
	set, err := db.changesHere(ctx, g, &q)
	set.write(out)
	return err
}

func (q *changeQuery) write(w *wire.Writer) {
	q.point.Write(w)
	w.Int(q.bounds.Lo)
	w.Int(q.bounds.Hi)
	w.Uint(uint64(q.since))
}

func readChangeQuery(r *wire.Reader) changeQuery {
	return changeQuery{read.DecodePoint(r), read.TimeRange{Lo: r.Int(), Hi: r.Int()}, route.ReadTimestamp(r)}
}

func (c *ChangeSet) write(w *wire.Writer) {
	wire.WriteList(w, c.Ranges, func(r ChangedRange) {
		w.Int(r.Lo)
		w.Int(r.Hi)
		w.Uint(uint64(r.Newest))
	})
	w.Uint(uint64(c.Nulls))
}

func readChangeSet(r *wire.Reader) ChangeSet {
	ranges := wire.ReadList(r, func() ChangedRange {
		c := ChangedRange{r.Int(), r.Int(), route.ReadTimestamp(r)}
		if c.Lo >= c.Hi {
			r.Fail("empty range")
		}
		return c
	})
	return ChangeSet{ranges, route.ReadTimestamp(r)}
}
