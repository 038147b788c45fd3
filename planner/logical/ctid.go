package logical

import (
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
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
