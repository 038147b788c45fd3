package move

import (
	"context"
	"slices"
	"time"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/placement"
	"github.com/dejaq/fasti/meta/schema"
)

// Small tables start in cluster.HomeGroup. This file brings back those that are elsewhere: because an
// earlier release has placed them, the home group was unavailable, or a load has passed.

// dueGathering returns moves into the home group, all from the groups of one node.
func (b *Balancer) dueGathering(ctx context.Context, view *cluster.View) []batch {
	home := cluster.HomeGroup(view.Groups())
	if home == schema.SystemGroup || view.FullNode(home) != 0 || len(b.surveys) < keptSurveys || len(b.stragglers) > 0 {
		return nil
	}
	last := b.surveys[len(b.surveys)-1]
	shedAt := 1.0
	if time.Since(b.shedAt) < shedMemory {
		shedAt = b.shedLoad.Used
	}
	fitsHome := func(g schema.GroupID) bool {
		from, to := last.groups[g].leader, last.groups[home].leader
		var added placement.NodeLoad
		if from != to {
			_, added = b.surveys.load(from)
		}
		_, load := b.surveys.load(to)
		return g != home && placement.MayGather(load, added, shedAt)
	}
	// A detailed survey is costly, so it is taken only if some table might move.
	tables := b.tablesKeptTogether(view)
	if !slices.ContainsFunc(tables, func(t weighedTable) bool {
		return slices.ContainsFunc(t.units, func(u bundle) bool { return fitsHome(u.Group) && !b.mustStay(view, u) })
	}) {
		return nil
	}
	detailed, err := b.mover.survey(ctx, view, true)
	if err != nil {
		return nil // the next round tries again
	}
	for _, t := range tables {
		for i, u := range t.units {
			t.units[i].Weight = surveys{detailed}.weighUnit(u.units[0])
		}
	}
	var batches []batch
	for _, x := range bundlesOf(tables, b.ties(), false) {
		switch {
		case !fitsHome(x.Group):
		case x.Weight[placement.Bytes] > maxSmallBytes || b.mustStay(view, x):
			// The whole family stays, or the next round would survey again for its other tables.
			for _, u := range x.units {
				if id := u.Shards[0].Table; !time.Now().Before(b.ungathered[id].until) {
					b.ungathered[id] = b.ungathered[id].next(maxRest)
				}
			}
		case len(batches) == 0 || last.groups[x.Group].leader == last.groups[batches[0].Group].leader:
			batches = append(batches, batch{bundle: x, to: home, reason: cluster.MoveForAffinity, isSmall: x.Weight[placement.Bytes] <= concurrentBytes})
		}
	}
	return batches
}

// tablesKeptTogether returns the tables for which cluster.View.KeepsTogether holds, without their weights.
func (b *Balancer) tablesKeptTogether(view *cluster.View) (tables []weighedTable) {
	for _, storage := range view.Tables() {
		t := b.mover.opts.Table(storage)
		if t == nil || t.Temporary != 0 || !view.KeepsTogether(t) {
			continue
		}
		table := weighedTable{Table: t, together: true}
		for _, u := range view.Units(storage) {
			table.units = append(table.units, bundle{Bundle: placement.Bundle{Group: u.Group}, units: []cluster.Unit{u}})
		}
		tables = append(tables, table)
	}
	return tables
}

// mustStay reports whether a part of a bundle has to wait, was lately found too large, or is where an operator has put it.
func (b *Balancer) mustStay(view *cluster.View, x bundle) bool {
	return b.mustWait(view, x) || slices.ContainsFunc(x.units, func(u cluster.Unit) bool {
		storage := u.Shards[0].Table
		_, isRequested := b.mover.requested.Load(storage)
		return isRequested || time.Now().Before(b.ungathered[storage].until)
	})
}
