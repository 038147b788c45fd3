package placement

import (
	"github.com/dejaq/fasti/meta/schema"
)

// This file decides where busy tables belong. A lightly loaded cluster keeps them on the manager, which needs the
// fewest round trips. A node that is short of room sheds them, first to the nodes of their clients.

// NodeLoad says how busy a node's cores have been for some seconds.
type NodeLoad struct {
	// Used is the share of the cores that the process has used.
	Used float64
	// Queued is the mean number of goroutines that have waited for each core. It also shows a quota, or a neighbour
	// on the machine, which Used does not.
	Queued float64
}

const (
	// A node is short of room from fullUse or fullQueue on. Half of the cores count as all, because
	// hyperthreads, interrupts and clients share them.
	fullUse, fullQueue = 0.5, 0.5
	// margin separates the loads at which tables move in opposite directions.
	margin = 0.7
)

// Pressure is at least 1 if the node is short of room.
func (l NodeLoad) Pressure() float64 { return max(l.Used/fullUse, l.Queued/fullQueue) }

// MayGather reports whether the home node can take back the tables of another, without having to shed them again.
// shedAt is its Used when it has last shed tables, or 1. Under a quota, that is the only sign of how much it can do.
func MayGather(home, other NodeLoad, shedAt float64) bool {
	return max(home.Pressure(), other.Pressure()) < margin && home.Used+other.Used < margin*fullUse*shedAt
}

// hasRoomFor reports whether a node is clearly better off than one that is short of room. Two full nodes gain nothing
// by an exchange, however many writes each of them manages.
func (s *shares) hasRoomFor(to, from schema.NodeID) bool {
	return s.pressure[to] < max(1, margin*s.pressure[from])
}

// busiestGroup returns the group of a node that takes its busy tables, or nil. Their commits then share log entries.
func busiestGroup(groups []WeighedGroup, node schema.NodeID) (best *WeighedGroup) {
	for i := range groups {
		if g := &groups[i]; g.TakesShards && g.Leader == node && (best == nil || g.Weight[Writes] > best.Weight[Writes]) {
			best = g
		}
	}
	return best
}

// towardClients returns the moves that take bundles from nodes without room to the nodes of their clients. Such a move
// saves the forwarding, so it is enough that it leaves the nodes no less even. The way back would have to make them
// more even, and so is never taken.
func (s *shares) towardClients(groups []WeighedGroup, bundles []Bundle, order []int, leaders map[schema.GroupID]schema.NodeID) (moves []ShardMove) {
	for _, i := range order {
		b := &bundles[i]
		from, to := leaders[b.Group], busiestGroup(groups, b.Client)
		taken, added := b.shifted()
		if to == nil || to.Leader == from || taken[Writes] == 0 || !s.mayShed(from, Writes, taken[Writes]) {
			continue
		}
		if relief, _ := s.relief(from, taken); s.burden(to.Leader, added) <= relief {
			s.shift(from, to, taken, added)
			moves = append(moves, ShardMove{Bundle: i, To: to.ID, For: Writes})
		}
	}
	return moves
}
