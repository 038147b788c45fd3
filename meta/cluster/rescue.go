package cluster

import (
	"cmp"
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
// kv/cluster/rescue). The record stays until the group's tables have been repaired.
type Rescue struct {
	Group schema.GroupID
	// Replica is the only voter in this Generation of the group's descriptor.
	Replica, Generation uint64
	// Tables are the sorted IDs of the tables that had shards in the group.
	Tables []schema.TableID
	// Unverified are the sorted IDs of the storages that may have lost entries of unique keys.
	Unverified []schema.TableID

	modRev int64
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

// IsUnverified reports whether a storage must refuse writes, because its unique keys may accept duplicates.
func (v *View) IsUnverified(storage schema.TableID) bool {
	return slices.ContainsFunc(v.rescues, func(r *Rescue) bool {
		_, found := slices.BinarySearch(r.Unverified, storage)
		return found
	})
}

// CheckDown returns ErrNoNode or a *RefusedError unless a node is down or dead.
func (v *View) CheckDown(id schema.NodeID) error { return checkDown(v.Node(id)) }

// AbandonNodes marks all of some nodes as dead, or else returns the error of CheckDown. Any node may call it.
func (c *Cluster) AbandonNodes(ctx context.Context, ids ...schema.NodeID) error {
	return c.editNodes(ctx, func(nodes []*Node) (changed []*Node, _ error) {
		for _, id := range ids {
			n := findNode(nodes, id)
			if err := checkDown(n); err != nil {
				return nil, err
			}
			if n.State != NodeDead {
				n.markLost()
				changed = append(changed, n)
			}
		}
		return changed, nil
	})
}

// BeginRescue stores a rescue together with the group's next descriptor, in which all other replicas are
// leaving. It chooses the Generation, and returns a *RefusedError if the group has changed since v. Any
// node may call it.
func (c *Cluster) BeginRescue(ctx context.Context, v *View, record Rescue) error {
	id, replica := record.Group, record.Replica
	old := v.Group(id)
	next := Group{ID: id, State: old.State, Generation: old.Generation + 1, Replicas: []Replica{{ID: replica, Node: schema.ReplicaNode(replica)}}}
	for _, r := range old.Replicas {
		if r.ID != replica {
			next.Replicas = append(next.Replicas, Replica{ID: r.ID, Node: r.Node, Learner: r.Learner, Leaving: true})
		}
	}
	earlier := cmp.Or(v.Rescue(id), &Rescue{})
	record.Generation = next.Generation
	record.Tables, record.Unverified = sortedUnion(record.Tables, earlier.Tables), sortedUnion(record.Unverified, earlier.Unverified)
	err := c.writeUnfenced(ctx, etcd.Txn{
		If:   []etcd.Cond{{Key: groupKey(id), ModRev: v.rev, AtMost: true}},
		Then: []etcd.Op{etcd.Put(groupKey(id), appendGroup(nil, &next)), etcd.Put(rescueKey(id), encodeRescue(&record))},
	})
	if stored := c.View().Rescue(id); err == nil && (stored == nil || stored.Generation != next.Generation || stored.Replica != replica) {
		return refuse("group %d has changed meanwhile; try again", id)
	}
	return err
}

func sortedUnion(a, b []schema.TableID) []schema.TableID {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// MarkVerified removes a storage from the Unverified of some rescues. Any node may call it.
func (c *Cluster) MarkVerified(ctx context.Context, rescues []*Rescue, storage schema.TableID) error {
	rescues = slices.DeleteFunc(slices.Clone(rescues), func(r *Rescue) bool { return !slices.Contains(r.Unverified, storage) })
	return c.editRescues(ctx, rescues, func(r Rescue) etcd.Op {
		r.Unverified = slices.DeleteFunc(slices.Clone(r.Unverified), func(id schema.TableID) bool { return id == storage })
		return etcd.Put(rescueKey(r.Group), encodeRescue(&r))
	})
}

// EndRescues deletes the records of some rescues. Any node may call it.
func (c *Cluster) EndRescues(ctx context.Context, rescues []*Rescue) error {
	return c.editRescues(ctx, rescues, func(r Rescue) etcd.Op { return etcd.Delete(rescueKey(r.Group)) })
}

// editRescues changes the newest record of each rescue, unless it is gone or a later rescue has replaced it.
func (c *Cluster) editRescues(ctx context.Context, rescues []*Rescue, edit func(Rescue) etcd.Op) error {
	for _, r := range rescues {
		if err := c.store.Retry(ctx, func(ctx context.Context) error {
			stored := c.View().Rescue(r.Group)
			if stored == nil || stored.Generation != r.Generation {
				return nil
			}
			unchanged := etcd.Cond{Key: rescueKey(r.Group), ModRev: stored.modRev}
			res, err := c.store.Txn(ctx, etcd.Txn{If: []etcd.Cond{unchanged}, Then: []etcd.Op{edit(*stored)}})
			if err != nil {
				return err
			}
			if _, err = c.mirror.Settle(ctx, res.Rev); err == nil && !res.OK {
				return etcd.ErrConflict
			}
			return err
		}); err != nil {
			return err
		}
	}
	return nil
}

func rescueKey(id schema.GroupID) string { return rescuePrefix + strconv.FormatUint(uint64(id), 10) }

// encodeRescue returns the record as uvarints: replica, generation, and each list after its length.
func encodeRescue(r *Rescue) []byte {
	return schema.AppendRecord(nil, rescueVersion, func(b []byte) []byte {
		b = appendUvarints(b, r.Replica, r.Generation)
		for _, list := range [][]schema.TableID{r.Tables, r.Unverified} {
			b = appendUvarints(b, uint64(len(list)))
			for _, id := range list {
				b = appendUvarints(b, uint64(id))
			}
		}
		return b
	})
}

func decodeRescue(id schema.GroupID, src []byte) (*Rescue, error) {
	_, b, err := schema.OpenRecord(src, rescueVersion)
	r := reader{b: b, err: err}
	record := &Rescue{Group: id, Replica: r.uvarint(maxUint), Generation: r.uvarint(maxUint)}
	for _, list := range []*[]schema.TableID{&record.Tables, &record.Unverified} {
		for n := r.uvarint(uint64(len(r.b))); n > 0 && r.err == nil; n-- {
			*list = append(*list, schema.TableID(r.uvarint(math.MaxUint32)))
		}
	}
	return record, r.close()
}

func (e *edit) rescueEvent(ev *etcd.Event) error {
	id, err := parseNumber(ev.Key, rescuePrefix, 32)
	var record *Rescue
	if err == nil && !ev.Deleted {
		record, err = decodeRescue(schema.GroupID(id), ev.Value)
	}
	if record != nil {
		record.modRev = ev.ModRev
	}
	e.rescues = replace(slices.Clone(e.rescues), schema.GroupID(id), record, func(r *Rescue) schema.GroupID { return r.Group })
	return err
}
