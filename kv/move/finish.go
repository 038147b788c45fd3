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
	// FinishEvery is how often the manager should call Finish.
	FinishEvery = 250 * time.Millisecond
	// finishTimeout bounds one call, so that an unavailable group does not hold up the other moves.
	finishTimeout = 3 * time.Second
)

// Finish takes each recorded move that is not running as far as it can now. It undoes those that have
// not switched, whichever manager has begun them, and removes the copies that nobody reads any more.
func (m *Mover) Finish(ctx context.Context) error {
	view := m.opts.Cluster.View()
	m.mu.Lock()
	maps.DeleteFunc(m.activated, func(id, _ schema.Timestamp) bool { return view.Move(id) == nil })
	m.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, finishTimeout)
	defer cancel()
	var all errgroup.Group // of at most cluster.MaxMoves
	for _, record := range view.Moves() {
		if uint64(record.ID) != m.running.Load() {
			all.Go(func() error { return m.finish(ctx, record) })
		}
	}
	return all.Wait()
}

func (m *Mover) finish(ctx context.Context, record *cluster.Move) error {
	record, err := m.reopen(ctx, record)
	if err != nil {
		return err
	}
	spare, horizon := record.To, schema.Timestamp(0)
	if record.State == cluster.MoveSwitched {
		// Older transactions may still read the source. Those of fenced coordinators do not hold the
		// safepoint back, so both groups refuse them from now on.
		if spare, horizon = record.From, m.activatedAt(record.ID); horizon == 0 || m.opts.DB.Safepoint() < horizon {
			return nil
		}
		if err := m.call(ctx, record.To, methodEnd, &step{id: record.ID, keep: true, at: horizon}, nil); err != nil {
			return err
		}
	}
	if err := m.call(ctx, spare, methodEnd, &step{id: record.ID, at: horizon}, nil); err != nil {
		return err
	}
	if err := m.opts.DB.ClearSegments(ctx, spare, record.Storage()); err != nil {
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
	case record.State == cluster.MoveUndoing:
		return record, m.call(ctx, record.From, methodEnd, &step{id: record.ID, keep: true}, nil)
	case m.activatedAt(record.ID) != 0:
		return record, nil
	}
	// The target takes writes only after the announcement. A reader whose timestamp is above such a
	// write then knows of the switch.
	if err := m.opts.Oracle.Announce(ctx, m.opts.Cluster.View().PlacementRev()); err != nil {
		return nil, err
	}
	m.opts.AtStage(Announced)
	if err := m.call(ctx, record.To, methodActivate, &step{id: record.ID}, nil); err != nil {
		return nil, err
	}
	now, err := m.opts.DB.Now(ctx)
	if err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.activated[record.ID] = now
	return record, nil
}

func (m *Mover) activatedAt(id schema.Timestamp) schema.Timestamp {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.activated[id]
}
