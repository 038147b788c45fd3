package slicearchive

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/policy"
	"github.com/dejaq/fasti/server/service/slicearchive/shelf"
)

const (
	// patience is how long a piece waits for the commit of its drop_chunks, and how late the file of a
	// stalled node may arrive.
	patience = 10 * time.Minute
	// giveUpAfter is when Sweep stops trying to reach a place that no table uses.
	giveUpAfter = 7 * 24 * time.Hour
)

// Sweep deletes the files of pieces whose slices are not going to be dropped, as after the rollback of a
// drop_chunks. It also clears the failure of a table that has nothing to archive any more.
func (s *Service) Sweep(ctx context.Context) error {
	if err := s.DisownIfCopy(ctx); err != nil {
		return err
	}
	records, err := s.loadOwn(ctx)
	for _, r := range records {
		if len(r.Pending)+len(r.Abandoned)+len(r.Failure) == 0 && r.Waiting == nil {
			continue
		}
		if failure := s.sweep(ctx, r); failure != nil && !errors.Is(failure, txn.ErrBusy) {
			err = errors.Join(err, fmt.Errorf("%s: %w", r.path(), failure))
		}
	}
	return err
}

func (s *Service) sweep(ctx context.Context, r *record) error {
	ctx, unlock, err := s.lock(ctx, r.Table, replica.SkipLocked)
	if err != nil {
		return err
	}
	defer unlock()
	now, t := s.Clock(), s.Catalog.Table(r.Table)
	isUsed := t != nil && t.Archive == r.Place
	var due []int64
	if isUsed {
		due = s.dueStarts(t, now)
	}
	if err := s.update(ctx, r, func(r *record) error {
		r.abandon(now, func(p piece) bool {
			isDue := len(due) > 0 && p.Storage == t.Storage() && p.Snapshot != 0 && p.Digest == digestOf(p.within(due))
			return !isDue && (!isUsed || now.Sub(p.Begun) > patience)
		})
		if len(due) == 0 {
			r.Failure = ""
		}
		if r.Waiting != nil && !slices.Contains(due, r.Waiting.Start) {
			r.Waiting = nil
		}
		r.Abandoned = slices.DeleteFunc(r.Abandoned, func(a abandoned) bool { return !isUsed && now.Sub(a.Since) > giveUpAfter })
		return nil
	}); err != nil || !r.hasFilesToDelete(now.Add(-patience)) {
		return err
	}
	f, err := open(ctx, r)
	if err != nil {
		return err
	}
	defer f.Close()
	return s.deleteAbandoned(ctx, f, now.Add(-patience))
}

// dueStarts returns the starts of the slices that the retention of t wants to drop.
func (s *Service) dueStarts(t *schema.Table, now time.Time) []int64 {
	if t.Retention == 0 || t.RetentionSuspended() || policy.RetentionPaused(t) {
		return nil
	}
	return s.liveStarts(t, s.DB.Retention.List(t, math.MinInt64, t.RetainedFrom(now)-unixMicros(t, 0)))
}

func (r *record) hasFilesToDelete(before time.Time) bool {
	return slices.ContainsFunc(r.Abandoned, func(a abandoned) bool { return !a.IsDeleted || a.Since.Before(before) })
}

// deleteAbandoned deletes the files of abandoned pieces. It forgets those that were abandoned before a time.
func (s *Service) deleteAbandoned(ctx context.Context, f *folder, before time.Time) error {
	if !f.hasFilesToDelete(before) {
		return nil
	}
	files, err := shelf.List(ctx, f, f.Folder)
	for _, file := range files {
		if err == nil && f.isAbandoned(file.Piece) {
			err = f.Delete(ctx, f.Folder+"/"+file.Name)
		}
	}
	if err == nil {
		err = f.Tidy(ctx, f.Folder, s.Clock().Add(-patience))
	}
	if err != nil {
		return err
	}
	deleted := *f.record
	return s.update(ctx, f.record, func(r *record) error {
		for i := range r.Abandoned {
			a := &r.Abandoned[i]
			a.IsDeleted = a.IsDeleted || deleted.isAbandoned(a.ID)
		}
		r.Abandoned = slices.DeleteFunc(r.Abandoned, func(a abandoned) bool { return deleted.isAbandoned(a.ID) && a.Since.Before(before) })
		return nil
	})
}
