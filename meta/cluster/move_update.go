package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// This file has the manager's changes to the records of moves.

const (
	// MaxMoveShards bounds the shards of one move.
	MaxMoveShards = 4096
	// MaxMoves bounds the unfinished moves.
	MaxMoves = 256
)

// ErrCannotMove is wrapped by the errors that say why a move cannot begin or switch.
var ErrCannotMove = errors.New("cannot move the shards")

// BeginMove records a move in the state MoveCopying.
func (c *Cluster) BeginMove(ctx context.Context, m *Move) error {
	_, err := c.update(ctx, func(_ context.Context, v *View) ([]etcd.Txn, error) {
		switch {
		case v.Move(m.ID) != nil:
			return nil, nil
		case len(v.moves) >= MaxMoves:
			return nil, fmt.Errorf("%w: %d moves are unfinished", ErrCannotMove, len(v.moves))
		case m.From == m.To || !v.TakesShards(v.Group(m.To)):
			return nil, fmt.Errorf("%w: group %d does not take them", ErrCannotMove, m.To)
		case slices.ContainsFunc(m.Shards, v.IsCopied):
			return nil, fmt.Errorf("%w: their last move is unfinished", ErrCannotMove)
		}
		if _, err := planSwitch(v, m); err != nil {
			return nil, err
		}
		// The condition stops a delayed request from recording a second move of the same shards.
		return []etcd.Txn{{
			If:   []etcd.Cond{{Key: moveBegunKey, ModRev: v.Rev(), AtMost: true}},
			Then: []etcd.Op{etcd.Put(moveBegunKey, nil), etcd.Put(moveKey(m.ID), encodeMove(m))},
		}}, nil
	})
	return err
}

// planSwitch returns the transaction that gives the shards of a move to its target.
func planSwitch(v *View, m *Move) (etcd.Txn, error) {
	for _, id := range m.Shards {
		if s, ok := v.Shard(id); !ok || !s.State.Live() || s.Group != m.From || id.Table != m.Storage() {
			return etcd.Txn{}, fmt.Errorf("%w: group %d no longer has all of them", ErrCannotMove, m.From)
		}
	}
	txns, err := planChange(v, batch{}, m.Shards, true, func(c *chunk, i int) { c.shards[i].Group = m.To }, func(*schema.Shard) bool { return true })
	if err != nil {
		return etcd.Txn{}, err
	}
	if len(txns) != 1 || len(m.Shards) > MaxMoveShards {
		return etcd.Txn{}, fmt.Errorf("%w: one move cannot take %d shards", ErrCannotMove, len(m.Shards))
	}
	txns[0].Then = append(txns[0].Then, etcd.Put(moveSwitchedKey, nil))
	return txns[0], nil
}

// UpdateMove stores the state and the progress of a move that is copying. With MoveSwitched it also
// gives the shards to the target, which is the commit point. If the move has left MoveCopying
// already, nothing changes. The result is the stored record, or nil if there is none.
func (c *Cluster) UpdateMove(ctx context.Context, m *Move) (*Move, error) {
	_, err := c.update(ctx, func(_ context.Context, v *View) (_ []etcd.Txn, err error) {
		stored := v.Move(m.ID)
		if stored == nil || stored.State != MoveCopying {
			return nil, nil
		}
		var txn etcd.Txn
		if m.State == MoveSwitched {
			if txn, err = planSwitch(v, m); err != nil {
				return nil, err
			}
		}
		txn.If = append(txn.If, etcd.Cond{Key: moveKey(m.ID), ModRev: stored.rev})
		txn.Then = append(txn.Then, etcd.Put(moveKey(m.ID), encodeMove(m)))
		return []etcd.Txn{txn}, nil
	})
	return c.View().Move(m.ID), err
}

// RemoveMove deletes the record of a move, after both groups have ended it.
func (c *Cluster) RemoveMove(ctx context.Context, id schema.Timestamp) error {
	return c.write(ctx, etcd.Delete(moveKey(id)))
}

// SetBalancing sets what View.BalancesShards returns.
func (c *Cluster) SetBalancing(ctx context.Context, on bool) error {
	if on {
		return c.write(ctx, etcd.Delete(balancingOffKey))
	}
	return c.write(ctx, etcd.Put(balancingOffKey, nil))
}

func (c *Cluster) write(ctx context.Context, op etcd.Op) error {
	_, err := c.update(ctx, func(context.Context, *View) ([]etcd.Txn, error) { return []etcd.Txn{{Then: []etcd.Op{op}}}, nil })
	return err
}

// ReassignShards gives shards to a group that already has them. It is for a recovery, in which the
// metadata and the groups may be from different sides of a move, and nothing else runs.
func (c *Cluster) ReassignShards(ctx context.Context, ids []schema.ShardID, to schema.GroupID) error {
	_, err := c.update(ctx, func(_ context.Context, v *View) ([]etcd.Txn, error) {
		txns, err := planChange(v, batch{}, ids, true, func(c *chunk, i int) { c.shards[i].Group = to }, func(s *schema.Shard) bool { return s.Group != to })
		return append(txns, etcd.Txn{Then: []etcd.Op{etcd.Put(moveSwitchedKey, nil)}}), err
	})
	return err
}
