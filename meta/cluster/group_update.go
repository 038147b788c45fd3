package cluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// SetGroups stores descriptors of groups, as the manager. Each must be one generation after the
// stored one, and generation 1 creates a group. Any other is skipped: it is stored already, or was
// planned from an outdated view.
func (c *Cluster) SetGroups(ctx context.Context, groups []*Group) error {
	_, err := c.update(ctx, func(_ context.Context, v *View) ([]etcd.Txn, error) {
		var b batch
		for _, g := range groups {
			old := v.Group(g.ID)
			if old == nil && g.Generation == 1 && !v.removed(g.ID) || old != nil && g.Generation == old.Generation+1 {
				// Without the condition, an attempt that has timed out could arrive after later
				// generations and replace them. The fence does not stop it, since the manager is the same.
				unchanged := etcd.Cond{Key: groupKey(g.ID), ModRev: v.Rev(), AtMost: true}
				b.add([]etcd.Cond{unchanged}, []etcd.Op{etcd.Put(groupKey(g.ID), appendGroup(nil, g))})
			}
		}
		return b.txns, nil
	})
	if err != nil {
		return fmt.Errorf("cluster: store groups: %w", err)
	}
	return nil
}

// RemoveGroup deletes a sealed group, as the manager. It does nothing while the group has shards or
// is the last one, whose ID keeps those of removed groups from being reused.
func (c *Cluster) RemoveGroup(ctx context.Context, id schema.GroupID) error {
	_, err := c.update(ctx, func(_ context.Context, v *View) ([]etcd.Txn, error) {
		if g := v.Group(id); g == nil || g.State != GroupSealed || g == v.groups[len(v.groups)-1] {
			return nil, nil
		}
		if slices.ContainsFunc(v.moves, func(m *Move) bool { return m.From == id || m.To == id }) {
			return nil, nil
		}
		for table := range v.tables.ids {
			if slices.Contains(v.AllGroups(table), id) {
				return nil, nil
			}
		}
		return []etcd.Txn{{Then: []etcd.Op{etcd.Delete(groupKey(id)), etcd.Delete(statusKey(id)), etcd.DeletePrefix(statusKey(id) + "/")}}}, nil
	})
	if err != nil {
		return fmt.Errorf("cluster: remove group %d: %w", id, err)
	}
	return nil
}

// Struck reports whether a group has dropped a replica for good, so that its node may delete it.
// A view that is too old to know the replica returns false.
func (v *View) Struck(id schema.GroupID, replica uint64) bool {
	g := v.Group(id)
	if g == nil {
		return v.removed(id)
	}
	return g.Generation >= schema.ReplicaGeneration(replica) && !slices.ContainsFunc(g.Replicas, func(r Replica) bool { return r.ID == replica })
}

// removed reports whether a group that the view lacks has existed before. Groups are created in
// the order of their IDs.
func (v *View) removed(id schema.GroupID) bool {
	return len(v.groups) > 0 && id < v.groups[len(v.groups)-1].ID
}
