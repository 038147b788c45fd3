package executor

import (
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// switches are the conditions on parameters alone that turn the branches of an Append on and off. The planner
// makes such a branch for each partial index that some value of a parameter can use, and each branch repeats
// the tests of the earlier ones. Here every test is computed once.
type switches struct {
	branches []physical.Node
	program  *compute.Program
	// needed has, for each branch, the positions of its conditions among the program's results.
	needed [][]int
}

// newSwitches returns nil unless n has many branches, and all have such a condition.
func newSwitches(n *physical.Append) (_ *switches, err error) {
	const fewBranches = 4
	if len(n.All) <= fewBranches {
		return nil, nil
	}
	s := &switches{branches: n.All, needed: make([][]int, len(n.All))}
	var tests []expr.Expr
	for i, branch := range n.All {
		for _, cond := range conditionsOf(branch) {
			if !expr.IsConstant(cond) || expr.EffectOf(cond) != expr.Pure || !hasParams(cond) {
				continue
			}
			at := slices.IndexFunc(tests, func(test expr.Expr) bool { return expr.Equal(test, cond) })
			if at < 0 {
				at, tests = len(tests), append(tests, cond)
			}
			s.needed[i] = append(s.needed[i], at)
		}
		if len(s.needed[i]) == 0 {
			return nil, nil
		}
	}
	s.program, err = compute.Compile(tests, nil)
	return s, err
}

// conditionsOf returns conditions without which a branch has no rows.
func conditionsOf(branch physical.Node) []expr.Expr {
	switch n := branch.(type) {
	case *physical.Scan:
		return n.Filter
	case *physical.Sort, *physical.Project, *physical.Gather:
		return conditionsOf(n.Inputs()[0])
	case *physical.Choose: // all its branches have the same rows
		return conditionsOf(n.Branches[0])
	}
	return nil
}

// branchesOn returns the branches that can have rows in a run.
func (s *switches) branchesOn(q *op.Context) (on []physical.Node, _ error) {
	results, err := s.program.Run(q, &vector.Batch{Len: 1})
	if err != nil {
		return nil, err
	}
	for i, branch := range s.branches {
		if !slices.ContainsFunc(s.needed[i], func(at int) bool { return results[at].IsNull(0) || !results[at].Bool(0) }) {
			on = append(on, branch)
		}
	}
	return on, nil
}
