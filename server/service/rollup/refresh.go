package rollup

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// One transaction of a refresh reads about pieceRows rows of the source, but at least one slice and
// one bucket. It reads at most maxPieceShards shards, or defaultPieceShards if their size is unknown.
// A large result makes it read less (width.go).
const (
	pieceRows          = 2 << 20
	maxPieceShards     = 1024
	defaultPieceShards = 96
)

const (
	// quietTime is how long a bucket must be unchanged before the background job stores it.
	// Refreshing a bucket that is being written would be wasted work.
	quietTime = 3 * time.Second
	// One run of the background job begins no new transaction after runLength, so that the other
	// continuous aggregates get their turn.
	runLength = 4 * time.Second
	// dropPatience is how long the job waits for a drop of the source's slices.
	dropPatience = 100 * time.Millisecond
)

// Window is the times that a refresh covers, as values of the bucket's type. A nil end is open.
type Window struct {
	// Start is included and End is not.
	Start, End *int64
}

// Outcome says what a refresh has done. It also holds for a refresh that has failed halfway.
type Outcome struct {
	// Refreshed says that there were stale buckets.
	Refreshed bool
	// KeptFrozen says that a forced refresh has left frozen buckets of its window alone.
	KeptFrozen bool
}

// Mode says which buckets a refresh computes.
type Mode uint8

// Each mode includes the buckets of those before it.
const (
	// Stale is the buckets that have changed.
	Stale Mode = iota
	// Force is all that are not frozen.
	Force
	// Thaw is the frozen ones too. They lose what the source no longer has.
	Thaw
)

// Refresh stores buckets that lie wholly in the window.
func (s *Service) Refresh(ctx context.Context, id schema.ObjectID, w Window, mode Mode) (done Outcome, err error) {
	times := span{math.MinInt64, math.MaxInt64}
	if w.Start != nil && w.End != nil && *w.Start >= *w.End {
		return done, sqlerr.New(sqlerr.InvalidParameterValue, "invalid refresh window").WithHint("The start of the window must be before the end.")
	}
	if w.Start != nil {
		times.from = *w.Start
	}
	err = s.update(ctx, id, s.Workers, func(c *change) (err error) {
		if w.End != nil && *w.End < c.buckets.all.to {
			times.to = addSaturating(*w.End, -1)
		}
		whole := c.buckets.inside(times)
		if whole.empty() {
			return sqlerr.New(sqlerr.InvalidParameterValue, "refresh window too small").
				WithDetail("The refresh window must cover at least one bucket of data.").
				WithHint("Align the refresh window with the bucket time zone or use at least two buckets.")
		}
		// A refresh that lacks privileges must fail before it thaws anything.
		if _, err := planner.PlanRollupRefresh(c.view, nil, c.planOptions()); err != nil {
			return err
		}
		switch times = whole; mode {
		case Stale:
			return nil
		case Force:
			done.KeptFrozen = len(c.now.frozen.intersect(spans{whole})) > 0
		case Thaw:
			c.now.frozen = c.now.frozen.minus(spans{whole})
			if err := c.changePurged(ctx, nil, spans{whole}); err != nil {
				return err
			}
		}
		return c.invalidate(ctx, whole)
	})
	if err != nil {
		return Outcome{}, err
	}
	done.Refreshed, err = s.refreshAll(ctx, id, times, nil)
	return done, err
}

// invalidate stores a span of whole buckets as stale, also in the continuous aggregates above.
func (c *change) invalidate(ctx context.Context, times span) error {
	c.now.markStale(spans{times})
	if err := c.save(ctx, nil); err != nil {
		return err
	}
	return c.restampDependents(ctx, c.rollup, times)
}

// refreshAll stores the stale buckets in a span of whole buckets. It passes over the span once, so
// it ends even while the source keeps changing. A caller that passes dropping is dropping slices of
// that table, and so may hold the lock of the source.
func (s *Service) refreshAll(ctx context.Context, id schema.ObjectID, times span, dropping *schema.Table) (refreshed bool, err error) {
	for isFirst := true; !times.empty() && err == nil; isFirst = false {
		var rest span
		err = s.update(ctx, id, s.Workers, func(c *change) error {
			var piece spans
			if piece, rest = c.nextPiece(times, nil); len(piece) == 0 && !c.isBehind {
				return nil
			}
			if c.dropping = dropping; dropping == nil {
				if err := c.awaitDrop(ctx, lockTimeout); err != nil {
					return err
				}
			}
			if isFirst && len(c.now.partial) > 0 {
				piece, rest = nil, times // a large repair leaves whole buckets stale, so the pass begins after it
			}
			refreshed = refreshed || len(piece)+len(c.now.partial) > 0
			return c.repairAndSave(ctx, piece)
		})
		times = rest
	}
	return refreshed, err
}

// Maintain is the background job of the continuous aggregate whose rows t stores. It stores some of
// the stale buckets that are no longer changing.
func (s *Service) Maintain(ctx context.Context, t *schema.Table) (firstErr error) {
	if exists, err := s.catchUp(ctx, t.RollupID()); !exists || err != nil {
		return err
	}
	began, quiet := time.Now(), quietTime
	if background.IsRequested(ctx) {
		quiet = 0
	}
	times := span{math.MinInt64, math.MaxInt64}
	for !times.empty() && (time.Since(began) < runLength || background.IsRequested(ctx)) && !background.ShouldStop(ctx) {
		rest := noSpan()
		err := s.update(ctx, t.RollupID(), 1, func(c *change) error {
			if c.now.inputs == nil || len(c.staleIn(times)) == 0 {
				return nil
			}
			recently := c.now.at - min(c.now.at, schema.Timestamp(quiet.Milliseconds())<<schema.LogicalBits)
			changing, err := c.changedSince(ctx, c.rollup, recently, c.staleIn(times))
			if err != nil {
				return err
			}
			var piece spans
			if piece, rest = c.nextPiece(times, changing.stale); len(piece) == 0 {
				return nil
			}
			if err := c.awaitDrop(ctx, dropPatience); err != nil {
				rest = noSpan() // the next run tries again
				return err
			}
			return c.repairAndSave(ctx, piece)
		})
		// The query may fail for one bucket. That must not keep the later ones stale.
		if times = rest; firstErr == nil && !errors.Is(err, errDropped) {
			firstErr = err
		}
	}
	return firstErr
}

// catchUp stores the effect of the changes in joined tables. It reports whether the job should go on.
//
// It cannot wait for a quiet time, because the old versions of those tables would be collected.
func (s *Service) catchUp(ctx context.Context, id schema.ObjectID) (exists bool, err error) {
	if r, err := lookUp(s.Catalog.View(), id, s.Values.Zones); err != nil || len(r.joined) == 0 {
		return true, nil // the job reports the error
	}
	err = s.update(ctx, id, 1, func(c *change) error {
		if !c.isBehind {
			return nil
		}
		return c.repairAndSave(ctx, nil)
	})
	if errors.Is(err, errDropped) {
		return false, nil
	}
	return true, err
}

// staleIn returns the times in a span whose buckets are stale as a whole.
func (c *change) staleIn(times span) spans {
	return spans{}.union(times.intersect(c.buckets.all)).minus(c.now.current).minus(c.now.partial).minus(c.now.frozen)
}

// nextPiece returns the first stale spans in times, except for skip, that one transaction should
// refresh. It also returns the part of times after them, which is empty if nothing there is stale.
func (c *change) nextPiece(times span, skip spans) (piece spans, rest span) {
	stale := c.staleIn(times).minus(skip)
	if len(stale) == 0 {
		return nil, noSpan()
	}
	end := min(stale[min(len(stale), maxCurrentSpans)-1].to, c.pieceEnd(stale[0].from))
	c.piece, rest = stale, noSpan()
	if end = c.limitWidth(span{stale[0].from, end}); end < stale[len(stale)-1].to {
		rest = span{end + 1, times.to}
		c.piece = stale.minus(spans{rest})
	}
	return c.piece, rest
}

// pieceEnd returns the last time of the bucket at which a piece that begins at from has read enough.
func (c *change) pieceEnd(from int64) int64 {
	view, storage := c.service.Cluster.View(), c.source.Storage()
	limit := int64(defaultPieceShards)
	if rows, _, known := view.TableRows(storage); known && rows > 0 {
		limit = max(1, min(maxPieceShards, pieceRows*int64(view.ShardCount(storage))/rows))
	}
	place := layout.Of(c.source)
	shards := view.Shards(storage, place.Micros(from), math.MaxInt64, false)
	if int64(len(shards)) <= limit {
		return c.buckets.all.to
	}
	last := &shards[limit-1]
	return c.buckets.last(max(from, timesOf(c.source, last.ID.Start, last.End).to))
}
