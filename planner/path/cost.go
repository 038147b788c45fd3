package path

import "github.com/dejaq/fasti/planner/estimate"

// A cost is a time in nanoseconds, although only the ratios matter. Each constant is within about a factor of
// two of what `make bench NAME=planner-costs` measures. Those of seeks and lookups are rounded up, because that
// benchmark has all data in the cache. No plan may depend on such a factor, which `make doubled-costs` tests.
const (
	// openCost is the cost of starting and ending a scan, and seekCost that of finding a key in a shard.
	openCost, seekCost = 10_000, 1500
	// packedRowCost is the cost of scanning a row by column, and versionRowCost that of reading it as a
	// version, as a range of keys does and any scan of rows that are to be changed or locked.
	packedRowCost, versionRowCost = 20, 150
	// entryCost is the cost of reading an index entry, and fetchCost that of then looking up its row.
	entryCost, fetchCost = 125, 1100
	// sortRowCost is the cost of sorting a row, and topRowCost that of testing whether it is among the first.
	sortRowCost, topRowCost = 60, 2
	// searchCost is the cost of a condition that searches a text or a document of a usual length.
	searchCost = 300
	// hashRowCost is the cost of a row in a hash table, and probeRowCost that of searching the table.
	hashRowCost, probeRowCost = 60, 8
	// chunkCost is the cost of running the operators for one chunk, and loopCost that for one row of a
	// nested loop.
	chunkCost, loopCost = 25_000, 7000
)

const (
	// assumedRows is the least size for which the path of a table is chosen. A table can grow to that size
	// before its plans are made again.
	assumedRows = 100_000
	// smallRows is the least size that a table is taken to have when the method of a join is chosen.
	smallRows = 1000
	// slicedShards is how many shards of a time-partitioned table a seek is guessed to visit.
	slicedShards = 20
	// limitGuess is the value of a LIMIT that is not a constant.
	limitGuess = estimate.LimitRows
	// margin is how many times cheaper a plan must be in order to replace the usual one, which works on
	// whole columns and in parallel.
	margin = 3
	// smallCost is a cost up to which no margin is needed. Little is lost if such a plan is the wrong one,
	// and much is gained if a table is larger than its last count.
	smallCost = 200_000
	// maxTries bounds the alternatives that one statement explores, because each can double the planning.
	maxTries = 200
)

// sortCost returns the cost of sorting so many rows for a goal.
func sortCost(rows float64, g goal) float64 {
	if g.isLimited() && !g.isLocking {
		return rows * topRowCost
	}
	return rows * sortRowCost
}
