package cluster

import (
	"context"
	"math"
	"slices"
	"strconv"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	rescuePrefix  = clusterKey + "/rescue/"
	rescueVersion = 1
)

// Rescue records that a group which has lost its majority starts again from one replica (package
// kv/rescue). The record stays until the group's tables have been repaired.
type Rescue struct {
	Group schema.GroupID
	// Replica is the only voter in this Generation of the group's descriptor.
	Replica, Generation uint64
	// Tables are the sorted IDs of the tables that had shards in the group.
	Tables []schema.TableID
}

// Term returns the Raft term with which the group starts again. It is far above any that elections
// have reached, and above that of an earlier rescue.
func (r *Rescue) Term() uint64 { return r.Generation << 28 }

// Rescues returns the unfinished rescues in the order of their groups.
func (v *View) Rescues() []*Rescue { return v.rescues }

// Rescue returns the unfinished rescue of a group, or nil.
func (v *View) Rescue(id schema.GroupID) *Rescue {
	if i := slices.IndexFunc(v.rescues, func(r *Rescue) bool { return r.Group == id }); i >= 0 {
		return v.rescues[i]
	}
	return nil
}

// AbandonNode marks a node that is down as dead. It returns ErrNoNode or a *RefusedError. Any node may call it.
func (c *Cluster) AbandonNode(ctx context.Context, id schema.NodeID) error {
	return c.editNodes(ctx, func(nodes []*Node) ([]*Node, error) {
		n := findNode(nodes, id)
		if err := checkDown(n); err != nil {
			return nil, err
		}
		n.markLost()
		return []*Node{n}, nil
	})
}

// BeginRescue stores a rescue together with the group's next descriptor, in which all other replicas are
// leaving. It returns a *RefusedError if the group has changed since v. Any node may call it.
func (c *Cluster) BeginRescue(ctx context.Context, v *View, id schema.GroupID, replica uint64, tables []schema.TableID) error {
	old := v.Group(id)
	next := Group{ID: id, State: old.State, Generation: old.Generation + 1, Replicas: []Replica{{ID: replica, Node: schema.ReplicaNode(replica)}}}
	for _, r := range old.Replicas {
		if r.ID != replica {
			next.Replicas = append(next.Replicas, Replica{ID: r.ID, Node: r.Node, Learner: r.Learner, Leaving: true})
		}
	}
	if earlier := v.Rescue(id); earlier != nil {
		tables = slices.Concat(tables, earlier.Tables)
	}
	record := Rescue{id, replica, next.Generation, slices.Compact(slices.Sorted(slices.Values(tables)))}
	err := c.writeUnfenced(ctx, etcd.Txn{
		If:   []etcd.Cond{{Key: groupKey(id), ModRev: v.rev, AtMost: true}},
		Then: []etcd.Op{etcd.Put(groupKey(id), appendGroup(nil, &next)), etcd.Put(rescueKey(id), encodeRescue(&record))},
	})
	if stored := c.View().Rescue(id); err == nil && (stored == nil || stored.Generation != next.Generation || stored.Replica != replica) {
		return refuse("group %d has changed meanwhile; try again", id)
	}
	return err
}

// EndRescues deletes the records that v has, unless they have been replaced. Any node may call it.
func (c *Cluster) EndRescues(ctx context.Context, v *View) error {
	for _, r := range v.rescues {
		key := rescueKey(r.Group)
		txn := etcd.Txn{If: []etcd.Cond{{Key: key, ModRev: v.rev, AtMost: true}}, Then: []etcd.Op{etcd.Delete(key)}}
		if err := c.writeUnfenced(ctx, txn); err != nil {
			return err
		}
	}
	return nil
}

func rescueKey(id schema.GroupID) string { return rescuePrefix + strconv.FormatUint(uint64(id), 10) }

// encodeRescue returns the record as uvarints: replica, generation, number of tables, and their IDs.
func encodeRescue(r *Rescue) []byte {
	return schema.AppendRecord(nil, rescueVersion, func(b []byte) []byte {
		b = appendUvarints(b, r.Replica, r.Generation, uint64(len(r.Tables)))
		for _, id := range r.Tables {
			b = appendUvarints(b, uint64(id))
		}
		return b
	})
}

func decodeRescue(id schema.GroupID, src []byte) (*Rescue, error) {
	_, b, err := schema.OpenRecord(src, rescueVersion)
	r := reader{b: b, err: err}
	record := &Rescue{Group: id, Replica: r.uvarint(maxUint), Generation: r.uvarint(maxUint)}
	for n := r.uvarint(uint64(len(r.b))); n > 0 && r.err == nil; n-- {
		record.Tables = append(record.Tables, schema.TableID(r.uvarint(math.MaxUint32)))
	}
	return record, r.close()
}

func (e *edit) rescueEvent(ev *etcd.Event) error {
	id, err := parseNumber(ev.Key, rescuePrefix, 32)
	var record *Rescue
	if err == nil && !ev.Deleted {
		record, err = decodeRescue(schema.GroupID(id), ev.Value)
	}
	e.rescues = replace(slices.Clone(e.rescues), schema.GroupID(id), record, func(r *Rescue) schema.GroupID { return r.Group })
	return err
}
