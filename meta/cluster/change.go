package cluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// SetShardState moves shards forward to a state; those that are there already, or
// further, stay. It returns a revision at which the view shows it. ErrNoShard when
// one of them does not exist; then none has changed. With ShardExpired, an ID from
// View.Slices may also name a slice of a merged range. A large change takes several transactions; see ExpiresAtOnce.
func (c *Cluster) SetShardState(ctx context.Context, ids []schema.ShardID, state schema.ShardState) (rev int64, err error) {
	rev, err = c.update(ctx, func(_ context.Context, v *View) ([]etcd.Txn, error) {
		marks, shards := batch{}, ids
		if state == schema.ShardExpired {
			marks, shards = planExpiry(v, ids)
		}
		return planChange(v, marks, shards, true, func(ch *chunk, i int) {
			ch.shards[i].State = state
		}, func(s *schema.Shard) bool { return s.State < state })
	})
	if err != nil {
		return 0, fmt.Errorf("cluster: shards to state %s: %w", state, err)
	}
	return rev, nil
}

// ExpiresAtOnce reports whether SetShardState expires some sorted results of Slices in one transaction, so
// that a crash leaves all of them expired or none. That is always true of a single slice.
func (v *View) ExpiresAtOnce(ids []schema.ShardID) bool {
	if len(ids) == 0 || ids[0].Start == ids[len(ids)-1].Start {
		return true
	}
	marks, shards := planExpiry(v, ids)
	// The caller may name the shards of a merged range instead of its slices, so both count.
	var last *MergedRange
	for _, id := range ids {
		if r := v.absorbing(id); r != nil && r != last {
			for _, s := range v.AllShardsIn(id.Table, r.Start, r.End) {
				shards = append(shards, s.ID)
			}
			last = r
		}
	}
	txns, err := planChange(v, marks, shards, false, func(*chunk, int) {}, func(*schema.Shard) bool { return true })
	if err != nil || len(txns) != 1 {
		return len(txns) == 0 && err == nil
	}
	size := 0
	for _, o := range txns[0].Then {
		size += o.Size()
	}
	// The other half is room for what moves and merges change until then.
	return max(len(txns[0].If), len(txns[0].Then)) <= batchOps/2 && size <= batchBytes/2
}

// RemoveShards forgets shards: after their groups have dropped the rows. Those that
// do not exist are passed over. An ID from View.Slices may also name an expired slice of a merged
// range, whose rows the caller has deleted. It returns a revision at which the view shows it.
func (c *Cluster) RemoveShards(ctx context.Context, ids []schema.ShardID) (rev int64, err error) {
	rev, err = c.update(ctx, func(_ context.Context, v *View) ([]etcd.Txn, error) {
		txns, err := planChange(v, batch{}, ids, false, func(ch *chunk, i int) {
			ch.shards = slices.Delete(ch.shards, i, i+1)
		}, func(*schema.Shard) bool { return true })
		if last := len(txns) - 1; last >= 0 {
			txns[last].Then = append(txns[last].Then, forgetCreation(v, ids)...)
		}
		return append(planSlices(v, ids, false), txns...), err
	})
	if err != nil {
		return 0, fmt.Errorf("cluster: remove shards: %w", err)
	}
	return rev, nil
}

// DropTable forgets all shards of a table in one step. It returns a revision at
// which the view shows none.
func (c *Cluster) DropTable(ctx context.Context, table schema.TableID) (rev int64, err error) {
	rev, err = c.update(ctx, func(_ context.Context, v *View) ([]etcd.Txn, error) {
		if v.tables.get(table) == nil {
			return nil, nil
		}
		return []etcd.Txn{{Then: []etcd.Op{etcd.DeletePrefix(catalog.ShardsPrefix(table)), etcd.Delete(creationTimesKey(table))}}}, nil
	})
	if err != nil {
		return 0, fmt.Errorf("cluster: drop table %d: %w", table, err)
	}
	return rev, nil
}

// planChange adds to b the transactions that change those of the named shards for
// which needed holds. If strict, a shard that does not exist is ErrNoShard.
func planChange(v *View, b batch, ids []schema.ShardID, strict bool, change func(ch *chunk, i int), needed func(*schema.Shard) bool) ([]etcd.Txn, error) {
	ids = slices.Clone(ids)
	slices.SortFunc(ids, schema.ShardID.Compare)
	edits := make(map[*run]*runEdit)
	var order []*runEdit
	for _, id := range slices.Compact(ids) {
		s, r, ok := v.locate(id)
		switch {
		case !ok && strict:
			return nil, fmt.Errorf("shard %+v: %w", id, ErrNoShard)
		case !ok || !needed(&s):
			continue
		}
		e := edits[r]
		if e == nil {
			e = editRun(id.Table, r.id, r)
			edits[r] = e
			order = append(order, e)
		}
		e.change(id, change)
	}
	for _, e := range order {
		conds, ops := e.changes()
		if t := v.tables.get(e.table); len(t.merged)+len(t.closed) > 0 {
			ops = slices.Concat(ops, e.emptiedRanges(t.get(e.id)), e.emptiedClosures(t.get(e.id), t.closed))
		}
		b.add(conds, ops)
	}
	return b.txns, nil
}

// change applies f to the chunk that holds the shard.
func (e *runEdit) change(id schema.ShardID, f func(ch *chunk, i int)) {
	for c := range e.chunks {
		i, ok := findShard(e.chunks[c].shards, id)
		if ok {
			f(e.own(c), i)
			return
		}
	}
}
