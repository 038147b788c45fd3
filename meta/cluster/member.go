package cluster

import (
	"context"
	"fmt"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// UpdateNode changes the descriptor of a node, as the manager. It calls change with the stored
// descriptor, and again if that was modified concurrently. So change should check what its decision
// rests on: an operator may have undone a decommission, for example. Nothing is written if change
// leaves the descriptor as it is.
func (c *Cluster) UpdateNode(ctx context.Context, id schema.NodeID, change func(*Node)) error {
	_, err := c.update(ctx, func(ctx context.Context, _ *View) ([]etcd.Txn, error) {
		// The view may be behind, because the manager is not the only writer of descriptors.
		kv, ok, _, err := c.store.Get(ctx, nodeKey(id))
		if err != nil {
			return nil, err
		} else if !ok {
			return nil, ErrNoNode
		}
		n, err := decodeNode(id, kv.Value)
		if err != nil {
			return nil, err
		}
		old := *n
		if change(n); *n == old {
			return nil, nil
		}
		return []etcd.Txn{{
			If: []etcd.Cond{{Key: nodeKey(id), ModRev: kv.ModRev}}, Then: []etcd.Op{etcd.Put(nodeKey(id), appendNode(nil, n))},
		}}, nil
	})
	if err != nil {
		return fmt.Errorf("cluster: node %d: %w", id, err)
	}
	return nil
}
