package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/meta/schema"
)

// This file has a group's part in moving shards to another group. Package move drives the protocol.
// Each step may be repeated, and may arrive late.

var (
	// ErrMoving refuses a write or a lock in a shard that is changing its group.
	ErrMoving = fmt.Errorf("%w: the shard is moving to another group", ErrLocksLost)
	// ErrMoveStep refuses a step of a move that has ended, or that cannot go on.
	ErrMoveStep = errors.New("replica: the move cannot go on")
)

// MovePhase is the state of a move in one of its two groups. The numbers are on disk.
type MovePhase byte

const (
	// MoveSending means that the source still takes writes to the shards.
	MoveSending MovePhase = iota
	// MoveClosed means that the source admits no more of them.
	MoveClosed
	// MoveReceiving means that the target has some keys of the shards, but not the shards themselves.
	MoveReceiving
	// MoveInstalled means that the target has the shards, and serves only reads of them.
	MoveInstalled
	// MoveActive means that the target also takes writes.
	MoveActive
)

// Move is a group's record of a move. It never changes; each step makes a new one.
type Move struct {
	ID    schema.Timestamp
	Phase MovePhase
	// Shards are sorted, and belong to one table.
	Shards []schema.ShardID
	// pages counts those that the target has received.
	pages uint64
}

func (v *Move) table() schema.TableID { return v.Shards[0].Table }

func (v *Move) has(id schema.ShardID) bool {
	if id.Table != v.table() {
		return false
	}
	_, found := slices.BinarySearchFunc(v.Shards, id, schema.ShardID.Compare)
	return found
}

// Moves is a list of moves, which its users must not change.
type Moves []*Move

// Between reports whether a moving shard lies strictly between two shards. A key range from one to
// the other may then include a copy that belongs to another group.
func (l Moves) Between(a, b schema.ShardID) bool {
	for _, v := range l {
		i, found := slices.BinarySearchFunc(v.Shards, a, schema.ShardID.Compare)
		if found {
			i++
		}
		if i < len(v.Shards) && v.Shards[i].Compare(b) < 0 {
			return true
		}
	}
	return false
}

func (l Moves) find(id schema.Timestamp) *Move {
	if i := slices.IndexFunc(l, func(v *Move) bool { return v.ID == id }); i >= 0 {
		return l[i]
	}
	return nil
}

// Of returns the move of a shard, or nil.
func (l Moves) Of(id schema.ShardID) *Move {
	if i := slices.IndexFunc(l, func(v *Move) bool { return v.has(id) }); i >= 0 {
		return l[i]
	}
	return nil
}

// readOnly reports whether a move keeps writes from a shard.
func (l Moves) readOnly(id schema.ShardID) bool {
	v := l.Of(id)
	return v != nil && v.readOnly()
}

func (v *Move) readOnly() bool { return v.Phase != MoveSending && v.Phase != MoveActive }

// awaitWritable returns ErrMoving if a shard stays read-only for a second. Requests meet such a shard
// when a move has lost its table lock, and the manager then usually reopens one group within that time.
func (l *leader) awaitWritable(ctx context.Context, id schema.ShardID) error {
	const pause = 20 * time.Millisecond
	for waited := time.Duration(0); l.g.Moves().readOnly(id); waited += pause {
		if waited >= time.Second {
			return ErrMoving
		}
		wire.WatchCaller(ctx) // a cancelled request must not go on to take locks
		select {
		case <-time.After(pause):
		case <-l.lost:
			return ErrNotLeader
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// Moves returns the moves that the group takes part in.
func (g *Group) Moves() Moves { return g.m.moveList() }

// Moves returns the moves of a table in all groups of this node. They cover every moving shard in a
// later snapshot of the store, provided that MovesBegun is the same before the call and after the snapshot.
func (h *Host) Moves(table schema.TableID) (moves Moves) {
	for _, g := range h.list() {
		for _, v := range g.Moves() {
			if v.table() == table {
				moves = append(moves, v)
			}
		}
	}
	return moves
}

// MovesBegun returns a number that changes whenever a replica of this node begins a move.
func (h *Host) MovesBegun() uint64 { return h.movesBegun.Load() }

// OwnShards is Shards without the read-only copies that a move has made or left.
func (g *Group) OwnShards(table schema.TableID) []ShardStat {
	moves := g.Moves()
	return slices.DeleteFunc(g.Shards(table), func(s ShardStat) bool { return moves.readOnly(s.ID) })
}

// Mover is the part of a group that takes the steps of moves and merges. Their state is in the state machine,
// so that the next leader can go on; Group.Moves returns it.
type Mover struct{ g *Group }

// Mover returns the part of the group that takes the steps of moves.
func (g *Group) Mover() Mover { return Mover{g} }

// Begin records a move in the phase MoveSending or MoveReceiving.
// The IDs of a group's moves must ascend.
func (mv Mover) Begin(ctx context.Context, v *Move) error {
	return mv.step(ctx, stepBegin, v.ID, encodeMove(v))
}

// ReceivePage stores a page of an Export. Pages are numbered from 0.
func (mv Mover) ReceivePage(ctx context.Context, id schema.Timestamp, number uint64, page []byte) error {
	return mv.step(ctx, stepReceive, id, append(appendUint64s(nil, number), page...))
}

// Install turns the received pages into shards. summary comes from Export.CloseShards. at is a timestamp
// from after their last commit, and the caller keeps the safepoint from passing it.
func (mv Mover) Install(ctx context.Context, id, at schema.Timestamp, pages uint64, summary []byte) error {
	// The table gets the source's horizon, and a replica trusts that all commits below that are applied.
	if _, err := mv.g.current(ctx); err != nil {
		return err
	}
	if v := mv.g.Moves().find(id); v != nil {
		if _, err := mv.g.TableBarrier(ctx, at, v.table()); err != nil {
			return err
		}
	}
	return mv.step(ctx, stepInstall, id, append(appendUint64s(nil, pages, uint64(at)), summary...))
}

// Activate lets the installed shards take writes.
func (mv Mover) Activate(ctx context.Context, id schema.Timestamp) error {
	return mv.step(ctx, stepActivate, id, nil)
}

// End forgets a move. The group either keeps the shards as its own, or deletes its copy. From then
// on it refuses reads below horizon, which may be 0.
func (mv Mover) End(ctx context.Context, id schema.Timestamp, keep bool, horizon schema.Timestamp) error {
	step := stepDiscard
	if keep {
		step = stepKeep
	}
	return mv.step(ctx, step, id, appendTS(nil, horizon))
}

func (mv Mover) step(ctx context.Context, step moveStep, id schema.Timestamp, args []byte) error {
	l, err := mv.g.current(ctx)
	if err != nil {
		return err
	}
	return l.moveStep(ctx, step, id, args)
}

func (l *leader) moveStep(ctx context.Context, step moveStep, id schema.Timestamp, args []byte) error {
	_, err := l.submit(ctx, cmdMove, 1+8+len(args), func(b []byte) []byte {
		return append(appendTS(append(b, byte(step)), id), args...)
	})
	return err
}
