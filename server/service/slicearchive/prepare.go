package slicearchive

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/slicearchive/shelf"
)

const (
	// maxPending bounds the pieces of a record. The remaining slices wait for the next removal.
	maxPending = 1024
	// maxFailureBytes bounds record.Failure.
	maxFailureBytes = 1000
	// recently is how long after a commit a slice counts as one that is still being written.
	recently = 2 * time.Minute
)

// Prepare implements cleanup.Archiver. It writes the pieces that the slices of some shards lack.
func (s *Service) Prepare(ctx context.Context, t *schema.Table, shards []schema.ShardID) error {
	if t.Archive == "" || len(shards) == 0 {
		return nil
	}
	if err := s.DisownIfCopy(ctx); err != nil {
		return err
	}
	ctx, unlock, err := s.lock(s.DB.Admission().Ensure(ctx), t.ID, replica.WaitForLock)
	if err != nil {
		return err
	}
	defer unlock()
	records, err := s.loadOwn(ctx)
	if err != nil {
		return err
	}
	r := recordOf(records, t.ID, t.Archive)
	if r == nil {
		return errArchive(t, unclaimed)
	}
	failure := ""
	switch err := s.prepare(ctx, r, t, shards); {
	case err == nil:
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case errors.Is(err, txn.ErrBusy), errors.Is(err, txn.ErrTableGone), errors.Is(err, errReplaced):
		return txn.ErrBusy
	default:
		failure = err.Error()
		failure = strings.ToValidUTF8(failure[:min(len(failure), maxFailureBytes)], "")
	}
	if failure != r.Failure {
		err = s.update(ctx, r, func(r *record) error {
			r.Failure = failure
			return nil
		})
	}
	if failure != "" {
		return errArchive(t, failure)
	}
	return err
}

func (s *Service) prepare(ctx context.Context, r *record, t *schema.Table, shards []schema.ShardID) (err error) {
	defer s.recoverInto(&err)
	f, err := open(ctx, r)
	if err != nil {
		return err
	}
	defer f.Close()
	var starts []int64
	var current map[string]bool
	var recent txn.ChangeSet
	if err := s.atSnapshot(ctx, func(tx *txn.Txn) (err error) {
		if t, err = s.renew(t); err != nil {
			return err
		}
		if starts = s.liveStarts(t, shards); len(starts) == 0 {
			return nil
		}
		if current, err = s.currentPieces(ctx, tx, t, r.Pending, shards, starts); err != nil {
			return err
		}
		since := tx.Snapshot.ReadTS() - min(tx.Snapshot.ReadTS(), schema.Timestamp(recently.Milliseconds())<<schema.LogicalBits)
		recent, err = tx.Snapshot.ChangedSince(ctx, t, starts[0], endOf(t, starts), since)
		return err
	}); err != nil || len(starts) == 0 {
		return err
	}
	if err := f.forgetIncomplete(ctx, current); err != nil {
		return err
	}
	for _, p := range r.Pending {
		// Nobody drops slices of a storage any more after a rewrite has replaced it.
		if p.IsDropping && p.Storage != t.Storage() {
			if err := s.Withdraw(ctx, p.Storage); err != nil {
				return err
			}
		}
	}
	outdated := slices.DeleteFunc(slices.Clone(r.Pending), func(p piece) bool { return current[p.ID] || p.Snapshot == 0 || p.Storage != t.Storage() })
	f.writer = newID()
	if err := s.update(ctx, r, func(r *record) error {
		r.Pass, r.Writer = max(r.Pass, f.label.Pass+1), f.writer
		r.watch(s.Clock(), starts)
		r.abandon(s.Clock(), func(p piece) bool {
			// A piece of other slices may be that of a drop_chunks which has yet to commit.
			return !current[p.ID] && (p.Snapshot == 0 || p.Storage != t.Storage() || p.overlaps(starts[0], endOf(t, starts)))
		})
		return nil
	}); err != nil {
		return err
	}
	if err := shelf.WriteLabel(ctx, f, r.Folder, labelOf(s.Catalog.View(), t, r)); err != nil {
		return err
	}
	// The old files go first, so that a reader never finds a row twice.
	if err := s.deleteAbandoned(ctx, f, time.Time{}); err != nil {
		return err
	}
	var batches [][]int64
	for _, batch := range divide(t, starts, r.Pending, recent) {
		batches = append(batches, s.fit(t, batch, shards)...)
	}
	for _, batch := range batches {
		for len(batch) > 0 && len(r.Pending) < maxPending {
			if batch, err = s.writePiece(ctx, f, t, batch, outdated); err != nil {
				return err
			}
		}
	}
	return nil
}

// recoverInto, if deferred, turns a panic into an error. As with a statement, a bug must not end the node.
func (s *Service) recoverInto(err *error) {
	if p := recover(); p != nil {
		s.Logger.Error("archiving panicked", slog.Any("panic", p), slog.String("stack", string(debug.Stack())))
		*err = fmt.Errorf("internal error: %v", p)
	}
}

// fit divides some starts into lists whose shards expire at once, as those of a piece must.
func (s *Service) fit(t *schema.Table, starts []int64, shards []schema.ShardID) [][]int64 {
	if len(starts) == 1 || s.Cluster.View().ExpiresAtOnce(shardsIn(shards, starts[0], endOf(t, starts))) {
		return [][]int64{starts}
	}
	half := len(starts) / 2
	// A merged shard is better kept whole, because it can then be dropped instead of trimmed.
	if merged := s.Cluster.View().Merged(t.Storage()).At(starts[half]); merged != nil && starts[0] < merged.Start {
		half, _ = slices.BinarySearch(starts, merged.Start)
	}
	return append(s.fit(t, starts[:half], shards), s.fit(t, starts[half:], shards)...)
}

// renew returns the newest descriptor of t, or txn.ErrBusy if that has other slices or another archive.
func (s *Service) renew(t *schema.Table) (*schema.Table, error) {
	now := s.Catalog.Table(t.ID)
	if now == nil || now.Storage() != t.Storage() || now.Archive != t.Archive {
		return nil, txn.ErrBusy
	}
	return now, nil
}

// forgetIncomplete removes those pieces from current that have lost a file since they were written.
func (f *folder) forgetIncomplete(ctx context.Context, current map[string]bool) error {
	if len(current) == 0 {
		return nil
	}
	files, err := shelf.List(ctx, f, f.Folder)
	counts := map[string]int{}
	for _, file := range files {
		counts[file.Piece]++
	}
	for _, p := range f.Pending {
		if counts[p.ID] == p.Files || !current[p.ID] || err != nil {
			continue
		}
		if delete(current, p.ID); p.IsDropping {
			return fmt.Errorf("files of the piece %s are missing from %s; put them back, or choose another place", p.ID, f.path())
		}
	}
	return err
}

// divide returns the slices that no pending piece has, in lists that may each become one piece. Slices
// that were written recently are kept apart, because one more commit outdates their whole piece.
func divide(t *schema.Table, starts []int64, pending []piece, recent txn.ChangeSet) (batches [][]int64) {
	isOpen, wasRecent := false, false
	for i, start := range starts {
		// drop_chunks removes the slices on either side of instant 0 separately, and each removal takes whole pieces.
		isOpen = isOpen && (starts[i-1] < 0) == (start < 0)
		end := t.SliceEnd(start)
		if slices.ContainsFunc(pending, func(p piece) bool { return p.Storage == t.Storage() && p.overlaps(start, end) }) {
			isOpen = false
			continue
		}
		isRecent := newestChange(recent, start, end) > 0
		if !isOpen || isRecent != wasRecent {
			batches = append(batches, nil)
		}
		batches[len(batches)-1] = append(batches[len(batches)-1], start)
		isOpen, wasRecent = true, isRecent
	}
	return batches
}
