package lower

import (
	"slices"

	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/span"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// maxBucketLimit is the largest LIMIT for which a scan counts buckets, which computes them twice.
const maxBucketLimit = 2000

// limitBuckets lets the scan of `GROUP BY bucket … ORDER BY bucket LIMIT n` stop early. Each bucket
// makes at least one group, so the first n rows of the sort come from the first n buckets. It reports
// whether it has limited the scan.
func limitBuckets(sort *physical.Sort) bool {
	if sort.Limit <= 0 || sort.Limit > maxBucketLimit {
		return false
	}
	source, ok := traceKey(sort)
	if !ok || !source.isAggregated || source.isDistinct {
		return false
	}
	s, bucket := source.scan, source.key
	if !s.Table.Sliced() || s.Index != 0 && !s.IsForMoments || s.KeySpans != nil || s.Locators != nil || s.Order.By != physical.NoOrder {
		return false
	}
	if !buckets(bucket, slices.Index(s.Columns, s.Table.Time)) || !span.Instants(s.Table.Columns[s.Table.Time].Type.ID) ||
		expr.VolatilityOf(bucket) == function.Volatile {
		return false
	}
	// A bucket is complete once a later one has begun. Where a time zone sets its clocks back, two
	// neighbouring buckets can alternate, so a function that depends on the zone needs one more.
	count := int(sort.Limit) + 1
	if expr.VolatilityOf(bucket) != function.Immutable {
		count++
	}
	s.Index, s.IndexSpans, s.IsForMoments = 0, nil, false
	s.Order = physical.ScanOrder{By: physical.SliceOrder, Desc: sort.Keys[0].Desc, NullsFirst: sort.Keys[0].NullsFirst}
	s.BucketLimit = &physical.BucketLimit{Bucket: bucket, Count: count}
	return true
}
