package bind

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// chooser finds the columns of a table that a statement reads to choose its rows.
type chooser struct {
	table *schema.Table
	// ordinals maps the ID of each column that comes from the table to its ordinal.
	ordinals map[int]int
	// queries has the result columns of the WITH queries.
	queries map[int][]logical.Col
	// all has the expressions that choose rows, and times has the IDs of the time column in the table's scans.
	all   expr.And
	times []int
}

// visit follows the table's columns through the tree of n, and collects the tree's expressions.
func (c *chooser) visit(n logical.Node) {
	for _, input := range n.Inputs() {
		c.visit(input)
	}
	passesColumns := false
	switch n := n.(type) {
	case *logical.Scan:
		for i := 0; i < len(n.Out) && n.Table.ID == c.table.ID; i++ {
			if c.ordinals[n.Out[i].ID] = n.Ordinals[i]; n.Ordinals[i] == c.table.Time {
				c.times = append(c.times, n.Out[i].ID)
			}
		}
	case *logical.CTEScan:
		for i, col := range c.queries[n.ID] {
			c.define(n.Out[i], col.Ref())
		}
	case *logical.Project:
		passesColumns = true
		for i, e := range n.Exprs {
			c.define(n.Out[i], e)
		}
	case *logical.Lock:
		passesColumns = true
	case *logical.Aggregate: // DISTINCT and ARRAY(query) only collect values
		passesColumns = true
		for i, e := range n.Keys {
			c.define(n.KeyCols[i], e)
		}
		for i, call := range n.Aggs {
			if passesColumns = passesColumns && strings.HasPrefix(string(call.Func), "array_agg(") && call.Order == nil; passesColumns {
				c.define(n.AggCols[i], call.Args[0])
			}
		}
	case *logical.Append:
		for _, ids := range n.In {
			for i, id := range ids {
				c.define(n.Out[i], expr.Column{Index: id})
			}
		}
	}
	logical.Exprs(n, func(e expr.Expr) {
		if _, isColumn := c.ordinalOf(e); !passesColumns || !isColumn { // passing a column on is no use of it
			c.all.Args = append(c.all.Args, e)
		}
	})
}

func (c *chooser) define(col logical.Col, e expr.Expr) {
	if ordinal, ok := c.ordinalOf(e); ok {
		c.ordinals[col.ID] = ordinal
	}
}

// ordinalOf returns the column of the table that e is. The ordinal of ctid is negative.
func (c *chooser) ordinalOf(e expr.Expr) (ordinal int, ok bool) {
	switch e := e.(type) {
	case expr.Column:
		ordinal, ok = c.ordinals[e.Index]
	case expr.Coalesce:
		if _, isConst := e.Args[len(e.Args)-1].(expr.Const); isConst && len(e.Args) == 2 {
			return c.ordinalOf(e.Args[0])
		}
	case expr.Call:
		if e.Func == function.CTID || e.Func == function.SliceCTID {
			return c.ordinalOf(e.Args[0])
		}
	}
	return ordinal, ok
}

// read returns the ordinals of the columns that the collected expressions read.
func (c *chooser) read() (ordinals []int) {
	expr.Walk(c.all, func(e expr.Expr) bool {
		ordinal, isColumn := c.ordinalOf(e)
		if isColumn && !slices.Contains(ordinals, ordinal) {
			ordinals = append(ordinals, ordinal)
		}
		// Matching a column with itself only finds the rows that a subquery has chosen.
		if name, args := nameAndArgs(e); name == "=" || name == "fasti_any" {
			left, isLeft := c.ordinalOf(args[len(args)-2])
			right, isRight := c.ordinalOf(args[len(args)-1])
			return !isLeft || !isRight || left != right
		}
		return !isColumn
	})
	return ordinals
}
