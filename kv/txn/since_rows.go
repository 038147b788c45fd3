package txn

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/txn/internal/localscan"
	"github.com/dejaq/fasti/kv/txn/internal/remotescan"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// ChangedRows returns the rows of a table that differ in some columns between a snapshot at since and
// the statement of t. It has the same two blind spots as Snapshot.ChangedSince.
//
// The changes are unknown if there are too many, if t has written the table, or if the old versions
// have been collected. The tables in Options.Tracked keep those for layout.TrackedHistory.
func (sn *Snapshot) ChangedRows(ctx context.Context, tbl *schema.Table, columns []int, since schema.Timestamp) (all read.RowChanges, err error) {
	t := sn.txn
	if err := sn.beginRead(ctx); err != nil {
		return all, err
	}
	w, unknown := t.tables[tbl.Storage()], read.RowChanges{IsUnknown: true}
	if w != nil && (len(w.times.spans) > 0 || w.times.nulls) {
		return unknown, nil
	}
	if sn.recordsReads(tbl) {
		sn.reads.AddTimes(tbl.Storage(), read.TimeRangeOf(tbl, math.MinInt64, math.MaxInt64))
	}
	q := rowQuery{t.statement().Point(tbl.Storage()), tbl, columns, min(since, sn.readTS)}
	groups, _ := sn.view.ShardGroups(tbl.Storage(), math.MinInt64, math.MaxInt64, true)
	// The groups are asked in turn, because each answer may take all the memory that is allowed.
	for _, id := range groups {
		found, err := q.ask(ctx, t, id)
		if err := cmp.Or(sn.checkTable(tbl), err); err != nil {
			return read.RowChanges{}, sn.scanError(tbl, err)
		}
		if all.Merge(found); all.IsUnknown {
			break
		}
	}
	return all, nil
}

func (db *DB) isTracked(storage schema.TableID) bool { return db.opts.Tracked()[storage] }

// rowQuery is the question that ChangedRows asks the leader of each group.
type rowQuery struct {
	point   read.Point
	table   *schema.Table
	columns []int
	since   schema.Timestamp
}

func (q *rowQuery) ask(ctx context.Context, t *Txn, id schema.GroupID) (found read.RowChanges, err error) {
	if t.db.shared() {
		err = t.db.sites.AtReplica(ctx, id, &q.point, methodChangedRows, func(g *replica.Group) (err error) {
			found, err = q.answerAtSite(ctx, t.db, g)
			return err
		}, q.write, func(r *wire.Reader) { found = read.DecodeRowChanges(r, len(q.columns)) })
		return found, err
	}
	g, err := t.db.local.Group(id)
	if err == nil {
		err = t.statement().local().Barrier(ctx, id, q.point.Storage)
	}
	if err == nil {
		found, err = q.answer(ctx, t.db, g, t.Snapshot.view)
	}
	return found, cmp.Or(err, t.Snapshot.remembered(q.point.Storage))
}

// answerAtSite answers the query at a replica of a group, in a cluster.
func (q *rowQuery) answerAtSite(ctx context.Context, db *DB, g *replica.Group) (read.RowChanges, error) {
	mark := db.opts.Data.Mark()
	view, err := db.awaitViews(ctx, q.point.Rev)
	if err == nil {
		err = remotescan.Barrier(ctx, g, &q.point)
	}
	if err != nil {
		return read.RowChanges{}, err
	}
	found, err := q.answer(ctx, db, g, view.PlacedAt(q.point.Storage, q.point.Placement))
	return found, cmp.Or(site{db}.VerifyGroup(ctx, q.point, mark, g), err)
}

// answer answers the query for a group whose read barrier the caller has passed.
func (q *rowQuery) answer(ctx context.Context, db *DB, g *replica.Group, view *cluster.View) (found read.RowChanges, err error) {
	written := slices.DeleteFunc(g.WrittenSince(q.point.Storage, q.since), func(w replica.WrittenRows) bool {
		s, ok := view.Shard(w.Shard) // as in ChangeSet.addGroup
		return !ok || !s.State.Live() || s.Group != g.ID() || s.ID.Partition != schema.NullPartition && s.ID.Index()
	})
	codec, err := db.codec(q.table)
	if len(written) == 0 || err != nil {
		return found, err
	}
	if g.Forgot(q.point.Storage) <= q.since {
		diff := localscan.Diff{Codec: codec, Columns: q.columns, Since: q.since, Until: q.point.At, Emit: found.Add}
		err = diff.Run(ctx, &db.local, g.ID(), written)
	}
	// The versions may also have been collected while they were read.
	if g.Forgot(q.point.Storage) > q.since || errors.Is(err, read.ErrTooManyChanges) {
		return read.RowChanges{IsUnknown: true}, nil
	}
	return found, err
}

const methodChangedRows = "site.changedrows"

func (db *DB) serveChangedRows(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) (err error) {
	defer db.sites.SurvivePanic(&err)
	q := readRowQuery(in)
	if err := in.Done(); err != nil {
		return err
	}
	found, err := q.answerAtSite(ctx, db, g)
	found.Write(out)
	return err
}

func (q *rowQuery) write(w *wire.Writer) {
	q.point.Write(w)
	route.WriteTable(w, q.table)
	wire.WriteList(w, q.columns, func(ordinal int) { w.Uint(uint64(ordinal)) })
	w.Uint(uint64(q.since))
}

func readRowQuery(r *wire.Reader) rowQuery {
	q := rowQuery{point: read.DecodePoint(r), table: route.ReadTable(r)}
	if r.Err() != nil {
		return q
	}
	q.columns = wire.ReadList(r, func() int {
		ordinal := r.Uint()
		if ordinal >= uint64(len(q.table.Columns)) {
			r.Fail("no such column")
		}
		return int(ordinal)
	})
	q.since = route.ReadTimestamp(r)
	return q
}
