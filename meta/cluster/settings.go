package cluster

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// This file has what operators tell the manager about replicas. Any node may write these keys.

const (
	fiveReplicasKey = clusterKey + "/five-replicas"
	repairPrefix    = clusterKey + "/repair/"
)

// Replicas returns how many replicas a data group should have: Copies or MaxCopies.
func (v *View) Replicas() int {
	if v.fiveReplicas {
		return MaxCopies
	}
	return Copies
}

// SetReplicas sets what View.Replicas returns. It may return a *RefusedError.
func (c *Cluster) SetReplicas(ctx context.Context, replicas int) error {
	switch nodes := countStaying(c.View().nodes, nil, hasDataRole); {
	case replicas == Copies:
		return c.writeUnfenced(ctx, etcd.Txn{Then: []etcd.Op{etcd.Delete(fiveReplicasKey)}})
	case replicas != MaxCopies:
		return refuse("a group has %d or %d replicas", Copies, MaxCopies)
	case nodes < replicas:
		return refuse("%d replicas need as many data nodes, and the cluster has %d", replicas, nodes)
	}
	return c.writeUnfenced(ctx, etcd.Txn{Then: []etcd.Op{etcd.Put(fiveReplicasKey, nil)}})
}

// Repairs returns the nodes whose replicas an operator wants rebuilt without further waiting.
func (v *View) Repairs() []schema.NodeID { return v.repairs }

// RequestRepair adds a node that is down to View.Repairs. It returns
// ErrNoNode or a *RefusedError.
func (c *Cluster) RequestRepair(ctx context.Context, id schema.NodeID) error {
	if err := checkDown(c.View().Node(id)); err != nil {
		return err
	}
	return c.writeUnfenced(ctx, etcd.Txn{Then: []etcd.Op{etcd.Put(repairKey(id), nil)}})
}

// EndRepairs removes the nodes that are back or dead from View.Repairs, as the manager.
func (c *Cluster) EndRepairs(ctx context.Context) error {
	v := c.View()
	for _, id := range v.repairs {
		if n := v.Node(id); n == nil || !n.Down || n.State == NodeDead {
			if err := c.write(ctx, etcd.Delete(repairKey(id))); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkDown returns why a node cannot be treated as lost, or nil.
func checkDown(n *Node) error {
	switch {
	case n == nil:
		return ErrNoNode
	case !n.Down && n.State != NodeDead:
		return refuse("node %d is not down; the manager takes up to 15 seconds to notice that a node has stopped", n.ID)
	}
	return nil
}

func repairKey(id schema.NodeID) string { return repairPrefix + strconv.Itoa(int(id)) }

// writeUnfenced runs a transaction that is safe to repeat, and waits until the view shows its result.
// Failed conditions are no error.
func (c *Cluster) writeUnfenced(ctx context.Context, txn etcd.Txn) error {
	return c.store.Retry(ctx, func(ctx context.Context) error {
		res, err := c.store.Txn(ctx, txn)
		if err == nil {
			_, err = c.mirror.Settle(ctx, res.Rev)
		}
		return err
	})
}

func (e *edit) settingEvent(ev *etcd.Event) error {
	switch {
	case ev.Key == fiveReplicasKey:
		e.fiveReplicas = !ev.Deleted
	case strings.HasPrefix(ev.Key, repairPrefix):
		id, err := parseNumber(ev.Key, repairPrefix, 16)
		e.repairs = slices.DeleteFunc(slices.Clone(e.repairs), func(n schema.NodeID) bool { return n == schema.NodeID(id) })
		if !ev.Deleted {
			e.repairs = append(e.repairs, schema.NodeID(id))
		}
		return err
	}
	return nil
}
