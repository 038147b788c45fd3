package path

import (
	"slices"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// This file bounds the cost of a walk: a plan that follows an index, and usually fetches each row, in the hope of finding
// the first rows of an order soon. If few rows pass its conditions or joins, it costs many times more than a scan
// and a sort. So every rule that leaves out a sort passes its plan through giveWay.

const (
	// maxWalked bounds the Most of a walk.
	maxWalked = 1 << 30
	// byColumnSpread is how many times quicker than its estimate a plan can be that works on a few cached columns.
	byColumnSpread = 4
)

// giveWay returns a plan that runs walk until it has cost about as much as the sort would, and then lets the sort go
// on. walk is the plan of the sort's input for the goal g, and has all its keys. Other plans are returned as they are.
func (c *chooser) giveWay(walk plan, sort *logical.Sort, g goal) plan {
	scan, mayDrop := drivingScan(walk.node)
	// Without a limit of its own, the sort has a consumer that may read much further than it was expected to.
	mayGoFar := mayDrop || sort.Limit < 0 && sort.Count == nil
	if scan == nil || !mayGoFar || !g.isLimited() || !mayGiveWay(scan, walk.node) || len(walk.feeds) > 0 {
		return walk
	}
	stepCost, scannedCost := float64(entryCost+fetchCost), float64(packedRowCost)
	if x := scan.Table.Index(scan.Path.Index); x == nil || covers(scan, x) {
		if !mayDrop { // reading all entries costs about as much as sorting the rows
			return walk
		}
		stepCost = entryCost
	}
	isVersions := g.isLocking || scan.ColumnID(physical.LocatorColumn) != 0
	if isVersions {
		// A lease without joins runs as a whole at the leader of its rows, which needs a plain plan.
		if isLinear(sort) {
			return walk
		}
		scannedCost = versionRowCost
	}
	// The estimate of a narrow scan may be far too low, and the table may have grown.
	tableRows := max(c.Tables.TableRows(scan.Table), assumedRows)
	// Both plans test the conditions on each row that they read.
	testCost := c.costOfConditions(scan)
	if stepCost += testCost; looksUp(walk.node) {
		stepCost += seekCost
	}
	scanCost := tableRows * scannedCost
	// The doubling batches of the walk may run twice as far as they are allowed to.
	walked := func(cost float64) int {
		return powerOfTwo(max((cost+tableRows*testCost)/stepCost/2, 2*g.rows), maxWalked)
	}
	isShort := isLinear(sort) && walk.rows.High > 0 && walk.rows.High <= float64(walked(scanCost))
	// A second Choose inside would double the size of the plan for each level of subqueries.
	if isShort || givesWay(walk.node) || !c.isRepeatable(sort) || !c.mayTry() {
		return walk
	}
	all := c.whole(sort.Input)
	if len(all.feeds) > 0 || givesWay(all.node) {
		return walk
	}
	budget := max(scanCost, all.cost)
	if !isVersions {
		budget /= byColumnSpread
	}
	if !c.Off.Use(optimization.GivingWay) {
		return walk
	}
	late := sort.With([]logical.Node{all.node})
	walk.node = &logical.Choose{Branches: []logical.Node{walk.node, late}, Most: walked(budget), Order: sort.Keys, GivesWay: true}
	return walk
}

// costOfConditions returns what the costly conditions of a scan take for each row of the table. A scan tests a column with
// few different values only once for each value.
func (c *chooser) costOfConditions(n *logical.Scan) (cost float64) {
	table := c.Tables.Table(n, assumedRows)
	for _, cond := range n.Filter {
		if !logical.SearchesValues(cond) {
			continue
		}
		share := 1.0
		if ids := expr.Columns(cond); len(ids) == 1 {
			if i := slices.IndexFunc(n.Out, func(col logical.Col) bool { return col.ID == ids[0] }); i >= 0 && table.IsSampled(n.Out[i].Ref()) {
				share = table.Groups([]expr.Expr{n.Out[i].Ref()}) / table.Rows
			}
		}
		cost += share * searchCost
	}
	return cost
}

// inOrder is plan for a consumer that needs no sort if the result has all keys of g. limit is the most rows
// that it reads, or -1.
func (c *chooser) inOrder(n logical.Node, g goal, limit int64) plan {
	p := c.plan(n, g)
	if p.keys == 0 {
		return p
	}
	return c.giveWay(p, &logical.Sort{Input: n, Keys: g.keys[:p.keys], Limit: limit}, g)
}

// drivingScan returns the scan from which a plan takes its order, or nil. mayDrop says that some of the rows that
// the scan reads may be missing from the result.
func drivingScan(n logical.Node) (_ *logical.Scan, mayDrop bool) {
	switch n := n.(type) {
	case *logical.Scan:
		return n, !keepsAllEntries(n)
	case *logical.Project:
	case *logical.Filter:
		mayDrop = true
	case *logical.Join:
		mayDrop = n.Kind != physical.Left
	case *logical.Chunked:
		// A lookup join that keeps all outer rows has them on its right side.
		mayDrop = true
		if sort, ok := n.Body.(*logical.Sort); ok {
			join, ok := sort.Input.(*logical.Join)
			mayDrop = !ok || join.Kind != physical.Right
		}
	case *logical.Sort:
		if n.Presorted == 0 {
			return nil, false
		}
	default:
		return nil, false
	}
	scan, below := drivingScan(n.Inputs()[0])
	return scan, mayDrop || below
}

// walksIndex reports whether a scan reads the entries of an index one by one, in their order.
func walksIndex(n *logical.Scan) bool {
	path := &n.Path
	// A search of one hash partition needs a plain plan to run at its leader.
	isConfined := len(n.Table.PartitionBy) > 0 && len(path.IndexSpans) > 0 && path.IndexSpans[0].Fixed() > 0
	return path.Order.By == physical.IndexOrder && path.Order.Groups == 0 && !isConfined
}

// mayGiveWay reports whether a walk can cost much more for each row than a scan. The primary key has its rows at hand,
// so only a join makes a walk through it costly.
func mayGiveWay(n *logical.Scan, walk logical.Node) bool {
	return walksIndex(n) || n.Path.Order.By == physical.KeyOrder && n.Path.Order.Groups == 0 && !n.Table.Sliced() && looksUp(walk)
}

// looksUp reports whether a walk passes its rows to a lookup join or a nested loop.
func looksUp(n logical.Node) bool {
	switch n := n.(type) {
	case *logical.Scan:
		return false
	case *logical.Join:
		if n.Lateral {
			return true
		}
	case *logical.Chunked:
		// The chunks of testInChunks only pass one hash table, which they share.
		if join, ok := n.Body.Inputs()[0].(*logical.Join); ok {
			if _, streamsChunk := join.Left.(*logical.Chunk); !streamsChunk || join.BuildLeft {
				return true
			}
		}
	}
	return looksUp(n.Inputs()[0])
}

// keepsAllEntries reports whether the spans and the predicate of a scan's index, or the spans of its ordered primary key, say all that its filter does.
func keepsAllEntries(n *logical.Scan) bool {
	var predicate []expr.Expr
	spans := n.Path.KeySpans
	if x := n.Table.Index(n.Path.Index); x != nil {
		predicate, _ = predicateOf(n, x)
		spans = n.Path.IndexSpans
	} else if n.Path.Order.By != physical.KeyOrder {
		return false
	}
	for i, cond := range n.Filter {
		isSpanned := len(spans) > 0 && !slices.ContainsFunc(spans, func(s physical.Span) bool {
			return !slices.ContainsFunc(s, func(c physical.KeyCond) bool { return c.Cond == i })
		})
		if !isSpanned && !logical.Constant(cond) && (predicate == nil || !logical.Implies(predicate, cond)) {
			return false
		}
	}
	return true
}

// givesWay reports whether n has a result of giveWay.
func givesWay(n logical.Node) bool {
	choice, ok := n.(*logical.Choose)
	return ok && choice.GivesWay || slices.ContainsFunc(n.Inputs(), givesWay)
}
