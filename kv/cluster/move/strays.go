package move

import (
	"context"
	"slices"
	"time"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// Tables are placed before anyone knows how they will be used. A transaction commits in two phases if it
// writes tables in two groups, or inserts a row whose foreign key refers to another group. This file moves
// a small table, here called a stray, to the tables with which it is used.

// minStrayRate is from how many joint commits per second their second phase costs more than a move.
const minStrayRate = 50

// layoutView is the part of a cluster.View that says where tables are.
type layoutView interface {
	KeepsTogether(t *schema.Table) bool
	AllGroups(storage schema.TableID) []schema.GroupID
}

// stray is a table whose partners are all in another group.
type stray struct {
	table *schema.Table
	// partners are the tables that refer to it or commit with it.
	partners []*schema.Table
	to       schema.GroupID
}

// findStrays returns the strays among tables that have shards. A table is no stray if its move might separate
// it from another: from one that it refers to, or from a partner whose place is unknown.
func findStrays(view layoutView, tables []*schema.Table, ties []tie) (strays []stray) {
	byID := map[schema.TableID]*schema.Table{}
	for _, t := range tables {
		byID[t.ID] = t
	}
	tiedTo, isBusy := map[schema.TableID][]schema.TableID{}, map[schema.TableID]bool{}
	for _, x := range ties {
		for i, id := range x.pair {
			tiedTo[id] = append(tiedTo[id], x.pair[1-i])
			// Balancing may have cut a loose tie on purpose.
			isBusy[id] = isBusy[id] || x.isBusy && !x.isLoose
		}
	}
	for _, t := range tables {
		if len(t.Referrers) == 0 && !isBusy[t.ID] || len(t.ForeignKeys) > 0 || !view.KeepsTogether(t) {
			continue
		}
		ids := slices.Compact(slices.Sorted(slices.Values(slices.Concat(t.Referrers, tiedTo[t.ID]))))
		var partners []*schema.Table
		var groups []schema.GroupID
		for _, id := range ids {
			if p := byID[id]; p != nil && view.KeepsTogether(p) {
				partners, groups = append(partners, p), append(groups, view.AllGroups(p.Storage())...)
			}
		}
		own, wanted := view.AllGroups(t.Storage()), slices.Compact(groups)
		if len(partners) == len(ids) && len(own) == 1 && len(wanted) == 1 && own[0] != wanted[0] {
			strays = append(strays, stray{t, partners, wanted[0]})
		}
	}
	return strays
}

// dueStray returns the move of the smallest stray that is small enough and has rested, or nil. Two tables
// that commit together are both strays, and only one of them has to move.
func (b *Balancer) dueStray(ctx context.Context, view *cluster.View) (due *batch) {
	// A family that has moved in part would otherwise be taken back.
	if len(view.Moves()) > 0 || len(b.stragglers) > 0 {
		return nil
	}
	var tables []*schema.Table
	for _, storage := range view.Tables() {
		if t := b.mover.opts.Table(storage); t != nil && t.Temporary == 0 {
			tables = append(tables, t)
		}
	}
	var sizes surveys
	bytesOf := func(t *schema.Table) float64 { return sizes.bytesOf(view.Units(t.Storage())) }
	limit := float64(maxSmallBytes)
	for _, s := range findStrays(view, tables, b.ties()) {
		x := batch{bundle: bundle{units: view.Units(s.table.Storage())}, to: s.to, reason: cluster.MoveForAffinity, isRemainder: true}
		if len(x.units) == 0 || b.mustWait(view, x.bundle) || time.Now().Before(b.largeStrays[s.table.ID].until) ||
			view.Group(s.to).State != cluster.GroupOpen || view.FullNode(s.to) != 0 {
			continue
		}
		if sizes == nil {
			detailed, err := b.mover.survey(ctx, view, true)
			if err != nil {
				return nil // the next round tries again
			}
			sizes = surveys{detailed}
		}
		// A very large partner has no family (bundlesOf), so balancing could part the two again.
		hasLargePartner := slices.ContainsFunc(s.partners, func(p *schema.Table) bool { return bytesOf(p) > maxTogetherBytes })
		if bytes := bytesOf(s.table); bytes > maxSmallBytes || hasLargePartner {
			b.largeStrays[s.table.ID] = b.largeStrays[s.table.ID].next(maxRest)
		} else if bytes <= limit {
			x.Group, due, limit = x.units[0].Group, &x, bytes
		}
	}
	return due
}
