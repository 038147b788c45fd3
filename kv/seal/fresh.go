package seal

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/admission"
	"github.com/dejaq/fasti/kv/background"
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
	s.turn.Lock(ctx)
	defer s.turn.Unlock()
	return s.sortShards(ctx, s.opts.Sorted.Due()...)
}

// urgentSortJob sorts the shards that become urgent between two runs of the packingJob.
func (s *Sealer) urgentSortJob() background.Job {
	urgent := make(chan sortcache.Key, 1)
	watch := func(ctx context.Context) error {
		select {
		case key := <-s.opts.Sorted.Urgent():
			select {
			case urgent <- key:
			case <-ctx.Done():
			}
		case <-ctx.Done():
		}
		return ctx.Err()
	}
	run := func(ctx context.Context) {
		if len(urgent) == 0 {
			return
		}
		s.turn.Lock(ctx)
		defer s.turn.Unlock()
		if err := s.sortShards(ctx, <-urgent); err != nil && ctx.Err() == nil {
			s.opts.Logger.Debug("failed to sort fresh rows", slog.Any("error", err)) // SortFresh warns less often
		}
	}
	return background.Job{Name: JobName, Class: admission.Optional, Watch: watch, Run: background.Do(run)}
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
		Watch: watch, To: watch.To, AsOf: watch.AsOf,
		Codec: p.codec, Rows: p.rows, Parts: parts, Morsel: p.m, GroupRows: s.opts.GroupRows,
		Pace: func() error { return admission.Pace(ctx) },
	})
}
