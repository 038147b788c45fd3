package rollup

import (
	"errors"
	"math"

	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
)

// This file keeps the transactions of a refresh below --max-txn-bytes. The size of a result is not known
// in advance, so a piece that is too large is tried again with half of its time range. Later pieces
// of that continuous aggregate keep the width, and double it when their results are small.

// errNarrowed makes Service.update try again, with a narrower piece.
var errNarrowed = errors.New("rollup: the buckets do not fit into one transaction")

// widenBelow is the share of a transaction's limit below which a piece counts as small.
const widenBelow = 1.0 / 8

// limitWidth returns the last time of a piece that would otherwise cover times. It leaves at least one bucket.
func (c *change) limitWidth(times span) int64 {
	width := c.service.pieceWidths.get(c.view.ID)
	if width == nil {
		return times.to
	}
	used := c.occupied(times)
	end := addSaturating(used.from, *width-1)
	if used.empty() || end >= used.to {
		return times.to
	}
	c.width = *width
	return min(times.to, c.buckets.last(end))
}

// occupied trims times to the slices that the source or the stored rows have. A piece often reaches
// to infinity, and halving that would take dozens of attempts.
func (c *change) occupied(times span) span {
	used := span{math.MaxInt64, math.MinInt64}
	for _, t := range []*schema.Table{c.source, c.rows} {
		place := layout.Of(t)
		for _, s := range c.service.Cluster.View().Shards(t.Storage(), place.Micros(times.from), math.MaxInt64, false) {
			isFinite := s.ID.Start != math.MinInt64 && s.ID.Start != math.MaxInt64
			if slice := timesOf(t, s.ID.Start, s.End).intersect(times); isFinite && !slice.empty() {
				used = span{min(used.from, slice.from), max(used.to, slice.to)}
			}
		}
	}
	return used
}

// adjustWidth learns from the outcome of the change's statements. It returns errNarrowed in place of
// an error that a narrower piece may avoid.
func (c *change) adjustWidth(err error) error {
	if err == nil && c.width > 0 && c.tx.Fullness() < widenBelow {
		c.service.pieceWidths.put(c.view.ID, new(multiplySaturating(c.width, 2)), 0)
	}
	if large, ok := errors.AsType[*txn.TooLargeError](err); !ok || large.What != "" || len(c.piece) == 0 {
		return err
	}
	used := c.occupied(c.piece.hull())
	if used.empty() || c.buckets.last(used.from) >= used.to {
		return err // one bucket cannot be divided
	}
	half := used.to/2 - used.from/2
	if c.width > 0 {
		half = min(half, c.width/2) // rounding up to whole buckets may have widened the piece
	}
	c.service.pieceWidths.put(c.view.ID, new(max(half, 1)), 0)
	return errNarrowed
}
