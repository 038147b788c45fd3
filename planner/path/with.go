package path

import (
	"math"

	"github.com/dejaq/fasti/planner/logical"
)

// This file plans a sorted WITH query for the rows that its scans read. The query runs only as far as
// it is scanned, so an index in its order spares the sort in
//
//	WITH due AS MATERIALIZED (SELECT id FROM jobs ORDER BY priority)
//	SELECT id FROM due WHERE pg_try_advisory_lock(id) LIMIT 1

// isSortedQuery reports whether n ends with an ORDER BY.
func isSortedQuery(n logical.Node) bool {
	switch n.(type) {
	case *logical.Project, *logical.Limit:
		return isSortedQuery(n.Inputs()[0])
	case *logical.Sort:
		return true
	}
	return false
}

// sortedWith plans the readers of a WITH query first, in order to learn how many rows they need.
func (c *chooser) sortedWith(n *logical.With) plan {
	readers, g := c.plan(n.Input, allRows()), allRows()
	if rows, ok := c.readRows[n.ID]; ok {
		g.rows, g.isLazy = rows, true
	}
	query := c.plan(n.Query, g)
	return combined(n.With([]logical.Node{query.node, readers.node}), 0, query, readers)
}

// noteRead records the goal of a scan. The greatest goal counts, because the query may have several scans,
// and it is not known yet which plan of a scan wins.
func (c *chooser) noteRead(n *logical.CTEScan, g goal) {
	if len(g.keys) > 0 { // the consumer is going to sort all rows
		g.rows = math.Inf(1)
	}
	// An ordered scan doubles its batches, so a guess that is too low costs less than one that is too high.
	const guessedRead = 10
	if g.isGuess {
		g.rows *= guessedRead / float64(limitGuess)
	}
	if c.readRows == nil {
		c.readRows = map[int]float64{}
	}
	c.readRows[n.ID] = max(c.readRows[n.ID], g.rows)
}
