package function

// The plan of a read of a continuous aggregate calls these functions with the view's OID.
const (
	// RollupRanges returns rows of two inclusive ranges of times: one to read from the stored rows,
	// and one to compute. The ends of a missing range are NULL. A plan gives them the bucket's type.
	// The ranges cover the buckets between the last two arguments, and none if those are NULL.
	//
	// If tables are joined, a plan passes more arguments than a user can: a number of grouping columns, and
	// pairs of a physical.KeyOp and a value that restrict the bucket. Unless that number is 0, the rows
	// go on with a third range, in which only some groups are stale. Then, for each grouping column, they
	// have an array of its stale values, or NULL if it names no groups, and whether NULL is stale.
	RollupRanges ID = "fasti_rollup_ranges(oid,int8,int8)"
	// RollupPatch returns the computed rows of the stale groups. A plan also passes the third range, and
	// gives the rows the columns of the stored rows.
	RollupPatch ID = "fasti_rollup_patch(oid)"
	// RollupNulls returns one row if the source may have rows whose time is NULL.
	RollupNulls ID = "fasti_rollup_nulls(oid)"
)

// RollupRangesArgs is the number of arguments in the signature of RollupRanges.
const RollupRangesArgs = 3
