package store

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/policy"
	"github.com/dejaq/fasti/server/session"
)

const (
	// sweepSeries is the number of series that are examined or deleted together.
	sweepSeries = 10_000
	// sweepEvery is the longest time between two sweeps. A slice of very late samples can come and
	// go unnoticed.
	sweepEvery = time.Hour
)

// sweeper removes the series without samples. The ordinary retention job drops the samples.
type sweeper struct {
	storage schema.TableID
	// oldest is the start of the oldest slice at the last call, in Unix milliseconds.
	oldest  int64
	sweptAt time.Time
	// seen has the time of a sample for each series at the last sweep, so max_series bounds it.
	// A series needs no new search until the slice of that sample is dropped.
	seen map[int64]int64
}

// removeExpired sweeps if the table has a retention and has lost its oldest slice.
func (s *Store) removeExpired(ctx context.Context, db *database, samples *schema.Table) error {
	if !slices.ContainsFunc(policy.Of(samples), func(j policy.Job) bool { return j.Kind == schema.JobRetention }) {
		return nil
	}
	w := &db.sweeper
	if w.storage != samples.Storage() {
		*w = sweeper{storage: samples.Storage()}
	}
	oldest := int64(math.MaxInt64)
	for _, slice := range s.opts.Engine.DB.Retention.List(samples, math.MinInt64, math.MaxInt64) {
		oldest = min(oldest, toMillis(slice.Start))
	}
	if oldest > w.oldest || time.Since(w.sweptAt) > sweepEvery || background.IsRequested(ctx) {
		// A continuous aggregate outlives the samples, and its series IDs mean nothing without labels.
		if len(s.opts.Engine.Catalog.View().In(db.id).RollupsOn(schema.ObjectID(samples.ID))) > 0 {
			return nil
		}
		err := s.asOwner(ctx, db, func(ctx context.Context, conn *session.Direct) error { return w.sweep(ctx, conn, oldest) })
		if err != nil {
			return err
		}
		w.sweptAt = time.Now()
	}
	w.oldest = oldest
	return nil
}

func (w *sweeper) sweep(ctx context.Context, conn *session.Direct, oldest int64) error {
	r, seen := &Reader{conn: conn}, map[int64]int64{}
	var doubtful []int64
	err := r.scan(ctx, "SELECT id FROM prometheus.series", nil, func(c []*vector.Vector, row int) error {
		id := c[0].I64[row]
		if at, ok := w.seen[id]; ok && at > oldest {
			seen[id] = at
		} else {
			doubtful = append(doubtful, id)
		}
		return nil
	})
	if err != nil {
		return err
	}
	w.seen = seen
	slices.Sort(doubtful)
	empty, err := w.findEmpty(ctx, r, doubtful)
	if len(empty) == 0 {
		return err
	}
	return w.deleteEmpty(ctx, r, empty)
}

// findEmpty returns the series that have no samples.
func (w *sweeper) findEmpty(ctx context.Context, r *Reader, series []int64) (empty []int64, err error) {
	for ids := range slices.Chunk(series, sweepSeries) {
		admission.TaskOf(ctx).Pace(ctx)
		newest, err := r.Newest(ctx, ids, math.MinInt64, math.MaxInt64)
		if err != nil {
			return nil, err
		}
		for _, id := range ids {
			if at, ok := newest[id]; ok {
				w.seen[id] = at
			} else {
				empty = append(empty, id)
			}
		}
	}
	return empty, nil
}

// deleteEmpty deletes the candidates, except those that get a sample meanwhile. doc.go says how.
func (w *sweeper) deleteEmpty(ctx context.Context, r *Reader, candidates []int64) error {
	mark := vector.IntDatum(rand.Int64())
	for ids := range slices.Chunk(candidates, sweepSeries) {
		admission.TaskOf(ctx).Pace(ctx)
		if _, err := r.conn.Rows(ctx, "UPDATE prometheus.series SET sweep = $2::int8 WHERE id = ANY ($1::int8[])", idArray(ids), mark); err != nil {
			return err
		}
	}
	// The transaction is explicit, so that it queues for the lock behind the running writers.
	if err := r.conn.Exec(ctx, "BEGIN; UPDATE prometheus.state SET generation = generation + 1; COMMIT"); err != nil {
		return err
	}
	empty, err := w.findEmpty(ctx, r, candidates)
	if err != nil {
		return err
	}
	for ids := range slices.Chunk(empty, sweepSeries) {
		admission.TaskOf(ctx).Pace(ctx)
		// The lock waits for writers that have looked a series up and not yet cleared its mark.
		if err := r.conn.Exec(ctx, "BEGIN; SET LOCAL prometheus.sweeping = 'on'; SELECT 1 FROM prometheus.state FOR UPDATE"); err != nil {
			return err
		}
		deleted, err := r.conn.Rows(ctx, "DELETE FROM prometheus.series WHERE id = ANY ($1::int8[]) AND sweep = $2::int8 RETURNING id", idArray(ids), mark)
		if err != nil {
			return err
		}
		if err := r.conn.Exec(ctx, fmt.Sprintf("UPDATE prometheus.totals SET series = series - %d; COMMIT", len(deleted))); err != nil {
			return err
		}
	}
	return nil
}
