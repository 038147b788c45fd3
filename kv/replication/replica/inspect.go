package replica

import (
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/meta/schema"
)

// This file has read-only accessors for the system views.

// Size is Host.Size for this group alone.
func (g *Group) Size(t schema.TableID) (int64, error) {
	all, err := g.h.size(keys.GroupBounds(g.id))
	if err != nil || t == 0 {
		return all, err
	}
	var sum int64
	for _, k := range keys.DataKinds() {
		n, err := g.KindSize(t, k)
		if err != nil {
			return 0, err
		}
		sum += n
	}
	return min(sum, all), nil // its kinds may share a block
}

// KindSize is Size for one kind of a table's keys.
func (g *Group) KindSize(t schema.TableID, kind keys.Kind) (int64, error) {
	return g.h.size(keys.TableBounds(g.id, kind, t))
}

// RowWaits returns one edge for each wait for a row in the groups that this node leads. It leaves
// out the system group, whose locks are advisory locks.
func (h *Host) RowWaits() (edges []WaitEdge) {
	for _, x := range h.waits() {
		switch {
		case x.l.g.id == schema.SystemGroup:
		case len(x.blockers) > 0:
			edges = append(edges, WaitEdge{Waiter: x.w.Owner.Session, Blocker: x.blockers[0].Session})
		case len(x.ahead) > 0:
			edges = append(edges, WaitEdge{Waiter: x.w.Owner.Session, Blocker: x.ahead[0].Owner.Session, Queued: true})
		}
	}
	return edges
}
