package bind

import (
	"math"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// chooser finds the columns of a table by which a statement chooses its rows.
type chooser struct {
	table *schema.Table
	// ordinals maps the ID of each column that comes from the table to its ordinal, or to computedColumn.
	ordinals map[int]int
	// queries has the result columns of the WITH queries.
	queries map[int][]logical.Col
	// all has the expressions that choose rows, and times has the IDs of the time column in the table's scans.
	all   expr.And
	times []int
	// read has the ordinals that those expressions read. compared has the ordinals that they limit from
	// above, or compare with values from outside the table.
	read, compared []int
}

// computedColumn stands for the ordinal of a value that is computed from the table's columns.
const computedColumn = math.MinInt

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
	case *logical.Append:
		for _, ids := range n.In {
			for i, id := range ids {
				c.define(n.Out[i], expr.Column{Index: id})
			}
		}
	case *logical.Project:
		passesColumns = true
		for i, e := range n.Exprs {
			c.define(n.Out[i], e)
		}
	case *logical.Aggregate:
		for i, e := range n.Keys {
			c.define(n.KeyCols[i], e)
		}
		for i, call := range n.Aggs {
			c.define(n.AggCols[i], expr.And{Args: call.Args})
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
	} else if c.readsTable(e) {
		c.ordinals[col.ID] = computedColumn
	}
}

func (c *chooser) readsTable(list ...expr.Expr) bool {
	return slices.ContainsFunc(expr.Columns(list...), func(id int) bool { _, ok := c.ordinals[id]; return ok })
}

// ordinalOf returns the column of the table that e is, perhaps in another type.
func (c *chooser) ordinalOf(e expr.Expr) (ordinal int, ok bool) {
	switch e := e.(type) {
	case expr.Column:
		ordinal, ok = c.ordinals[e.Index]
	case expr.Call:
		if strings.HasPrefix(string(e.Func), "cast(") || e.Func == function.CTID || e.Func == function.SliceCTID {
			return c.ordinalOf(e.Args[0])
		}
	}
	return ordinal, ok && ordinal != computedColumn
}

// noteUse is for expr.Walk. It fills read and compared.
func (c *chooser) noteUse(e expr.Expr) bool {
	if ordinal, ok := c.ordinalOf(e); ok {
		c.read = append(c.read, ordinal)
		return false
	}
	if small, _, isOrdered := logical.Ordered(e); isOrdered {
		c.compare(small)
	}
	if not, ok := e.(expr.Not); ok {
		if _, big, isOrdered := logical.Ordered(not.X); isOrdered {
			c.compare(big)
		}
	}
	if in, ok := e.(expr.In); ok && !in.Not {
		c.compare(in.X, in.List...)
	}
	switch name, args := nameAndArgs(e); name {
	case "fasti_any":
		c.compare(args[1], args[2])
	case "=":
		left, isLeft := c.ordinalOf(args[0])
		if right, isRight := c.ordinalOf(args[1]); isLeft && isRight && left == right {
			return false // it only finds the rows that a subquery has chosen
		}
		c.compare(args[0], args[1])
		c.compare(args[1], args[0])
	}
	return true
}

func (c *chooser) compare(e expr.Expr, values ...expr.Expr) {
	if ordinal, ok := c.ordinalOf(e); ok && !c.readsTable(values...) && !slices.Contains(c.compared, ordinal) {
		c.compared = append(c.compared, ordinal)
	}
}
