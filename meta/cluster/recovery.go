package cluster

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/google/uuid"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// SalvagedView returns the cluster that a salvaged store describes.
func SalvagedView(s *etcd.Salvage) (*View, error) {
	v, err := reset(s.KVs, s.Revision)
	switch {
	case err != nil:
		return nil, err
	case v.id == "" || len(v.nodes) == 0 || len(v.groups) == 0:
		return nil, errors.New("cluster: the node has not received the metadata yet")
	}
	return v, Levels{MinLevel, MaxLevel}.check(max(v.level, MinLevel))
}

// Refound turns the keys of a salvaged store, which v shows, into those of a cluster with a new ID,
// the given groups and a single node. The shards stay in their groups.
func Refound(kvs []etcd.KV, v *View, node schema.NodeID, groups []*Group) []etcd.KV {
	kvs = slices.DeleteFunc(slices.Clone(kvs), func(kv etcd.KV) bool {
		return strings.HasPrefix(kv.Key, clusterKey) || strings.HasPrefix(kv.Key, nodePrefix) || strings.HasPrefix(kv.Key, groupPrefix) ||
			strings.HasPrefix(kv.Key, statusPrefix) || strings.HasPrefix(kv.Key, movePrefix) || strings.HasPrefix(kv.Key, mergePrefix)
	})
	kvs = append(kvs,
		etcd.KV{Key: clusterKey, Value: encodeCluster(uuid.NewString(), max(v.level, MinLevel))},
		etcd.KV{Key: nodeKey(node), Value: appendNode(nil, &Node{ID: node, MetaMember: true, MetaVoter: true})})
	for _, g := range groups {
		kvs = append(kvs, etcd.KV{Key: groupKey(g.ID), Value: appendGroup(nil, g)})
	}
	return kvs
}

// AdoptShard records, as the manager, a shard of t that a group already has. A recovery needs that
// if the surviving copy of the metadata is older than the group. It does nothing if the shard is
// known, and returns ErrInvalidShard if t cannot have it. Before it adopts a merged shard, the caller
// removes the narrower shards of that range.
func (c *Cluster) AdoptShard(ctx context.Context, t *schema.Table, id schema.ShardID, group schema.GroupID) error {
	if err := checkShard(t, id); err != nil {
		return err
	}
	_, err := c.update(ctx, func(ctx context.Context, v *View) ([]etcd.Txn, error) {
		if _, known := v.Shard(id); known {
			return nil, nil
		}
		if v.absorbing(id) != nil {
			return nil, ErrInvalidShard
		}
		shards := cmp.Or(v.tables.get(t.Storage()), &tableShards{})
		txn := etcd.Txn{
			If:   []etcd.Cond{{Key: creationKey, ModRev: v.Rev(), AtMost: true}},
			Then: []etcd.Op{etcd.Put(creationKey, nil)},
		}
		for _, k := range assignKeys(t, shards.get(shards.owner(runOf(t, id))), []schema.ShardID{id}, sharedKeyLimit(shards.live+1)) {
			for _, created := range k.created {
				k.edit.add(t, created, group)
			}
			conds, ops := k.edit.changes()
			txn.If, txn.Then = append(txn.If, conds...), append(txn.Then, ops...)
		}
		if id.Tier > 0 && shards.merged.At(id.Start) == nil {
			// It is not known which slices have rows.
			r := newMergedRange(id.Start, t.ShardEnd(id), id.Tier)
			r.present = bytes.Repeat([]byte{0xff}, len(r.present))
			txn.Then = append(txn.Then, etcd.Put(mergedRangeKey(id.Table, id.Start), r.encode()), etcd.Put(moveSwitchedKey, nil))
		}
		err := c.recordCreation(ctx, &txn, v, t, []schema.ShardID{id})
		return []etcd.Txn{txn}, err
	})
	if err != nil {
		return fmt.Errorf("cluster: adopt shard %+v: %w", id, err)
	}
	return nil
}
