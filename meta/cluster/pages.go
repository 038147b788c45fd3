package cluster

import (
	"github.com/dejaq/fasti/meta/schema"
)

// ShardPages lists the shards of a range of time a slice group at a time, so that a scan which stops
// early does not pay for the age of its table.
type ShardPages struct {
	runs    []*run // that have not been listed
	ordered bool
	lo, hi  int64
}

// Pages returns the pages of Shards(table, lo, hi, false), for a time-partitioned table.
func (v *View) Pages(table schema.TableID, lo, hi int64) ShardPages {
	t := v.tables.get(table)
	if t == nil {
		return ShardPages{}
	}
	return ShardPages{t.overlapping(lo, hi), t.ordered, lo, hi}
}

// Next returns the earliest shards that are left, or the latest if last is set. They are whole slices,
// in ascending order, and belong to the caller. The result is empty only at the end.
func (p *ShardPages) Next(last bool) (shards []schema.Shard) {
	for len(shards) == 0 && len(p.runs) > 0 {
		page, n := tableShards{ordered: p.ordered}, len(p.runs)
		switch {
		case !p.ordered:
			page.sliced, p.runs = p.runs, nil
		case last:
			page.sliced, p.runs = p.runs[n-1:], p.runs[:n-1]
		default:
			page.sliced, p.runs = p.runs[:1], p.runs[1:]
		}
		shards = page.appendRange(nil, p.lo, p.hi, false, nil)
	}
	return shards
}
