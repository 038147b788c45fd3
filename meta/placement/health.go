package placement

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// LiveVoters returns how many of a group's voters are on nodes that are neither down nor dead, and
// how many it should have. That is one in a cluster that has never had three nodes for it. replicas is
// cluster.View.Replicas.
func LiveVoters(nodes []*cluster.Node, g *cluster.Group, replicas int) (have, want int) {
	homes, voters := 0, 0
	for _, n := range nodes {
		if (&node{Node: *n}).belongs(&group{Group: *g}) {
			homes++
		}
		if r, ok := g.ReplicaOn(n.ID); ok && r.Voter() {
			voters++
			if !n.Down && n.State != cluster.NodeDead {
				have++
			}
		}
	}
	if g.State == cluster.GroupSystem {
		replicas = min(homes, cluster.MaxCopies)
	}
	if homes >= Replicas || voters > 1 {
		return have, max(replicas, Replicas)
	}
	return have, 1
}

// DegradedGroups returns the groups that have a majority but too few live voters, and the groups
// that have lost their majority.
func DegradedGroups(nodes []*cluster.Node, groups []*cluster.Group, replicas int) (short, lost []schema.GroupID) {
	for _, g := range groups {
		voters := 0
		for _, r := range g.Replicas {
			if r.Voter() {
				voters++
			}
		}
		switch have, want := LiveVoters(nodes, g, replicas); {
		case 2*have <= voters:
			lost = append(lost, g.ID)
		case have < want:
			short = append(short, g.ID)
		}
	}
	return short, lost
}

// Warnings returns a line for each problem of the cluster that an operator should look at.
func Warnings(nodes []*cluster.Node, groups []*cluster.Group, replicas int) (lines []string) {
	for _, n := range nodes {
		switch {
		case n.State == cluster.NodeDead:
		case n.Down:
			lines = append(lines, fmt.Sprintf("node %d is down", n.ID))
		case n.Full:
			lines = append(lines, fmt.Sprintf("the disk of node %d is nearly full: its replicas fall behind, or their groups refuse to grow", n.ID))
		}
	}
	if zone := dominantZone(nodes); zone != "" {
		lines = append(lines, fmt.Sprintf("zone %s has a majority of the metadata's voters: to survive its loss, run meta nodes in three zones", zone))
	}
	short, lost := DegradedGroups(nodes, groups, replicas)
	var belowThree, belowFive []schema.GroupID
	for _, g := range groups {
		if _, isShort := slices.BinarySearch(short, g.ID); !isShort {
			continue
		}
		if have, _ := LiveVoters(nodes, g, replicas); have < Replicas {
			belowThree = append(belowThree, g.ID)
		} else {
			belowFive = append(belowFive, g.ID)
		}
	}
	if len(belowThree) > 0 {
		lines = append(lines, "groups with fewer than three live replicas: "+listGroups(belowThree))
	}
	if len(belowFive) > 0 {
		lines = append(lines, "groups with fewer than five live replicas: "+listGroups(belowFive))
	}
	if len(lost) > 0 {
		lines = append(lines, "groups that have lost their majority and are unavailable: "+listGroups(lost))
	}
	return lines
}

// CatchingUp returns the groups that have a voter which runs, but is behind its leader.
func CatchingUp(view *cluster.View) (ids []schema.GroupID) {
	for _, g := range view.Groups() {
		if slices.ContainsFunc(g.Replicas, func(r cluster.Replica) bool { return r.Voter() && view.IsCatchingUp(g.ID, r.Node) }) {
			ids = append(ids, g.ID)
		}
	}
	return ids
}

// CatchUpWarning returns the warning for a result of CatchingUp that is not empty.
func CatchUpWarning(ids []schema.GroupID) string {
	return "groups with a replica that is catching up: " + listGroups(ids)
}

// dominantZone returns the zone that has most of the metadata's voters, or "". A cluster in a single
// zone, or with a single voter, is not meant to survive the loss of a zone, and has none.
func dominantZone(nodes []*cluster.Node) string {
	zones, votes, voters := map[string]bool{}, map[string]int{}, 0
	for _, n := range nodes {
		if n.Zone != "" && !n.Leaving() {
			zones[n.Zone] = true
		}
		if n.MetaVoter {
			votes[n.Zone]++
			voters++
		}
	}
	for zone := range zones {
		if len(zones) > 1 && voters >= Replicas && 2*votes[zone] > voters {
			return zone
		}
	}
	return ""
}

// maxListed limits the groups that one warning names.
const maxListed = 20

func listGroups(ids []schema.GroupID) string {
	var names []string
	for _, id := range ids[:min(len(ids), maxListed)] {
		names = append(names, fmt.Sprint(id))
	}
	list := strings.Join(names, ", ")
	if len(ids) > maxListed {
		list += fmt.Sprintf(" and %d more", len(ids)-maxListed)
	}
	return list
}
