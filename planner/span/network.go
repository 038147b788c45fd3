package span

import (
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// NetworkBounds returns the two comparisons that follow from a condition such as client <<= '10.0.0.0/8', or
// nil for other conditions. The addresses and subnets of a network sort between itself and its last host.
func NetworkBounds(cond expr.Expr) []expr.Expr {
	var address, network expr.Expr
	switch call, _ := cond.(expr.Call); call.Func {
	case "<<(inet,inet)", "<<=(inet,inet)":
		address, network = call.Args[0], call.Args[1]
	case ">>(inet,inet)", ">>=(inet,inet)":
		network, address = call.Args[0], call.Args[1]
	default:
		return nil
	}
	call := func(id function.ID, result types.ID, args ...expr.Expr) expr.Expr {
		return expr.Call{Func: id, Args: args, T: types.Of(result)}
	}
	fullLength := expr.Const{Value: vector.IntDatum(-1), T: types.Of(types.Int4)}
	first := call("cast(cidr,inet)", types.Inet, call("network(inet)", types.Cidr, network))
	last := call("set_masklen(inet,int4)", types.Inet, call("broadcast(inet)", types.Inet, network), fullLength)
	return []expr.Expr{call(">=(inet,inet)", types.Bool, address, first), call("<=(inet,inet)", types.Bool, address, last)}
}
