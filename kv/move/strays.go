package move

import (
	"context"
	"slices"
	"time"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/placement"
	"github.com/dejaq/fasti/meta/schema"
)

// A table is created in the group of the tables that it refers to. But a foreign key may also be added when
// both have rows, and then each insert locks a row in another group and commits in two phases. This file
// moves the referenced table, here called a stray, to the tables that refer to it.

// maxStrayBytes is the size up to which a stray is moved. Its copy must be quick, because nobody has asked for it.
const maxStrayBytes = 64 << 20

// layoutView is the part of a cluster.View that says where tables are.
type layoutView interface {
	KeepsTogether(t *schema.Table) bool
	AllGroups(storage schema.TableID) []schema.GroupID
}

// stray is a referenced table whose referrers are all in another group.
type stray struct {
	table     *schema.Table
	referrers []*schema.Table
	to        schema.GroupID
}

// findStrays returns the strays among tables that have shards. A table is no stray if its move might separate
// it from another: from one that it refers to or commits with, or from a referrer whose place is unknown.
func findStrays(view layoutView, tables []*schema.Table, ties []tie) (strays []stray) {
	byID := map[schema.TableID]*schema.Table{}
	for _, t := range tables {
		byID[t.ID] = t
	}
	for _, t := range tables {
		if len(t.Referrers) == 0 || len(t.ForeignKeys) > 0 || !view.KeepsTogether(t) {
			continue
		}
		var referrers []*schema.Table
		var groups []schema.GroupID
		for _, id := range t.Referrers {
			if r := byID[id]; r != nil && view.KeepsTogether(r) {
				referrers, groups = append(referrers, r), append(groups, view.AllGroups(r.Storage())...)
			}
		}
		own, wanted := view.AllGroups(t.Storage()), slices.Compact(groups)
		isStranger := func(id schema.TableID) bool { return id != t.ID && !slices.Contains(t.Referrers, id) }
		isTied := func(x tie) bool {
			return slices.Contains(x.pair[:], t.ID) && slices.ContainsFunc(x.pair[:], isStranger)
		}
		if len(referrers) == len(t.Referrers) && len(own) == 1 && len(wanted) == 1 && own[0] != wanted[0] && !slices.ContainsFunc(ties, isTied) {
			strays = append(strays, stray{t, referrers, wanted[0]})
		}
	}
	return strays
}

// dueStray returns the move of a stray that is small enough and has rested, or nil.
func (b *Balancer) dueStray(ctx context.Context, view *cluster.View) *batch {
	// A family that has moved in part would otherwise be taken back.
	if len(view.Moves()) > 0 || len(b.stragglers) > 0 {
		return nil
	}
	var tables []*schema.Table
	for _, storage := range view.Tables() {
		if t := b.mover.opts.Table(storage); t != nil && t.Temporary == 0 && len(t.ForeignKeys)+len(t.Referrers) > 0 {
			tables = append(tables, t)
		}
	}
	var sizes surveys
	bytesOf := func(t *schema.Table) (bytes float64) {
		for _, u := range view.Units(t.Storage()) {
			bytes += sizes.weighUnit(u)[placement.Bytes]
		}
		return bytes
	}
	for _, s := range findStrays(view, tables, b.ties()) {
		x := batch{bundle{units: view.Units(s.table.Storage())}, s.to, cluster.MoveForAffinity}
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
		// A very large referrer has no family (bundlesOf), so balancing could part the two again.
		if bytesOf(s.table) <= maxStrayBytes && !slices.ContainsFunc(s.referrers, func(r *schema.Table) bool { return bytesOf(r) > maxTogetherBytes }) {
			x.Group = x.units[0].Group
			return &x
		}
		b.largeStrays[s.table.ID] = b.largeStrays[s.table.ID].next(maxRest)
	}
	return nil
}
