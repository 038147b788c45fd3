package path

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/planner/physical"
)

// This file names further indexes for a scan, whose entries it counts when it opens.

// fewEntries are read in so little time that no other way is worth a look.
const fewEntries = 256

// alternatives returns the indexes that the scan should compare with the chosen one when it opens. They use
// other conditions, and the estimates cannot tell which conditions leave fewer rows.
func (s *scanner) alternatives(chosen *option, indexes []option) (searches []physical.IndexSearch) {
	const maxAlternatives = 2
	if chosen.isKnown && chosen.probe == nil && chosen.entries <= fewEntries {
		return nil
	}
	var others []*option
	for i := range indexes {
		o := &indexes[i]
		isUsable := o.probe == nil && (o.spans != nil || o.index.Predicate != "") && !s.n.Table.RepeatsOrder(o.index)
		if isUsable && o.index != chosen.index && (!o.isKnown || !chosen.isKnown && o.entries <= s.rows*triedShare) {
			others = append(others, o)
		}
	}
	slices.SortStableFunc(others, func(a, b *option) int { return cmp.Compare(a.cost(), b.cost()) })
	taken := []*option{chosen}
	for _, o := range others {
		if len(searches) < maxAlternatives && !slices.ContainsFunc(taken, func(t *option) bool { return t.uses(o) }) {
			taken, searches = append(taken, o), append(searches, physical.IndexSearch{Index: o.index.ID, Spans: o.spans})
		}
	}
	return searches
}

// longShot returns an index whose conditions may keep far fewer rows than those of the primary key, although the
// guess says otherwise, or nil. An example is "tenant = $1 AND created > $2" with the key (tenant, id).
func (s *scanner) longShot(primary *option, indexes []option) (best *option) {
	if primary.probe != nil || primary.entries < 2*fewEntries {
		return nil
	}
	for i := range indexes {
		o := &indexes[i]
		// In a cluster, the entries of a unique index may be on other nodes than their rows, and are not counted.
		isUsable := o.probe == nil && o.spans != nil && !o.index.Unique && !s.n.Table.RepeatsOrder(o.index)
		if isUsable && !o.isKnown && !o.isSampled && !primary.uses(o) && (best == nil || o.cost() < best.cost()) {
			best = o
		}
	}
	return best
}
