package move

import (
	"context"
	"errors"
	"maps"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// FinishEvery is how often the manager should call Reopen and Finish, each in a goroutine of its own.
	FinishEvery = 250 * time.Millisecond
	// These bound one call, so that an unavailable group does not hold up the other moves for long.
	reopenTimeout, finishTimeout = 2 * time.Second, 30 * time.Second
)

// Reopen lets the shards of interrupted moves and merges take writes again, whichever manager has begun them. It
// undoes the moves that have not switched.
func (m *Mover) Reopen(ctx context.Context) error {
	return m.eachStopped(ctx, reopenTimeout, func(ctx context.Context, record *cluster.Move) error {
		_, err := m.reopen(ctx, record)
		return err
	}, func(ctx context.Context, record *cluster.Merge) error {
		_, err := m.reopenMerge(ctx, record.ID)
		return err
	})
}

// Finish removes the spare copies and the records of reopened moves, once nobody reads them any more.
// That may have to wait for the sealer, which Reopen never does.
func (m *Mover) Finish(ctx context.Context) error {
	return m.eachStopped(ctx, finishTimeout, m.finish, m.finishMerge)
}

// eachStopped calls move and merge concurrently for the recorded moves and merges that are not running.
func (m *Mover) eachStopped(ctx context.Context, timeout time.Duration,
	move func(context.Context, *cluster.Move) error, merge func(context.Context, *cluster.Merge) error,
) error {
	view := m.opts.Cluster.View()
	m.mu.Lock()
	maps.DeleteFunc(m.reopened, func(id, _ schema.Timestamp) bool { return view.Move(id) == nil && view.Merge(id) == nil })
	m.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var all errgroup.Group // of at most cluster.MaxMoves and cluster.MaxMerges
	for _, record := range view.Moves() {
		if !m.isRunning(record.ID) {
			all.Go(func() error { return move(ctx, record) })
		}
	}
	for _, record := range view.Merges() {
		if !m.isRunning(record.ID) {
			all.Go(func() error { return merge(ctx, record) })
		}
	}
	return all.Wait()
}

func (m *Mover) finish(ctx context.Context, record *cluster.Move) error {
	reopened := m.reopenedAt(record.ID)
	if reopened == 0 || record.State == cluster.MoveCopying {
		return nil
	}
	spare, horizon := record.To, schema.Timestamp(0)
	if record.State == cluster.MoveSwitched {
		// Older transactions may still read the source. Those of fenced coordinators do not hold the
		// safepoint back, so both groups refuse them from now on.
		if spare, horizon = record.From, reopened; m.opts.DB.Safepoint() < horizon {
			return nil
		}
		if err := m.call(ctx, record.To, methodEnd, &step{id: record.ID, keep: true, at: horizon}, nil); err != nil {
			return err
		}
	}
	if err := m.call(ctx, spare, methodEnd, &step{id: record.ID, at: horizon}, nil); err != nil {
		return err
	}
	if err := m.opts.DB.Leaders.ClearSegmentsIn(ctx, spare, record.Storage()); err != nil {
		return err
	}
	if err := m.opts.Cluster.RemoveMove(ctx, record.ID); err != nil {
		return err
	}
	if record.State == cluster.MoveUndoing {
		m.opts.Counters.Undone.Add(1)
	}
	return nil
}

// reopen settles the outcome of a move, and lets the group that owns the shards take writes. It
// returns the record with that outcome.
func (m *Mover) reopen(ctx context.Context, record *cluster.Move) (_ *cluster.Move, err error) {
	if record.State == cluster.MoveCopying {
		// A switch may have succeeded unnoticed, or may still be on its way. The first write counts.
		undoing := *record
		undoing.State = cluster.MoveUndoing
		if record, err = m.opts.Cluster.UpdateMove(ctx, &undoing); err != nil {
			return nil, err
		}
	}
	switch {
	case record == nil:
		return nil, errors.New("another manager has finished the move")
	case m.reopenedAt(record.ID) != 0:
		return record, nil
	case record.State == cluster.MoveUndoing:
		err = m.call(ctx, record.From, methodEnd, &step{id: record.ID, keep: true}, nil)
	default:
		if err = m.announce(ctx); err == nil {
			err = m.call(ctx, record.To, methodActivate, &step{id: record.ID}, nil)
		}
	}
	if err != nil {
		return nil, err
	}
	return record, m.noteReopened(ctx, record.ID)
}

func (m *Mover) noteReopened(ctx context.Context, id schema.Timestamp) error {
	now, err := m.opts.DB.Now(ctx)
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.reopened[id] = now
	return nil
}

func (m *Mover) reopenedAt(id schema.Timestamp) schema.Timestamp {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.reopened[id]
}

// announce has to come before a target takes writes. A reader whose timestamp is
// above such a write then knows of the switch.
func (m *Mover) announce(ctx context.Context) error {
	if err := m.opts.Oracle.Announce(ctx, m.opts.Cluster.View().PlacementRev()); err != nil {
		return err
	}
	m.opts.AtStage(Announced)
	return nil
}
