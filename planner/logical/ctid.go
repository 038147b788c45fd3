package logical

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/value"
)

// CTID returns the ctid of a table's row, given the IDs of the columns with its locator and its time.
// The time is used only if the table may have merged shards, whose locators do not name a slice.
func CTID(t *schema.Table, locator, time int) expr.Expr {
	tid, bigint := types.Of(types.Tid), types.Of(types.Int8)
	args := []expr.Expr{expr.Column{Index: locator, T: tid}}
	if !t.MayHaveMerged() {
		return expr.Call{Func: function.CTID, Args: args, T: tid}
	}
	args = append(args, expr.Column{Index: time, T: t.Columns[t.Time].Type},
		expr.Const{T: bigint, Value: vector.IntDatum(t.Width)}, expr.Const{T: bigint, Value: vector.IntDatum(t.TimeUnit)})
	return expr.Call{Func: function.SliceCTID, Args: args, T: tid}
}

// CheckCTIDs applies value.CheckRowTid to the constants that a tree tests for equality with a ctid. The executor
// checks the values that scans and joins look up.
func CheckCTIDs(n Node) (err error) {
	isCTID := func(e expr.Expr) bool {
		call, _ := e.(expr.Call)
		return call.Func == function.CTID || call.Func == function.SliceCTID
	}
	check := func(e expr.Expr) bool {
		if operands := equatedTids(e); slices.ContainsFunc(operands, isCTID) {
			for _, x := range operands {
				if c, ok := x.(expr.Const); ok && err == nil {
					err = value.CheckRowTid(c.Value.S)
				}
			}
		}
		return err == nil
	}
	Exprs(n, func(e expr.Expr) { expr.Walk(e, check) })
	for _, in := range n.Inputs() {
		err = cmp.Or(err, CheckCTIDs(in))
	}
	return err
}

// equatedTids returns the operands of a test of tids for equality, with the elements in place of an array.
func equatedTids(e expr.Expr) []expr.Expr {
	isEquality := func(id function.ID) bool { return id == "=(tid,tid)" || id == "<>(tid,tid)" }
	switch e := e.(type) {
	case expr.In, expr.Distinct:
		return expr.Children(e)
	case expr.Call:
		if operator, x, array, _ := overArray(e); operator != nil && isEquality(operator.ID) {
			return append([]expr.Expr{x}, elementsOf(array)...)
		}
		if isEquality(e.Func) {
			return e.Args
		}
	}
	return nil
}
