package cluster

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
)

// This file chooses the groups of the new shards that do not start in the HomeGroup. Writes and scans
// run at the leaders, so it spreads shards over the leaders' nodes rather than over the groups.

const (
	// loadWindow is how many of a table's keys on each side of a new run count as its load.
	loadWindow = 256
	// maxRelatives limits how many tables are searched for one that is tied by foreign keys.
	maxRelatives = 32
)

// Spread reports whether more than one node can lead the groups that take new shards.
func (v *View) Spread() bool {
	var first schema.NodeID
	for _, g := range v.groups {
		for _, r := range g.Replicas {
			if g.State == GroupOpen && r.Voter() {
				if first = cmp.Or(first, r.Node); r.Node != first {
					return true
				}
			}
		}
	}
	return false
}

// Leader returns the node that has last reported leading a group, or 0 if none has.
func (v *View) Leader(id schema.GroupID) schema.NodeID {
	if s := v.GroupStatus(id); s != nil {
		return s.Leader
	}
	return 0
}

// FullNode returns a node with a replica of the group whose disk is nearly full, or 0.
func (v *View) FullNode(id schema.GroupID) schema.NodeID {
	if g := v.Group(id); g != nil {
		for _, r := range g.Replicas {
			if n := v.Node(r.Node); n != nil && n.Full && !r.Leaving {
				return n.ID
			}
		}
	}
	return 0
}

// BlockingNode returns a node whose full disk keeps a group from growing, or 0 if a majority has room.
// alsoFull, unless 0, is a node that is known to be full although the view may not say so yet.
func (v *View) BlockingNode(id schema.GroupID, alsoFull schema.NodeID) schema.NodeID {
	g, full := v.Group(id), v.FullNode(id)
	if g == nil {
		return 0
	}
	if _, ok := g.ReplicaOn(alsoFull); ok {
		full = alsoFull
	}
	hasRoom := func(n schema.NodeID) bool { return n != alsoFull && v.Up(n) && !v.Node(n).Full }
	if full != 0 && g.HasMajority(hasRoom) {
		return 0
	}
	return full
}

// HasMajority reports whether most of a group's voters are on nodes for which fit returns true.
func (g *Group) HasMajority(fit func(schema.NodeID) bool) bool {
	balance := 0
	for _, r := range g.Replicas {
		switch {
		case !r.Voter():
		case fit(r.Node):
			balance++
		default:
			balance--
		}
	}
	return balance > 0
}

// Up reports whether a node exists and is neither down nor dead.
func (v *View) Up(id schema.NodeID) bool {
	n := v.Node(id)
	return n != nil && !n.Down && n.State != NodeDead
}

// TakesShards reports whether a group exists, is open, and has not lost its majority.
func (v *View) TakesShards(g *Group) bool {
	return g != nil && g.State == GroupOpen && g.HasMajority(v.Up)
}

// unpartitioned reports whether all shards of a table belong in one group, its home.
func unpartitioned(t *schema.Table) bool { return !t.Sliced() && len(t.PartitionBy) == 0 }

// followsKeys reports whether the slices of a table belong in the group of its uniqueness shards. If the
// primary key lacks the time column, every write changes both, and would otherwise need a two-phase commit.
// In a cluster only queues are kept together, because other tables gain more from using all nodes.
func followsKeys(v *View, t *schema.Table) bool {
	if !hasKeyWithoutTime(t) {
		return false
	}
	_, isQueue := t.Due()
	return isQueue || !v.Spread()
}

// hasKeyWithoutTime reports whether a time-partitioned table with one partition checks its primary key in uniqueness shards.
func hasKeyWithoutTime(t *schema.Table) bool {
	return t.Sliced() && t.Partitions == 1 && len(t.Key) > 0 && !slices.Contains(t.Key, t.Time)
}

// keyGroup returns the group of the first uniqueness shard of a table for which followsKeys holds. Before
// there is one, it returns the group of any other shard, or 0.
func (t *tableShards) keyGroup(table *schema.Table) schema.GroupID {
	start := table.SliceStart(0)
	for _, r := range t.holding(start, schema.IndexPartition) {
		pattern, _ := r.shards.at(start)
		for _, s := range pattern {
			if s.ID.Index() {
				return s.Group
			}
		}
	}
	for _, runs := range [][]*run{t.sliced, t.null} {
		if len(runs) > 0 {
			return runs[0].firstGroup()
		}
	}
	return 0
}

// home returns the group of an unpartitioned table, which its first shard has fixed. It returns 0
// if the table has no shards yet.
func (v *View) home(storage schema.TableID) schema.GroupID {
	return v.tables.get(storage).home()
}

// relativesHome returns the home of a table that should share its group with t, or 0 if there is
// none. These are t itself before it was rewritten, and the tables that foreign keys tie to it,
// directly or through others. The first of them to get a shard decides for all.
func (c *Cluster) relativesHome(ctx context.Context, v *View, t *schema.Table) (schema.GroupID, error) {
	var queue []schema.TableID
	add := func(id schema.TableID) {
		if len(queue) < maxRelatives && !slices.Contains(queue, id) {
			queue = append(queue, id)
		}
	}
	addRelatives := func(t *schema.Table) {
		for i := range t.ForeignKeys {
			add(t.ForeignKeys[i].Table)
		}
		for _, id := range t.Referrers {
			add(id)
		}
	}
	if t.Storage() != t.ID {
		add(t.ID)
	}
	addRelatives(t)
	for i := 0; i < len(queue); i++ {
		kv, found, _, err := c.store.Get(ctx, catalog.Key(queue[i]))
		if err != nil {
			return 0, err
		}
		// A table without a descriptor is being created, perhaps by the same transaction.
		home := v.home(queue[i])
		if found {
			relative, err := schema.DecodeTable(kv.Value)
			if err != nil {
				return 0, fmt.Errorf("%s: %w", kv.Key, err)
			}
			addRelatives(relative)
			if home = v.home(relative.Storage()); !unpartitioned(relative) {
				continue
			}
		}
		if home != 0 {
			return home, nil
		}
	}
	return 0, nil
}

// load counts things by the group that holds them and by the node that leads that group.
type load struct {
	view    *View
	byGroup map[schema.GroupID]int
	byNode  map[schema.NodeID]int
}

func newLoad(v *View) *load { return &load{v, map[schema.GroupID]int{}, map[schema.NodeID]int{}} }

// onReplicas returns how many replicas of the counted things are on the nodes that have a replica of g.
func (l *load) onReplicas(g *Group) (sum int) {
	for id, count := range l.byGroup {
		other := l.view.Group(id)
		if other == nil {
			continue
		}
		for _, r := range g.Replicas {
			if _, ok := other.ReplicaOn(r.Node); ok {
				sum += count
			}
		}
	}
	return sum
}

func (l *load) add(g schema.GroupID) {
	l.byGroup[g]++
	l.byNode[l.view.Leader(g)]++
}

// addRun counts each partition and overflow number of a run once, however many slices it has so
// far: the run that is being filled will grow as large as the others.
func (l *load) addRun(shards iter.Seq[schema.Shard], indexes bool) {
	seen := map[[2]uint16]bool{}
	for s := range shards {
		if key := [2]uint16{s.ID.Partition, s.ID.Sequence}; !seen[key] && s.State.Live() && (indexes || !s.ID.Index()) {
			seen[key] = true
			l.add(s.Group)
		}
	}
}

// spreader chooses the groups for the new shards of one table in one transaction.
type spreader struct {
	view  *View
	table *schema.Table
	// load is the table's runs. It is nil until the first choice.
	load *load
}

// newSpreader returns nil if only one node can lead.
func newSpreader(v *View, t *schema.Table) *spreader {
	if !v.Spread() {
		return nil
	}
	return &spreader{view: v, table: t}
}

func (s *spreader) measure(around runID) *load {
	l := newLoad(s.view)
	if t := s.view.tables.get(s.table.Storage()); t != nil {
		i, _ := findRun(t.sliced, around)
		for _, r := range t.sliced[max(i-loadWindow, 0):min(i+loadWindow, len(t.sliced))] {
			l.addRun(r.shards.patterns, false)
		}
	}
	return l
}

// choose returns the group for a new partition or overflow number of a run. full is the group of
// the shard that has overflowed, or nil.
func (s *spreader) choose(e *runEdit, p placement, full *Group) (schema.GroupID, error) {
	v := s.view
	if s.load == nil {
		s.load = s.measure(e.id)
	}
	run := newLoad(v)
	run.addRun(e.shards, true)
	best, bestCost := noGroup, []float64(nil)
	for _, g := range v.groups {
		if g.State != GroupOpen {
			continue
		}
		node := v.Leader(g.ID)
		leader := v.Node(node)
		// Earlier entries take precedence. The partitions of a run are written at the same time,
		// so they are kept apart before the table as a whole is evened out. That goes for their
		// followers too, because a follower has about half as much work with a write as its leader.
		cost := []float64{
			float64(bit(!g.HasMajority(v.Up))), // its last reported leader may well be up
			float64(bit(v.FullNode(g.ID) != 0)),
			float64(bit(leader == nil || leader.Down || leader.State != NodeActive)),
			float64(overlap(v, g, full)),
			float64(run.byNode[node]), float64(s.load.byNode[node]),
			float64(run.byGroup[g.ID]), float64(run.onReplicas(g)), float64(s.load.byGroup[g.ID]),
			score(g.ID, p, 1),
		}
		if best == noGroup || slices.Compare(cost, bestCost) < 0 {
			best, bestCost = g.ID, cost
		}
	}
	if best == noGroup {
		return 0, ErrNoGroup
	}
	if !(schema.ShardID{Partition: p.partition}).Index() {
		s.load.add(best)
	}
	return best, nil
}

// How much a group has in common with that of a full shard.
const (
	sharesNothing = iota
	sharesNode
	sharesLeader
	sameGroup
)

func overlap(v *View, g, full *Group) int {
	switch {
	case full == nil:
		return sharesNothing
	case g.ID == full.ID:
		return sameGroup
	case v.Leader(g.ID) == v.Leader(full.ID):
		return sharesLeader
	case slices.ContainsFunc(full.Replicas, func(r Replica) bool { _, ok := g.ReplicaOn(r.Node); return ok }):
		return sharesNode
	}
	return sharesNothing
}

// overflow returns the group of a shard that follows a full one. The same overflow number of the
// run's other slices stays in one group, which makes larger segments.
func (s *spreader) overflow(e *runEdit, p placement, full schema.GroupID) (schema.GroupID, error) {
	v := s.view
	if peer, ok := e.find(func(x *schema.Shard) bool { return x.ID.Partition == p.partition && x.ID.Sequence == p.sequence }); ok {
		if g := v.Group(peer.Group); v.TakesShards(g) && v.FullNode(g.ID) == 0 && overlap(v, g, v.Group(full)) < sharesLeader {
			return g.ID, nil
		}
	}
	return s.choose(e, p, v.Group(full))
}
