package keyfilter

import (
	"slices"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// Target is a column of a scan whose rows are needed only if their value is a key of a join.
type Target struct {
	Key    int // the position among the join's keys
	Scan   *physical.Scan
	Column int // the position in the scan's output
	// Grouped says that the rows are grouped before they reach the join. The scan must then drop all
	// rows of a value or none. A part of a group could make an expression such as sum(a) / sum(b) fail.
	Grouped bool
}

// maxVisits bounds the search, because every join on a key can double the paths to a scan.
const maxVisits = 1000

// Targets returns the columns that the keys of j can filter. The plan below j must have no side effects.
func Targets(j *physical.Join) []Target {
	dropsUnmatched := j.Kind == physical.Inner || j.Kind == physical.Semi || j.Kind == physical.Right
	if !dropsUnmatched || j.Asof != physical.NotAsof {
		return nil
	}
	var s search
	for i, key := range j.LeftKeys {
		// Keys of other types are looked up in the join's own table, which needs the whole key.
		if IsInteger(key.Type()) || len(j.LeftKeys) == 1 {
			s.follow(j.Left, key, Target{Key: i})
		}
	}
	return s.found
}

// Origins returns the columns of scans that can drop the rows of n in which an expression has an unwanted value.
func Origins(n physical.Node, e expr.Expr) []Target {
	var s search
	s.follow(n, e, Target{})
	return s.found
}

type search struct {
	found  []Target
	visits int
}

// follow finds the scans that an expression over the output of n comes from unchanged.
func (s *search) follow(n physical.Node, e expr.Expr, t Target) {
	c, ok := columnOf(e)
	if s.visits++; !ok || s.visits > maxVisits {
		return
	}
	switch n := n.(type) {
	case *physical.Scan:
		t.Scan, t.Column = n, c.Index
		if accepts(n, c) && !slices.Contains(s.found, t) {
			s.found = append(s.found, t)
		}
	case *physical.Filter:
		s.follow(n.Input, c, t)
	case *physical.Gather:
		s.follow(n.Input, c, t)
	case *physical.Repartition:
		s.follow(n.Input, c, t)
	case *physical.Project:
		s.follow(n.Input, n.Exprs[c.Index], t)
	case *physical.Sort:
		if n.Limit < 0 && n.Count == nil {
			s.follow(n.Input, c, t)
		}
	case *physical.Aggregate:
		if t.Grouped = true; c.Index < len(n.Keys) {
			s.follow(n.Input, n.Keys[c.Index], t)
		}
	case *physical.Choose:
		for _, branch := range n.Branches {
			s.follow(branch, c, t)
		}
	case *physical.Append:
		if t.Grouped {
			return // a branch that is not filtered would leave parts of groups
		}
		for _, in := range n.All {
			s.follow(in, c, t)
		}
	case *physical.Join:
		s.followJoin(n, c, t)
	}
}

// followJoin follows a column into the sides of j that can lose rows without j making up others.
func (s *search) followJoin(j *physical.Join, c expr.Column, t Target) {
	own, ownKeys, other, otherKeys := j.Left, j.LeftKeys, j.Right, j.RightKeys
	padded := j.Kind == physical.Right
	if width := len(j.Left.Fields()); c.Index >= width {
		own, ownKeys, other, otherKeys = other, otherKeys, own, ownKeys
		c.Index, padded = c.Index-width, j.Kind == physical.Left
	}
	if padded || j.Kind == physical.Full || j.Asof != physical.NotAsof {
		return
	}
	s.follow(own, c, t)
	if j.Kind != physical.Inner && j.Kind != physical.Semi && j.Only != physical.Matched {
		return
	}
	for i, key := range ownKeys {
		if k, ok := columnOf(key); ok && k.Index == c.Index && alike(k.T, c.T) {
			s.follow(other, otherKeys[i], t)
		}
	}
}

// accepts reports whether filtering the column c of a scan is correct and can save work.
func accepts(s *physical.Scan, c expr.Column) bool {
	// Testing run-length encoded values would expand them, and the scan seeks the keys anyway.
	seeksRuns := s.Lead != nil && slices.Contains(s.Runs, c.Index)
	return !s.ReadsOneKey() && !seeksRuns && len(s.FirstOf) == 0 && s.Columns[c.Index] >= 0 && alike(s.Out[c.Index].Type, c.T)
}

// alike reports whether two types agree on which values are equal.
func alike(a, b types.Type) bool {
	isText := func(t types.Type) bool { return t.ID == types.Text || t.ID == types.Varchar }
	return a.ID == b.ID || isText(a) && isText(b)
}

// columnOf returns the column that e is, apart from a cast to a wider integer.
func columnOf(e expr.Expr) (expr.Column, bool) {
	if call, ok := e.(expr.Call); ok && len(call.Args) == 1 {
		from, to := call.Args[0].Type().ID, call.T.ID
		widens := (from == types.Int2 || from == types.Int4) && (to == types.Int4 || to == types.Int8)
		if sig := function.ByID(call.Func); widens && sig != nil && sig.Kind == function.Cast {
			e = call.Args[0]
		}
	}
	c, ok := e.(expr.Column)
	return c, ok
}
