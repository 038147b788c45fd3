package placement

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
)

// This file decides which shards move to other groups. Writes and large scans run at the leaders, so it
// evens out what the nodes lead. Handing whole groups over is cheaper, and Next has done that before.

// Measure is something that the nodes should lead equal shares of.
type Measure int

// Writes is a rate per second. It makes only a node that is short of room shed shards.
const (
	Bytes Measure = iota
	Rows
	Writes
	measures
)

// Weight has a value for each Measure.
type Weight [measures]float64

// Plus returns the sum of two weights.
func (w Weight) Plus(o Weight) Weight {
	for m := range w {
		w[m] += o[m]
	}
	return w
}

// negligible is by how much a node may exceed the mean in any case. Less is not worth a move.
func negligible() Weight { return Weight{Bytes: 1 << 20, Rows: 10_000, Writes: 100} }

// WeighedGroup is a group with the weight of all its shards.
type WeighedGroup struct {
	ID     schema.GroupID
	Leader schema.NodeID
	Weight Weight
	// TakesShards means that the group may be the target of a move.
	TakesShards bool
	// Load is that of the leader.
	Load NodeLoad
}

// Bundle is a set of shards in one group that move together or not at all.
type Bundle struct {
	Group  schema.GroupID
	Weight Weight
	// JointWrites is the rate of transactions that also write other tables of the group. After a move
	// they commit in two phases, which costs each of the two leaders about one more write.
	JointWrites float64
	// Client is the node that sends most of its writes, or 0 if none does.
	Client schema.NodeID
}

// shifted returns the weight that the bundle's move takes from its source, and adds to its target.
func (b *Bundle) shifted() (taken, added Weight) {
	taken, added = b.Weight, b.Weight
	price := min(b.JointWrites, b.Weight[Writes])
	taken[Writes] -= price
	added[Writes] += price
	return taken, added
}

// ShardMove moves a bundle, which is given by its position, mainly to even out one measure.
type ShardMove struct {
	Bundle int
	To     schema.GroupID
	For    Measure
}

// shares is what each node leads.
type shares struct {
	led  map[schema.NodeID]Weight
	mean Weight
	// crumbs adds up, for each node and measure, the bundles that are crumbs in that measure.
	crumbs   map[schema.NodeID]Weight
	pressure map[schema.NodeID]float64
}

func newShares(groups []WeighedGroup) *shares {
	s := &shares{led: map[schema.NodeID]Weight{}, crumbs: map[schema.NodeID]Weight{}, pressure: map[schema.NodeID]float64{}}
	for _, g := range groups {
		s.led[g.Leader], s.mean = s.led[g.Leader].Plus(g.Weight), s.mean.Plus(g.Weight)
		s.pressure[g.Leader] = g.Load.Pressure()
	}
	for m := range s.mean {
		s.mean[m] /= float64(len(s.led))
	}
	return s
}

// suffersFrom reports whether leading much of a measure is a reason for a node to shed shards. A table that leaves
// the manager pays a round trip for each timestamp, so writes stay wherever there are cores to spare.
func (s *shares) suffersFrom(node schema.NodeID, m Measure) bool {
	return m != Writes || s.pressure[node] >= 1
}

// relative makes the values of different measures comparable.
func (s *shares) relative(m Measure, value float64) float64 {
	return value / max(s.mean[m], negligible()[m])
}

// tolerance is by how much a node may exceed the mean without a penalty.
func (s *shares) tolerance(m Measure) float64 { return max(s.mean[m]/10, negligible()[m]/4) }

// isCrumb reports whether a value is too small to matter by itself.
func (s *shares) isCrumb(m Measure, value float64) bool {
	if m == Writes { // a table that leaves the manager gets slower, so that has to be worth it
		return value < s.tolerance(m)
	}
	return value < min(s.mean[m]/500, negligible()[m])
}

// addCrumbs counts a bundle of a node in the measures in which it is a crumb.
func (s *shares) addCrumbs(node schema.NodeID, w Weight) {
	for m := range measures {
		if !s.isCrumb(m, w[m]) {
			w[m] = 0
		}
	}
	s.crumbs[node] = s.crumbs[node].Plus(w)
}

// penalty grows with the square of what a node leads beyond 110 % of the mean.
func (s *shares) penalty(m Measure, led float64) float64 {
	excess := s.relative(m, max(0, led-s.mean[m]-s.tolerance(m)))
	return excess * excess
}

// overlap is large if two weights are large in the same measures.
func (s *shares) overlap(a, b Weight) (sum float64) {
	for m := range measures {
		sum += s.relative(m, a[m]) * s.relative(m, b[m])
	}
	return sum
}

// mayShed reports whether a node has a reason to get rid of some of a measure.
func (s *shares) mayShed(node schema.NodeID, m Measure, value float64) bool {
	// Moving a few crumbs does not help a node with one large table. Thousands of queues are all crumbs.
	return s.suffersFrom(node, m) && (!s.isCrumb(m, value) || s.crumbs[node][m] >= s.tolerance(m))
}

// relief returns by how much a node's penalty falls without a bundle, and in which measure most.
func (s *shares) relief(node schema.NodeID, w Weight) (sum float64, main Measure) {
	var most float64
	for m := range measures {
		if !s.mayShed(node, m, w[m]) {
			continue
		}
		led := s.led[node][m]
		gain := s.penalty(m, led) - s.penalty(m, led-w[m])
		if sum += gain; gain > most {
			most, main = gain, m
		}
	}
	return sum, main
}

// burden returns by how much a node's penalty rises with a bundle.
func (s *shares) burden(node schema.NodeID, w Weight) (sum float64) {
	for m, led := range s.led[node] {
		sum += s.penalty(Measure(m), led+w[m]) - s.penalty(Measure(m), led)
	}
	return sum
}

// IsCrowded reports whether a node that leads busy tables is short of room. NextShardMoves may then find moves
// toward clients, even if the cluster is not Uneven.
func IsCrowded(groups []WeighedGroup) bool {
	s := newShares(groups)
	return slices.ContainsFunc(groups, func(g WeighedGroup) bool {
		return s.suffersFrom(g.Leader, Writes) && s.led[g.Leader][Writes] > negligible()[Writes]
	})
}

// Uneven reports whether a node leads 20 % more than the mean of some measure. NextShardMoves aims at
// 10 %, so a cluster that has been evened out needs a real change to become uneven again.
func Uneven(groups []WeighedGroup) bool {
	s := newShares(groups)
	for node, led := range s.led {
		for m := range measures {
			if s.suffersFrom(node, m) && led[m] > s.mean[m]+max(s.mean[m]/5, negligible()[m]) {
				return true
			}
		}
	}
	return false
}

// NextShardMoves returns moves that even out the nodes, at most one for each bundle. Each move lowers
// the sum of all penalties, so repeated plans come to rest. It must also relieve its source by twice
// as much as it burdens its target, so noise in the measurements does not send a bundle back.
func NextShardMoves(groups []WeighedGroup, bundles []Bundle) (moves []ShardMove) {
	s, groups := newShares(groups), slices.Clone(groups)
	leaders := map[schema.GroupID]schema.NodeID{}
	for _, g := range groups {
		leaders[g.ID] = g.Leader
	}
	// Large bundles go first, and the small ones fill the gaps.
	order, sizes := make([]int, len(bundles)), make([]float64, len(bundles))
	for i, b := range bundles {
		order[i], sizes[i] = i, s.overlap(b.Weight, b.Weight)
		s.addCrumbs(leaders[b.Group], b.Weight)
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(sizes[b], sizes[a]) })
	// A table gets faster beside its clients, so the rates have to be measured again before anything else moves.
	if moves = s.towardClients(groups, bundles, order, leaders); len(moves) > 0 {
		return moves
	}
	// The bundles that are beside their clients go last.
	isAtClient := func(i int) bool { return bundles[i].Client == leaders[bundles[i].Group] }
	others := slices.DeleteFunc(slices.Clone(order), isAtClient)
	for _, i := range append(others, slices.DeleteFunc(order, func(i int) bool { return !isAtClient(i) })...) {
		from := leaders[bundles[i].Group]
		taken, w := bundles[i].shifted()
		relief, main := s.relief(from, taken)
		if relief == 0 {
			continue
		}
		to := s.bestTarget(groups, from, w, main)
		if to == nil || 2*s.burden(to.Leader, w) >= relief {
			continue
		}
		s.shift(from, to, taken, w)
		moves = append(moves, ShardMove{Bundle: i, To: to.ID, For: main})
	}
	return moves
}

// shift accounts for a planned move.
func (s *shares) shift(from schema.NodeID, to *WeighedGroup, taken, added Weight) {
	left := s.led[from]
	for m := range left {
		left[m] -= taken[m]
	}
	s.led[from], s.led[to.Leader], to.Weight = left, s.led[to.Leader].Plus(added), to.Weight.Plus(added)
}

// bestTarget returns a group of the other node that a weight burdens least, or nil. That is its lightest group,
// unless the main reason for the move is Writes.
func (s *shares) bestTarget(groups []WeighedGroup, from schema.NodeID, w Weight, main Measure) (best *WeighedGroup) {
	var least [3]float64
	for i := range groups {
		g := &groups[i]
		if !g.TakesShards || g.Leader == from || main == Writes && !s.hasRoomFor(g.Leader, from) {
			continue
		}
		cost := [3]float64{s.burden(g.Leader, w), s.overlap(s.led[g.Leader], w), s.overlap(g.Weight, w)}
		if best == nil || slices.Compare(cost[:], least[:]) < 0 {
			best, least = g, cost
		}
	}
	if best != nil && main == Writes {
		return busiestGroup(groups, best.Leader)
	}
	return best
}
