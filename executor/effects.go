package executor

import (
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/demand"
	"github.com/dejaq/fasti/executor/operator/filter"
	"github.com/dejaq/fasti/executor/operator/project"
	"github.com/dejaq/fasti/executor/operator/write"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// This file builds the operators whose expressions may have side effects; see package demand.

// paced limits the batches that n gets from its input, if n has side effects and its consumer may
// stop early.
func (b *builder) paced(n physical.Node, input op.Operator) op.Operator {
	d := b.demandOn(n)
	if d == nil || physical.OwnEffect(n) < expr.Raises {
		return input
	}
	if n.Traits().Has(physical.MultipliesRows) {
		d = new(op.Demand) // a single input row may satisfy the whole demand
	}
	return demand.Pace(input, d)
}

// demandOn returns the demand that n follows, or nil. If currval may be asked, a row has to pass all later
// operators before the next one uses a sequence.
func (b *builder) demandOn(n physical.Node) *op.Demand {
	if b.env.RecallsValues && mayUseSequence(n) {
		return new(op.Demand)
	}
	return b.env.analysis.On(n)
}

// mayUseSequence reports whether n makes the rows of a call that may take or recall a value of a sequence.
// Any user-defined function may do so.
func mayUseSequence(n physical.Node) bool {
	switch n.(type) {
	case *physical.Project, *physical.Values:
		return physical.OwnEffect(n) >= expr.Raises
	}
	return false
}

// defersErrors reports whether n has to return the rows before a failing row first, because its
// consumer may be satisfied with them.
func (b *builder) defersErrors(n physical.Node) bool {
	return b.env.analysis.On(n) != nil && physical.OwnEffect(n) == expr.Fails
}

func (b *builder) filter(n *physical.Filter) (op.Operator, error) {
	in, err := b.filterInput(n)
	if err != nil {
		return nil, err
	}
	conds := n.Conds
	if b.env.analysis.Effect(n.Input) >= expr.Raises && slices.ContainsFunc(conds, expr.IsConstant) {
		in = demand.Gate(in, slices.DeleteFunc(slices.Clone(conds), func(c expr.Expr) bool { return !expr.IsConstant(c) }))
		if conds = slices.DeleteFunc(slices.Clone(conds), expr.IsConstant); len(conds) == 0 {
			return in, nil
		}
	}
	f, err := filter.New(b.paced(n, in), inputTypes(n), conds)
	if err == nil && b.defersErrors(n) {
		f.DeferErrors()
	}
	return made(f, err)
}

func (b *builder) project(n *physical.Project) (op.Operator, error) {
	in, err := b.build(n.Input)
	if err != nil {
		return nil, err
	}
	p, err := project.New(b.paced(n, in), inputTypes(n), n.Exprs)
	if err == nil && b.defersErrors(n) {
		p.DeferErrors()
	}
	return made(p, err)
}

// awaitsLeftRow reports whether a hash join must leave its right side alone unless the left side has
// a row. Either side can make the other unnecessary, so the side with the lesser effect goes first.
func (b *builder) awaitsLeftRow(n *physical.Join) bool {
	right := b.env.analysis.Effect(n.Right)
	mayConfigure := b.env.ChangesSettings && b.env.analysis.Effect(n.Left) == expr.Acts
	if b.env.ChangesSettings && right == expr.Acts && !mayConfigure {
		return false // the left side has to see what the right one sets
	}
	if right < expr.Raises && !mayConfigure || n.Feed != nil || n.Kind == physical.Right || n.Kind == physical.Full {
		return false
	}
	// PostgreSQL tests an uncorrelated EXISTS before it reads the rest of the query.
	isUncorrelatedTest := n.Kind >= physical.Semi && len(n.LeftKeys)+len(n.Residual) == 0
	return !isUncorrelatedTest && (mayConfigure || right >= b.env.analysis.Effect(n.Left))
}

// defersRightErrors reports whether a data error of a hash join's right side counts only if the
// left side has a row. PostgreSQL runs a subquery regardless of the rows in two cases: if its value
// is the key of an index, as that of a Feed is, and if its condition does not depend on the row.
func (b *builder) defersRightErrors(n *physical.Join) bool {
	if b.env.analysis.Effect(n.Right) >= expr.Raises || n.Feed != nil || n.Kind == physical.Right || n.Kind == physical.Full {
		return false
	}
	isGate := len(n.LeftKeys)+len(n.Residual) == 0 && (n.Kind >= physical.Semi || endsWithFilter(n.Right))
	return !isGate
}

func endsWithFilter(n physical.Node) bool {
	if p, ok := n.(*physical.Project); ok {
		return endsWithFilter(p.Input)
	}
	_, ok := n.(*physical.Filter)
	return ok
}

// openedLate delays the opening of an operator if the plan changes settings, because a scan computes
// its bounds when it opens.
func (b *builder) openedLate(o op.Operator) op.Operator {
	if !b.env.ChangesSettings {
		return o
	}
	return demand.OpenLate(o)
}

// withCheck builds a With whose query belongs to a physical.Check, and reads the new rows from rows.
func (b *builder) withCheck(n *physical.With, rows *physical.Input) (op.Operator, error) {
	check, err := write.NewCheckQuery(func(source op.Operator) (op.Operator, error) {
		inner := b.alone()
		inner.inputs = map[*physical.Input]op.Operator{rows: source}
		return inner.build(n.Query)
	})
	if err != nil {
		return nil, err
	}
	if b.checks == nil {
		b.checks = write.CheckQueries{}
	}
	b.checks[n.ID] = check
	statement, err := b.build(n.Input)
	if err != nil {
		return nil, err
	}
	return check.Around(statement), nil
}
