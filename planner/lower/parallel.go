package lower

import (
	"slices"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/planner/physical"
)

// This file and parallel_*.go rewrite a finished plan so that workers also run the sorts, windows and
// aggregations above a Gather. The rewritten plans are as correct, and hardly slower, if few rows arrive.

// manyRows is the number of rows from which buckets are worth planning.
const manyRows = 128 << 10

// ParallelOptions are what Parallelize needs to know.
type ParallelOptions struct {
	Tables estimate.Source
	// IsTemplate says that literals are missing from the plan. It then serves the queries that select few
	// rows, because only those notice the time for planning.
	IsTemplate bool
	// IsForced takes every input for large, for tests.
	IsForced bool
	// TriesRuns allows aggregations by runs, and CountsFirstRows a physical.Scan.FirstCount.
	TriesRuns, CountsFirstRows bool
}

// Parallelize changes a plan in place, and returns its new root. The plan must have neither volatile
// nor user-defined functions, and must lock no rows.
func Parallelize(root physical.Node, o ParallelOptions) physical.Node {
	p := parallelizer{ParallelOptions: o}
	root = p.rewrite(root, true)
	for _, w := range p.piecewise {
		w.cut()
	}
	return root
}

type parallelizer struct {
	ParallelOptions
	// extensible has the Gathers that this pass has added, and whose workers can run further nodes.
	// ordered has those that return sorted rows.
	extensible, ordered []*physical.Gather
	// piecewise has the windows that can run over time pieces. They are cut last, when their steps are known.
	piecewise []piecewiseWindow
}

// rewrite returns the replacement of n. keepsOrder says that the consumer may notice the order of its
// rows. Clients rely on the order of a window without asking for it, so that includes them.
func (p *parallelizer) rewrite(n physical.Node, keepsOrder bool) physical.Node {
	switch n := n.(type) {
	case *physical.Filter:
		p.dropLaterRows(n)
		return p.streamed(n, &n.Input, keepsOrder)
	case *physical.Project:
		return p.streamed(n, &n.Input, keepsOrder)
	case *physical.Join:
		keepsOrder = keepsOrder || n.Merge != physical.NotMerged
		n.Right = p.rewrite(n.Right, keepsOrder)
		return p.streamed(n, &n.Left, keepsOrder)
	case *physical.Window, *physical.DistinctOn:
		return p.overSortedRows(n, keepsOrder)
	case *physical.Aggregate:
		if p.TriesRuns && n.Mode == physical.Single {
			if split := p.byRuns(n); split != nil {
				optimization.TimeRuns.Count()
				return &physical.Attempt{Input: split, Otherwise: p.aggregate(n)}
			}
		}
		return p.aggregate(n)
	case *physical.Sort:
		return p.sort(n)
	case *physical.Gather: // its joins may have anything on their right sides
		n.Input = p.rewrite(n.Input, false)
	case *physical.Append:
		for i := range n.All {
			n.All[i] = p.rewrite(n.All[i], keepsOrder || n.Order != nil)
		}
	case *physical.With:
		n.Query, n.Input = p.rewrite(n.Query, true), p.rewrite(n.Input, keepsOrder)
	case *physical.Choose:
		for i := 0; i < len(n.Branches) && n.Order == nil; i++ {
			n.Branches[i] = p.rewrite(n.Branches[i], keepsOrder)
		}
	default:
		if in := inputOf(n); in != nil {
			*in = p.rewrite(*in, true)
		}
	}
	return n
}

// inputOf returns the only input of the nodes that Parallelize looks through, and nil for the others.
func inputOf(n physical.Node) *physical.Node {
	switch n := n.(type) {
	case *physical.Filter:
		return &n.Input
	case *physical.Project:
		return &n.Input
	case *physical.Window:
		return &n.Input
	case *physical.DistinctOn:
		return &n.Input
	case *physical.Limit:
		return &n.Input
	case *physical.SingleRow:
		return &n.Input
	case *physical.GapFill:
		return &n.Input
	case *physical.ProjectSet:
		return &n.Input
	case *physical.Insert:
		return &n.Input
	case *physical.AsofSearch:
		return &n.Left
	}
	return nil
}

// streamed rewrites an input of n, and lets the workers of that input run n too if they can.
func (p *parallelizer) streamed(n physical.Node, input *physical.Node, keepsOrder bool) physical.Node {
	*input = p.rewrite(*input, keepsOrder)
	if g := p.extensibleAt(*input); g != nil && n.Traits().Has(physical.Divisible) {
		*input, g.Input = g.Input, n
		return g
	}
	return n
}

// gather returns a new Gather over n, which reads buckets.
func (p *parallelizer) gather(n physical.Node) *physical.Gather {
	g := &physical.Gather{Input: n}
	p.extensible = append(p.extensible, g)
	return g
}

func (p *parallelizer) extensibleAt(n physical.Node) *physical.Gather {
	if g, ok := n.(*physical.Gather); ok && slices.Contains(p.extensible, g) {
		return g
	}
	return nil
}

// workersOf returns the Gather without an order that *input is, or nil. It moves projections below that
// Gather to make it so.
func (p *parallelizer) workersOf(input *physical.Node) *physical.Gather {
	switch n := (*input).(type) {
	case *physical.Gather:
		if !slices.Contains(p.ordered, n) {
			return n
		}
	case *physical.Project:
		if g := p.workersOf(&n.Input); g != nil {
			n.Input, g.Input, *input = g.Input, n, g
			return g
		}
	}
	return nil
}

// hasWorkers is like workersOf, but also accepts a union of which one branch has workers.
func (p *parallelizer) hasWorkers(input *physical.Node) bool {
	if p.workersOf(input) != nil {
		return true
	}
	switch n := (*input).(type) {
	case *physical.Project:
		return p.hasWorkers(&n.Input)
	case *physical.Append:
		for i := range n.All {
			if n.Order == nil && p.hasWorkers(&n.All[i]) {
				return true
			}
		}
	}
	return false
}

// mayBeLarge reports whether n reads a large table. Unlike an estimate, that is not misled by parameters
// or now(). It decides for the plans that lose nothing if the rows turn out to be few.
func (p *parallelizer) mayBeLarge(n physical.Node) bool {
	if s, ok := n.(*physical.Scan); ok {
		return p.IsForced || p.Tables.TableRows(s.Table) >= manyRows && !seeksFewRows(s)
	}
	if a, ok := n.(*physical.Append); ok && len(a.All) > 2 { // partitions, which may be small one by one
		return slices.ContainsFunc(a.All, p.mayBeLarge) || p.tableRows(a) >= manyRows
	}
	return slices.ContainsFunc(n.Inputs(), p.mayBeLarge)
}

// seeksFewRows reports whether a key, a LIMIT or a join restricts a scan. Estimates know nothing of the last two.
func seeksFewRows(s *physical.Scan) bool {
	isFed := false
	s.Conds(func(c *physical.KeyCond) { isFed = isFed || c.IsFed })
	return isFed || s.BucketLimit != nil || s.SeriesLimit != nil || s.ReadsOneKey()
}

// tableRows returns the rows that the tables below n are known to have.
func (p *parallelizer) tableRows(n physical.Node) (total int64) {
	if s, ok := n.(*physical.Scan); ok && p.Tables.Rows != nil {
		total, _ = p.Tables.Rows(s.Table)
	}
	for _, in := range n.Inputs() {
		total += p.tableRows(in)
	}
	return total
}

// isLarge reports whether n is expected to return many rows. It decides for the plans of short statements,
// which with buckets could neither keep their operators nor run on another node as a whole.
func (p *parallelizer) isLarge(n physical.Node) bool {
	return p.IsForced || !p.IsTemplate && p.mayBeLarge(n) && estimate.Plan(n, p.Tables)[n].Rows >= manyRows
}

func sortsAllRows(s *physical.Sort) bool {
	return s.Limit < 0 && s.Count == nil && s.Presorted == 0 && !s.Slices
}

func (p *parallelizer) sort(n *physical.Sort) physical.Node {
	n.Input = p.rewrite(n.Input, n.Presorted > 0 || n.Slices)
	if g := p.extensibleAt(n.Input); g != nil && n.Limit >= 0 && n.Presorted == 0 && !n.Slices {
		first := *n
		first.Input, g.Input = g.Input, &first
	}
	return p.sortByRanges(n)
}

// sortByRanges lets workers sort ranges of the first key, if the input of n is large.
func (p *parallelizer) sortByRanges(n *physical.Sort) physical.Node {
	if !sortsAllRows(n) || !p.isLarge(n.Input) || !p.hasWorkers(&n.Input) {
		return n
	}
	n.Input = &physical.Repartition{Input: n.Input, Range: new(n.Keys[0]), IsOrdered: true}
	g := &physical.Gather{Input: n}
	p.ordered = append(p.ordered, g)
	return g
}
