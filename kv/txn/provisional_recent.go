package txn

import (
	"context"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// The slices of a table are spread over the groups, but a query for the latest rows of a series usually needs
// only the group of the last ones. Such a query is forwarded to that group's leader without knowing whether
// that suffices. Each of its scans then checks that it stays in the group.

// lastGroup returns the group of a table's last slice, and the time from which on no other group has any rows.
// It returns the system group if the table has no slice, or its last one is in several groups.
func lastGroup(v *cluster.View, storage schema.TableID) (group schema.GroupID, from int64) {
	pages := v.Pages(storage, math.MinInt64, math.MaxInt64)
	page := pages.Next(true)
	if len(page) == 0 {
		return schema.SystemGroup, 0
	}
	last := page[len(page)-1]
	for ; len(page) > 0; page = pages.Next(true) {
		for _, s := range slices.Backward(page) {
			switch {
			case s.Group == last.Group:
			case s.ID.Start == last.ID.Start:
				return schema.SystemGroup, 0
			default:
				return last.Group, s.End
			}
		}
	}
	return last.Group, math.MinInt64
}

// isConfined reports whether the statement may read only some of its table's shards.
func (p *provisional) isConfined() bool { return p != nil && p.home != nil && p.home.isPartial }

// openConfined opens a scan of a confined statement. It or its readers return errStale instead of reading
// another group, for which the statement's timestamp may be too low.
func (p *provisional) openConfined(ctx context.Context, s read.Spec) (read.Scan, error) {
	if s.Index != 0 || s.Locators != nil || s.HasWholeKeys() { // these may lead to any shard
		return nil, errStale
	}
	// A scan from the last slice backward probably ends before it comes to another group.
	if s.Order.By == read.SliceOrder && s.Order.Desc && s.Lo < p.home.from {
		s.Lo, s.Nulls, s.AtEnd = p.home.from, s.Nulls && s.Order.NullsFirst, errStale
	}
	lo, hi, nulls := s.Times()
	groups, _ := p.t.Snapshot.view.ShardGroups(s.Table.Storage(), lo, hi, nulls)
	if slices.ContainsFunc(groups, func(id schema.GroupID) bool { return id != p.group.ID() }) {
		return nil, errStale
	}
	return p.t.statement().local().Open(ctx, &s)
}
