package function

// The plan of a read of a continuous aggregate calls these functions with the view's OID.
const (
	// RollupRanges returns rows of two inclusive ranges of times: one to read from the stored rows,
	// and one to compute. The ends of a missing range are NULL. A plan gives them the bucket's type.
	// The ranges cover the buckets between the last two arguments, and none if those are NULL.
	RollupRanges ID = "fasti_rollup_ranges(oid,int8,int8)"
	// RollupNulls returns one row if the source may have rows whose time is NULL.
	RollupNulls ID = "fasti_rollup_nulls(oid)"
)
