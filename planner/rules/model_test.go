package rules_test

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// This file generates logical trees over tiny tables, and computes their rows in the plainest way.

// row maps the IDs of columns to positive integers. 0 stands for NULL.
type row map[int]int64

// The truth values are ordered so that AND is min, OR is max, and NOT is the negation.
const no, null, yes = -1, 0, 1

var int8Type = types.Of(types.Int8)

func column(id int) expr.Expr { return expr.Column{Index: id, T: int8Type} }

func number(v int64) expr.Expr { return expr.Const{Value: vector.IntDatum(v), T: int8Type} }

func compare(op string, a, b expr.Expr) expr.Expr {
	return expr.Call{Func: function.ID(op + "(int8,int8)"), Args: []expr.Expr{a, b}, T: expr.Bool}
}

// scan returns a scan of a new table, whose two columns have the IDs first and first+1.
func scan(first int) *logical.Scan {
	t := &schema.Table{Name: fmt.Sprint("t", first), Time: -1, Columns: []schema.Column{{ID: 1, Type: int8Type}, {ID: 2, Type: int8Type}}}
	return &logical.Scan{Table: t, Ordinals: []int{0, 1}, Out: []logical.Col{{ID: first, T: int8Type}, {ID: first + 1, T: int8Type}}}
}

type model struct {
	r      *rand.Rand
	tables map[*schema.Table][]row // by ordinal
	lastID int
}

func oneOf[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

func (m *model) tree(depth int) logical.Node {
	if depth <= 0 {
		s := scan(m.lastID + 1)
		m.lastID += 2
		for range 1 + m.r.IntN(4) {
			m.tables[s.Table] = append(m.tables[s.Table], row{0: m.r.Int64N(4), 1: m.r.Int64N(4)})
		}
		return s
	}
	in := m.tree(depth - 1)
	switch m.r.IntN(7) {
	case 0, 1:
		return &logical.Filter{Input: in, Conds: []expr.Expr{m.condition(in.Cols(), 2)}}
	case 2:
		m.lastID += 2
		exprs := []expr.Expr{oneOf(m.r, in.Cols()...).Ref(), oneOf(m.r, number(2), in.Cols()[0].Ref())}
		return &logical.Project{Input: in, Exprs: exprs, Out: scan(m.lastID - 1).Out}
	case 3:
		sorted := &logical.Sort{Input: in, Limit: -1}
		for _, c := range in.Cols() { // the order must be complete, or several results would be right
			sorted.Keys = append(sorted.Keys, physical.SortKey{Expr: c.Ref(), NullsFirst: true})
		}
		return &logical.Limit{Input: sorted, Count: number(2)}
	}
	right := m.tree(depth - 3)
	on := []expr.Expr{compare("=", oneOf(m.r, in.Cols()...).Ref(), right.Cols()[0].Ref()), m.condition(slices.Concat(in.Cols(), right.Cols()), 2)}
	kind := oneOf(m.r, physical.Inner, physical.Inner, physical.Left, physical.Right, physical.Full, physical.Semi, physical.Anti)
	return &logical.Join{Kind: kind, Left: in, Right: right, On: oneOf(m.r, on, on[:1], on[1:])}
}

func (m *model) condition(cols []logical.Col, depth int) expr.Expr {
	a, b := oneOf(m.r, cols...).Ref(), oneOf(m.r, number(1+m.r.Int64N(3)), oneOf(m.r, cols...).Ref())
	if op := oneOf(m.r, "=", "=", "<", ">=", "<>"); depth == 0 || m.r.IntN(2) == 0 {
		return oneOf[expr.Expr](m.r, compare(op, a, b), compare(op, b, a), expr.IsNull{X: a})
	}
	args := []expr.Expr{m.condition(cols, depth-1), m.condition(cols, depth-1)}
	return oneOf[expr.Expr](m.r, expr.And{Args: args}, expr.Or{Args: args}, expr.Not{X: args[0]})
}

// result returns some columns of the rows of n, as sorted text.
func (m *model) result(n logical.Node, cols []logical.Col) (lines []string) {
	for _, r := range m.rows(n) {
		var values []int64
		for _, c := range cols {
			values = append(values, r[c.ID])
		}
		lines = append(lines, fmt.Sprint(values))
	}
	slices.Sort(lines)
	return lines
}

func (m *model) rows(n logical.Node) []row {
	switch n := n.(type) {
	case *logical.Scan:
		return passing(mapped(m.tables[n.Table], n.Out, func(i int) expr.Expr { return column(n.Ordinals[i]) }), n.Filter)
	case *logical.Filter:
		return passing(m.rows(n.Input), n.Conds)
	case *logical.Project:
		return mapped(m.rows(n.Input), n.Out, func(i int) expr.Expr { return n.Exprs[i] })
	case *logical.Sort:
		rows := slices.SortedFunc(slices.Values(m.rows(n.Input)), func(a, b row) (order int) {
			for _, k := range n.Keys {
				order = cmp.Or(order, cmp.Compare(a.value(k.Expr), b.value(k.Expr)))
			}
			return order
		})
		if n.Limit >= 0 {
			return rows[:min(len(rows), int(n.Limit))]
		}
		return rows
	case *logical.Limit:
		rows := m.rows(n.Input)
		return rows[:min(len(rows), int(row{}.value(n.Count)))]
	case *logical.Join:
		return joined(n, m.rows(n.Left), m.rows(n.Right))
	}
	panic(fmt.Sprintf("the model lacks %T", n))
}

func mapped(in []row, cols []logical.Col, definition func(int) expr.Expr) (out []row) {
	for _, r := range in {
		next := row{}
		for i, c := range cols {
			next[c.ID] = r.value(definition(i))
		}
		out = append(out, next)
	}
	return out
}

func passing(rows []row, conds []expr.Expr) []row {
	return slices.DeleteFunc(rows, func(r row) bool { return r.value(expr.And{Args: conds}) != yes })
}

func joined(n *logical.Join, left, right []row) (out []row) {
	partners := func(r row, others []row) (pairs []row) {
		for _, other := range others {
			pair := maps.Clone(r)
			maps.Copy(pair, other)
			pairs = append(pairs, pair)
		}
		return passing(pairs, n.On)
	}
	for _, l := range left {
		switch pairs := partners(l, right); {
		case len(pairs) > 0 && n.Kind == physical.Semi,
			len(pairs) == 0 && (n.Kind == physical.Anti || n.Kind == physical.Left || n.Kind == physical.Full):
			out = append(out, l)
		case !n.Filters():
			out = append(out, pairs...)
		}
	}
	for _, r := range right {
		if (n.Kind == physical.Right || n.Kind == physical.Full) && len(partners(r, left)) == 0 {
			out = append(out, r)
		}
	}
	return out
}

func truth(holds bool) int64 {
	if holds {
		return yes
	}
	return no
}

func (r row) value(e expr.Expr) int64 {
	var args []int64
	for _, child := range expr.Children(e) {
		args = append(args, r.value(child))
	}
	switch e := e.(type) {
	case expr.Column:
		return r[e.Index]
	case expr.Const:
		if e.T.ID == types.Bool && !e.Value.Null {
			return truth(e.Value.I != 0)
		}
		return e.Value.I
	case expr.And:
		return slices.Min(append(args, yes))
	case expr.Or:
		return slices.Max(args)
	case expr.Not:
		return -args[0]
	case expr.IsNull:
		return truth((args[0] == null) != e.Not)
	case expr.Call:
		if slices.Contains(args, null) {
			return null
		}
		// The name of a comparison lists the outcomes for which it holds.
		return truth(strings.Contains(function.ByID(e.Func).Name, []string{"<", "=", ">"}[1+cmp.Compare(args[0], args[1])]))
	}
	panic(fmt.Sprintf("the model lacks %T", e))
}
