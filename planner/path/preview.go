package path

import (
	"math/bits"
	"slices"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// This file protects a hash join against an estimate that is far too high for its streamed side. A condition
// such as "created > $1" is guessed to keep a third of a table, and often keeps a few rows. The join would then
// build a whole table in order to look a few keys up in it.

// previewedCost is the least cost of a built side that is worth a preview.
const previewedCost = 5 * smallCost

// withPreview lets the hash join p of n read the first rows of its streamed side before it builds the other.
// If those are all rows, the built side searches for their values only. If not, little time is lost.
func (c *chooser) withPreview(n *logical.Join, p plan) plan {
	if n.BuildLeft || n.Kind == physical.Right || n.Kind == physical.Full || n.Kind == physical.AntiNull || !isLinear(n.Right) {
		return p
	}
	built := c.whole(n.Right)
	if built.cost < previewedCost || built.rows.Likely > 0 || !c.isInert(n.Right) {
		return p
	}
	if built.rows.IsDoubtful() && (n.Kind == physical.Inner || n.Kind == physical.Semi) {
		return p // the join's own Feed may spare it nearly all of the streamed side
	}
	source := c.previewSource(n.Left, n.On, built.cost)
	if source == nil {
		return p
	}
	probed, f := c.probe(covered(n.On, logical.Columns(&logical.Join{Left: source, Right: n.Right})), source, n.Right, physical.MinFedRows)
	if probed == n.Right {
		return p
	}
	searched := c.whole(probed)
	feed := f.take(&searched)
	if feed == nil || !c.Off.Use(optimization.JoinPreviews) {
		return p
	}
	// One row more than the Feed takes makes it give up, so it never has only a part of the values.
	first := c.plan(source, goal{rows: float64(feed.Most + 1)})
	limit := &logical.Limit{Input: first.node, Count: integer(feed.Most + 1)}
	sides := p.node.Inputs()
	choose := &logical.Choose{Probes: []logical.Node{limit}, Branches: []logical.Node{searched.node, sides[1]}, Most: feed.Most + 1, Otherwise: 1, Feed: feed}
	p.node, p.feeds = p.node.With([]logical.Node{sides[0], choose}), slices.Concat(p.feeds, searched.feeds, first.feeds)
	return p
}

// searchOrRead plans a Choose with a condition. Its first branch searches for the values of the probe, unless
// they turn out to be so many that sorting all rows of the second branch costs less.
func (c *chooser) searchOrRead(n *logical.Choose) plan {
	probe, all := n.Probes[0], c.whole(n.Branches[1])
	values := c.est.Of(probe).Groups([]expr.Expr{probe.Cols()[0].Ref()})
	probed, f := c.probe([]expr.Expr{n.On}, probe, n.Branches[0], values)
	searched := c.whole(probed)
	feed := f.take(&searched)
	if feed == nil {
		return all
	}
	affordable := min(c.rows(n.Branches[1])*sortRowCost/seekCost, maxFedSeries)
	// A power of two lets slightly different estimates give equal plans.
	feed.Most = min(feed.Most, 1<<bits.Len(uint(max(affordable, physical.MinFedRows)-1)))
	first := c.whole(probe)
	p := combined(&logical.Choose{Probes: []logical.Node{first.node}, Branches: []logical.Node{searched.node, all.node}, Otherwise: 1, Feed: feed}, 0, first, searched)
	p.feeds = append(p.feeds, all.feeds...)
	return p
}

// previewSource returns the part of a join's streamed side n that has all values of the columns in the join's
// conditions. It returns nil unless that part may have few rows, and can be read twice for
// little more than the cost of the built side.
func (c *chooser) previewSource(n logical.Node, on []expr.Expr, builtCost float64) logical.Node {
	if j, isJoin := n.(*logical.Join); isJoin && !isLinear(n) {
		usesRight := slices.ContainsFunc(expr.Columns(on...), logical.Columns(j.Right).Has)
		switch {
		case j.Kind == physical.Right || j.Kind == physical.Full: // it adds rows of NULLs
			return nil
		case slices.ContainsFunc(on, func(cond expr.Expr) bool { return !logical.MayMoveBelow(j, cond, logical.AsValue) }):
			return nil
		case !usesRight:
			return c.previewSource(j.Left, on, builtCost)
		case j.Kind == physical.Inner && !j.Lateral && !slices.ContainsFunc(expr.Columns(on...), logical.Columns(j.Left).Has):
			return c.previewSource(j.Right, on, builtCost)
		}
		return nil
	}
	if !isLinear(n) || !streams(n) || logical.EffectOf(n) != expr.Pure || !c.isRepeatable(n) {
		return nil
	}
	// Conditions that no key serves can make the preview read all rows before it has enough of them.
	const maxRepeated = 4
	whole := c.whole(n)
	if isFew := whole.rows.Likely > 0 && whole.rows.Likely <= physical.MinFedRows; !whole.rows.IsDoubtful() && !isFew || whole.cost > maxRepeated*builtCost && reads(n, hasOtherConditions) {
		return nil
	}
	return n
}

// streams reports whether n returns its first rows without reading all, and the same rows each time.
func streams(n logical.Node) bool {
	switch n := n.(type) {
	case *logical.Limit:
		return n.Barrier != nil && streams(n.Input)
	case *logical.Scan:
		return !n.Path.SkipLocked
	case *logical.Values, *logical.Filter, *logical.Project, *logical.Append, *logical.Join, *logical.SingleRow:
		return !slices.ContainsFunc(n.Inputs(), func(in logical.Node) bool { return !streams(in) })
	}
	return false
}

// hasOtherConditions reports whether a leaf is a scan with a condition that no key can serve.
func hasOtherConditions(leaf logical.Node) bool {
	s, isScan := leaf.(*logical.Scan)
	return isScan && slices.ContainsFunc(s.Filter, func(cond expr.Expr) bool { return !expr.IsConstant(cond) && !namesKey(s, []expr.Expr{cond}) })
}
