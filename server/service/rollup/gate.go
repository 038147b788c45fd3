package rollup

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/policy"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// This file refuses the writes to a source that would lose data unnoticed: a new or changed row that a frozen bucket
// would not count, and a TRUNCATE that would erase buckets which TimescaleDB keeps. purge.go deals with DELETE.

// gate is the txn.Gate of a table that has continuous aggregates.
type gate struct {
	service *Service
	source  *schema.Table
	rollups []schema.ObjectID
	// read has the columns of source that they read.
	read  []schema.ColumnID
	known atomic.Pointer[limits]
	// isPrivate says that the gate belongs to a transaction which has locked the source, so that known cannot change.
	isPrivate bool
}

// limits is what a gate has read about its continuous aggregates.
type limits struct {
	// shardsRev is the cluster's revision from before the read. A bucket freezes only together with a change
	// of shards or of a descriptor, and a row for a dropped slice needs a new shard, so the limits hold as long as both.
	shardsRev int64
	list      []limit
}

// limit has the times of one continuous aggregate, in the µs by which slices count.
type limit struct {
	view   *schema.Object
	frozen spans
	// hasPurged says that a purge has frozen some of those times.
	hasPurged bool
	// retainedFrom is where the continuous aggregate's own retention begins. It wants no earlier rows.
	retainedFrom int64
	// startOffset is that of its refresh policy in µs, or 0.
	startOffset int64
}

// gates has the gates of all tables in one state of the catalog.
type gates struct {
	stamp catalog.Stamp
	of    map[schema.TableID]*gate
}

func (s *Service) gateOf(id schema.TableID) *gate {
	view, all := s.Catalog.View(), s.gates.Load()
	if stamp := view.Stamp().OfDescriptors(); all == nil || all.stamp != stamp {
		all = &gates{stamp, map[schema.TableID]*gate{}}
		for _, o := range view.Rollups() {
			source := view.RollupSource(o)
			if all.of[source.ID] == nil {
				all.of[source.ID] = &gate{service: s, source: source}
			}
			g := all.of[source.ID]
			g.rollups = append(g.rollups, o.ID)
			for _, d := range o.Depends {
				if d.ID == schema.ObjectID(source.ID) && d.Column != 0 && !slices.Contains(g.read, d.Column) {
					g.read = append(g.read, d.Column)
				}
			}
		}
		s.gates.Store(all)
	}
	return all.of[id]
}

// IsSource reports whether a continuous aggregate divides a table into buckets.
func (s *Service) IsSource(id schema.TableID) bool { return s.gateOf(id) != nil }

// Gate is for txn.DB.SetGates.
func (s *Service) Gate(ctx context.Context, t *schema.Table) (txn.Gate, error) {
	g := s.gateOf(t.ID)
	if g == nil {
		return nil, nil
	}
	if known := g.known.Load(); known == nil || known.shardsRev != s.Cluster.View().ShardsRev() {
		if err := g.load(ctx); err != nil {
			return nil, err
		}
	}
	return g, nil
}

func (g *gate) load(ctx context.Context) error {
	if g.isPrivate {
		return nil
	}
	s := g.service
	known := &limits{shardsRev: s.Cluster.View().ShardsRev()}
	return s.atPresent(ctx, func(present *txn.Txn) error {
		for _, id := range g.rollups {
			r, err := lookUp(s.Catalog.View(), id, s.Values.Zones)
			if errors.Is(err, errDropped) {
				continue
			} else if err != nil {
				return err
			}
			frozen, err := s.frozenAt(ctx, present, r)
			if err != nil {
				return err
			}
			l := limit{view: r.view, frozen: instantsOf(g.source, frozen), retainedFrom: s.retainedFrom(r.rows), startOffset: policy.StartOffset(r.rows)}
			if len(frozen) > 0 {
				purged, err := r.readPurged(ctx, present)
				if l.hasPurged = len(purged) > 0; err != nil {
					return err
				}
			}
			known.list = append(known.list, l)
		}
		g.known.Store(known)
		return nil
	})
}

// instantsOf converts values of the time column of t to the µs by which slices count.
func instantsOf(t *schema.Table, times spans) spans {
	places := layout.Of(t)
	return times.aligned(func(x span) span { return span{places.Micros(x.from), places.Micros(x.to)} })
}

// retainedFrom returns where the retention of a table begins, in the µs by which slices count.
func (s *Service) retainedFrom(t *schema.Table) int64 {
	if t.Retention == 0 || t.RetentionSuspended() {
		return math.MinInt64
	}
	return instantOf(t, t.RetainedFrom(s.Clock()))
}

// ignoring returns a continuous aggregate that would not count a new row, or nil.
func (g *gate) ignoring(us int64) *schema.Object {
	list := g.known.Load().list
	for i := range list {
		if l := &list[i]; l.frozen.contains(us) && us >= l.retainedFrom {
			return l.view
		}
	}
	return nil
}

// ignoringNow is ignoring, but reads the state again before it names a continuous aggregate, because thawing changes no shard.
func (g *gate) ignoringNow(ctx context.Context, us int64) (*schema.Object, error) {
	if g.ignoring(us) == nil {
		return nil, nil
	}
	if err := g.load(ctx); err != nil {
		return nil, err
	}
	return g.ignoring(us), nil
}

// CheckInsert implements txn.Gate.
func (g *gate) CheckInsert(ctx context.Context, us int64) error {
	o, err := g.ignoringNow(ctx, us)
	if o != nil {
		return errLateRow(g.source.Name, o)
	}
	return err
}

// Watched implements txn.Gate.
func (g *gate) Watched(from, to int64) ([]schema.ColumnID, bool) {
	return g.read, slices.ContainsFunc(g.known.Load().list, func(l limit) bool { return l.frozen.overlaps(span{from, to - 1}) })
}

// CheckUpdate implements txn.Gate.
func (g *gate) CheckUpdate(ctx context.Context, us int64) error {
	o, err := g.ignoringNow(ctx, us)
	if o == nil {
		return err
	}
	return sqlerr.New(sqlerr.CheckViolation, "changed row of relation \"%s\" lies in a frozen bucket of continuous aggregate \"%s\"", g.source.Name, o.Name).
		WithDetail("Other rows of that bucket have been dropped, so it could not follow the change.").
		WithHint("To change only the row, run SET fasti.late_rows = 'discard'. UPDATE of the continuous aggregate changes the bucket.")
}

func errLateRow(source string, o *schema.Object) error {
	return sqlerr.New(sqlerr.CheckViolation, "new row for relation \"%s\" lies in a frozen bucket of continuous aggregate \"%s\"", source, o.Name).
		WithDetail("The other rows of that bucket have been dropped, so it could not count this one.").
		WithHint("To replace buckets, call refresh_continuous_aggregate for them with thaw => true, and load all their rows again. " +
			"To load the remaining rows, run SET fasti.late_rows = 'discard'.")
}

// LateRows returns the check of CheckInsert as of now, for a caller that sorts out many rows in advance. It
// returns nil if no continuous aggregate reads t.
func (s *Service) LateRows(ctx context.Context, t *schema.Table) (check func(us int64) error, _ error) {
	g := s.gateOf(t.ID)
	if _, err := s.Gate(ctx, t); g == nil || err != nil {
		return nil, err
	}
	// The first late row reads the state again. If that fails, the state of a moment ago serves.
	reload, refusals := sync.OnceFunc(func() { _ = g.load(ctx) }), map[*schema.Object]error{}
	return func(us int64) error {
		if g.ignoring(us) == nil {
			return nil
		}
		reload()
		o := g.ignoring(us)
		if o != nil && refusals[o] == nil {
			refusals[o] = errLateRow(t.Name, o)
		}
		return refusals[o]
	}, nil
}

// settledUntil returns the time before which the buckets of l no longer follow deletions, because its refresh
// policy has left them behind.
func (l *limit) settledUntil(now int64) int64 {
	if l.startOffset <= 0 {
		return math.MinInt64
	}
	return addSaturating(now, -l.startOffset)
}

func errErasesHistory(source *schema.Table, o *schema.Object, detail string) error {
	const restrictViolation = "23001"
	return sqlerr.New(restrictViolation, "deleting old rows of \"%s\" would erase history in continuous aggregate \"%s\"", source.Name, o.Name).
		WithDetail("%s", detail).
		WithHint("drop_chunks and retention remove rows and keep their buckets. To remove the rows from the buckets too, run SET fasti.erase_history = on.")
}

// CheckTruncate fails if t has a committed row before the start_offset of a refresh policy.
func (s *Service) CheckTruncate(ctx context.Context, t *schema.Table) error {
	g := s.gateOf(t.ID)
	if _, err := s.Gate(ctx, t); g == nil || err != nil {
		return err
	}
	t = g.source
	for _, l := range g.known.Load().list {
		until := l.settledUntil(s.present(t))
		if until <= l.retainedFrom {
			continue
		}
		protected := spans{{l.retainedFrom, until - 1}}.minus(l.frozen).aligned(func(x span) span { return timesOf(t, x.from, x.to+1) })
		for _, times := range protected {
			if oldest, err := s.committed(ctx, t, "min("+timeColumn(t)+")", times); err != nil {
				return err
			} else if !oldest.Null {
				return errErasesHistory(t, l.view, "The rows are older than the start_offset of its refresh policy.")
			}
		}
	}
	return nil
}
