package seal

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/admission"
	"github.com/dejaq/fasti/kv/internal/reading/sortcache"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/replica"
)

// sortLag is how old a row ID must be to be copied if a long transaction holds the horizon back. A
// transaction that commits later than that after its insert makes the copy useless.
const sortLag = time.Second

// SortFresh copies the new rows of the shards that scans have asked for into Options.Sorted.
func (s *Sealer) SortFresh(ctx context.Context) error {
	if s.opts.Sorted == nil {
		return nil
	}
	s.turn <- struct{}{}
	defer func() { <-s.turn }()
	return s.sortShards(ctx, s.opts.Sorted.Due()...)
}

// sortUrgentFor waits for a duration, and meanwhile sorts the shards that become urgent. It returns
// false if ctx has ended.
func (s *Sealer) sortUrgentFor(ctx context.Context, d time.Duration) bool {
	for over := time.After(d); ; {
		select {
		case <-ctx.Done():
			return false
		case <-over:
			return true
		case key := <-s.opts.Sorted.Urgent():
			s.turn <- struct{}{}
			err := s.sortShards(ctx, key)
			<-s.turn
			if err != nil && ctx.Err() == nil {
				s.opts.Logger.Debug("failed to sort fresh rows", slog.Any("error", err)) // SortFresh warns less often
			}
		}
	}
}

// sortShards sorts the new rows of those shards whose groups this node leads. The caller has the turn.
func (s *Sealer) sortShards(ctx context.Context, due ...sortcache.Key) (err error) {
	if len(due) == 0 {
		return nil
	}
	groups := s.node.LedGroups()
	for _, key := range due {
		i := slices.IndexFunc(groups, func(g *replica.Group) bool { return g.ID() == key.Group })
		// The bound is fixed here, so that a fast load cannot keep the loop going.
		to := uint64(max(s.node.Horizon(key.Shard.Table), s.ago(sortLag)))
		for more := i >= 0; more; {
			var failure error
			if more, failure = s.sortShard(ctx, groups[i], key, to); groups[i].Serving() != 0 {
				err = errors.Join(err, failure)
			}
		}
	}
	return err
}

// sortShard makes one run of the rows below a row ID, and reports whether more of those are left.
func (s *Sealer) sortShard(ctx context.Context, g *replica.Group, key sortcache.Key, to uint64) (more bool, err error) {
	watch := g.Watch(key.Shard, to) // it must begin before the snapshot is taken
	if watch == nil {
		return false, nil
	}
	p, err := s.newPacker(ctx, g, key.Shard.Table)
	if p == nil || err != nil {
		watch.Close()
		return false, err
	}
	defer func() { err = errors.Join(err, p.close()) }()
	if t := p.codec.Table(); !p.codec.RowID() || !p.codec.Packs() || len(t.OrderBy) == 0 || p.read.Emptied(key.Shard.Table) {
		watch.Close()
		return false, nil
	}
	parts, err := mvcc.NewParts(p.snap, p.read.Timestamp)
	if err != nil {
		watch.Close()
		return false, err
	}
	defer func() { err = errors.Join(err, parts.Close()) }()
	return s.opts.Sorted.Extend(key, &sortcache.Source{
		Watch: watch, Codec: p.codec, Rows: p.rows, Parts: parts, Morsel: p.m, GroupRows: s.opts.GroupRows,
		Pace: func() error { return admission.Pace(ctx) },
	})
}
