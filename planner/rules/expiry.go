package rules

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// HideExpired filters out the expired rows above every scan of a table that has a ttl_column. It
// must be the first rule: a scan still has all its columns then, and no later rule can take a
// shortcut that is valid only for an unfiltered table.
func HideExpired(n logical.Node) logical.Node {
	s, ok := n.(*logical.Scan)
	if !ok {
		return logical.MapInputs(n, HideExpired)
	}
	ttl, ok := s.Table.TTL()
	if !ok {
		return n
	}
	column := s.Out[slices.Index(s.Ordinals, ttl.Column)].Ref()
	unit := expr.Const{Value: vector.IntDatum(ttl.Unit), T: types.Of(types.Int8)}
	unexpired := expr.Call{Func: function.Unexpired, Args: []expr.Expr{column, unit}, T: expr.Bool}
	if ttl.Zone != "" && ttl.Zone != "UTC" {
		zone := expr.Const{Value: vector.StringDatum(ttl.Zone), T: types.Of(types.Text)}
		unexpired.Func, unexpired.Args = function.UnexpiredInZone, append(unexpired.Args, zone)
	}
	return &logical.Filter{Input: s, Conds: []expr.Expr{unexpired}}
}
