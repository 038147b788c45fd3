package cluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// This file has the manager's changes to the records of merges.

const (
	// MaxMergeShards bounds the sources of one merge.
	MaxMergeShards = 16384
	// MaxMerges bounds the unfinished merges.
	MaxMerges = 64
)

// ErrSourcesChanged means that a merge has been overtaken by a write, a drop or DDL.
var ErrSourcesChanged = fmt.Errorf("%w: the table has changed during the merge", ErrCannotMove)

// BeginMerge records a merge in the state MoveCopying.
func (c *Cluster) BeginMerge(ctx context.Context, m *Merge) error {
	_, err := c.update(ctx, func(_ context.Context, v *View) ([]etcd.Txn, error) {
		switch {
		case v.Merge(m.ID) != nil:
			return nil, nil
		case len(v.merges) >= MaxMerges || len(m.Sources) > MaxMergeShards:
			return nil, fmt.Errorf("%w: %d merges are unfinished, and this one has %d shards", ErrCannotMove, len(v.merges), len(m.Sources))
		case slices.ContainsFunc(m.Sources, func(s schema.Shard) bool { return v.IsCopied(s.ID) }):
			return nil, fmt.Errorf("%w: their last move or merge is unfinished", ErrCannotMove)
		}
		// The condition stops a delayed request from recording a second merge of the same shards.
		return []etcd.Txn{{
			If:   []etcd.Cond{{Key: moveBegunKey, ModRev: v.Rev(), AtMost: true}},
			Then: []etcd.Op{etcd.Put(moveBegunKey, nil), etcd.Put(mergeKey(m.ID), encodeMerge(m))},
		}}, nil
	})
	return err
}

// SwitchMerge replaces the sources of a merge of t by its targets, which is the commit point. It changes
// nothing if the merge has left MoveCopying already.
func (c *Cluster) SwitchMerge(ctx context.Context, t *schema.Table, id schema.Timestamp) error {
	return c.decideMerge(ctx, id, MoveSwitched, func(v *View, m *Merge) (etcd.Txn, error) { return planMerge(v, t, m) })
}

// UndoMerge makes sure that a merge which has not switched never will.
func (c *Cluster) UndoMerge(ctx context.Context, id schema.Timestamp) error {
	return c.decideMerge(ctx, id, MoveUndoing, func(*View, *Merge) (etcd.Txn, error) { return etcd.Txn{}, nil })
}

func (c *Cluster) decideMerge(ctx context.Context, id schema.Timestamp, state MoveState, plan func(*View, *Merge) (etcd.Txn, error)) error {
	_, err := c.update(ctx, func(_ context.Context, v *View) ([]etcd.Txn, error) {
		stored := v.Merge(id)
		if stored == nil || stored.State != MoveCopying {
			return nil, nil
		}
		txn, err := plan(v, stored)
		decided := *stored
		decided.State = state
		txn.If = append(txn.If, etcd.Cond{Key: mergeKey(id), ModRev: stored.rev})
		txn.Then = append(txn.Then, etcd.Put(mergeKey(id), encodeMerge(&decided)))
		return []etcd.Txn{txn}, err
	})
	return err
}

// RemoveMerge deletes the record of a merge, after all groups have ended it.
func (c *Cluster) RemoveMerge(ctx context.Context, id schema.Timestamp) error {
	return c.write(ctx, etcd.Delete(mergeKey(id)))
}

// planMerge returns the transaction that replaces the sources of a merge by its targets.
func planMerge(v *View, t *schema.Table, m *Merge) (etcd.Txn, error) {
	// A slice that is created in the range meanwhile may be under a key that has no condition of its own.
	txn := etcd.Txn{
		If:   []etcd.Cond{{Key: creationKey, ModRev: v.Rev(), AtMost: true}},
		Then: []etcd.Op{etcd.Put(creationKey, nil), etcd.Put(moveSwitchedKey, nil)},
	}
	if len(v.ExpiredSlices(t.Storage())) > 0 { // their rows are about to be deleted
		return txn, ErrSourcesChanged
	}
	table, edits := v.tables.get(t.Storage()), map[runID]*runEdit{}
	edit := func(id runID) *runEdit {
		if edits[id] == nil {
			edits[id] = editRun(t.Storage(), id, table.get(id))
		}
		return edits[id]
	}
	isSame := func(a, b schema.Shard) bool { return a.ID == b.ID && a.Group == b.Group && a.State.Live() }
	for targets := range bySlice(m.Targets) {
		merged := newMergedRange(targets[0].ID.Start, targets[0].End, targets[0].ID.Tier)
		sources := ShardsStartingIn(m.Sources, merged.Start, merged.End)
		if !slices.EqualFunc(v.AllShardsIn(t.Storage(), merged.Start, merged.End), sources, isSame) {
			return txn, ErrSourcesChanged
		}
		for _, r := range table.overlapping(merged.Start, merged.End) {
			edit(r.id).removeIf(func(s schema.Shard) bool { return merged.Start <= s.ID.Start && s.ID.Start < merged.End })
		}
		owner := table.owner(runOf(t, targets[0].ID))
		if owner == beforeAll {
			owner = runOf(t, targets[0].ID)
		}
		for _, s := range targets {
			edit(owner).insert(s)
		}
		merged.absorb(&txn, table.merged, sources)
	}
	for _, e := range edits {
		conds, ops := e.changes()
		txn.If, txn.Then = append(txn.If, conds...), append(txn.Then, ops...)
	}
	return txn, nil
}

// absorb gives a new range the slices of its sources. It adds to txn the operations that store the
// range in place of those that the sources had.
func (r *MergedRange) absorb(txn *etcd.Txn, old MergedRanges, sources []schema.Shard) {
	table := sources[0].ID.Table
	for shards := range bySlice(sources) {
		narrower := old.At(shards[0].ID.Start)
		if narrower == nil {
			r.setBit(r.present, shards[0].ID.Start, true)
			continue
		}
		for start := range narrower.Slices(r.Start, r.End) {
			r.setBit(r.present, start, true)
		}
		key := mergedRangeKey(table, narrower.Start)
		if txn.If = append(txn.If, etcd.Cond{Key: key, ModRev: narrower.rev}); narrower.Start != r.Start {
			txn.Then = append(txn.Then, etcd.Delete(key))
		}
	}
	txn.Then = append(txn.Then, etcd.Put(mergedRangeKey(table, r.Start), r.encode()))
}
