package node

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
)

// sweepIndexesEvery is the longest time between two searches. A search misses the entries that are
// still in a shard's journal.
const sweepIndexesEvery = 24 * time.Hour

// indexSweeper is the manager's job that finds the entries of dropped and unfinished indexes whose
// coordinator has stopped before it could remove them.
type indexSweeper struct {
	n *Node
	c *coordinator
	// term and living are the manager's term and the coordinators at the last run.
	term   uint64
	living []live.Coordinator
	// began is when the last search began, and pending are the tables that it has not finished.
	began   time.Time
	pending []*schema.Table
}

func (s *indexSweeper) run(ctx context.Context) error {
	registry, term := s.n.registry.View(), s.n.managerTerm.Load()
	if term == 0 {
		return nil
	}
	if term != s.term || slices.ContainsFunc(s.living, registry.Dead) || time.Since(s.began) > sweepIndexesEvery || background.IsRequested(ctx) {
		s.began, s.pending = time.Now(), slices.Clone(s.c.catalog.View().Tables())
	}
	s.term, s.living = term, registry.Coordinators()
	var failure error
	s.pending = slices.DeleteFunc(s.pending, func(t *schema.Table) bool {
		if t.Temporary != 0 {
			return true // it is dropped with its coordinator, and its locks are unknown here
		}
		err := s.c.db.Garbage.ReleaseOrphanedIndexes(ctx, t)
		if failure == nil && !errors.Is(err, txn.ErrBusy) {
			failure = err
		}
		return err == nil
	})
	return failure
}
