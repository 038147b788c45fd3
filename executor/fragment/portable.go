package fragment

import (
	"slices"
	"strings"
	"sync"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// portableStable names the stable functions that depend only on what a request carries: the times
// of the transaction, the statement and row expiry, the time zone and the output styles. A stable
// function that is not listed stays at the coordinator, which is slower but never wrong.
const portableStable = `
= <> < <= > >= || + - cast assign fasti_any fasti_all fasti_unexpired
now transaction_timestamp statement_timestamp current_timestamp localtimestamp current_date current_time localtime
timestamptz timezone overlaps date_trunc date_part extract age make_timestamptz time_bucket
to_timestamp to_date to_number to_char quote_literal quote_nullable concat concat_ws format array_to_string
convert convert_from convert_to length enum_first enum_last enum_range
to_json to_jsonb row_to_json array_to_json json_populate_record jsonb_populate_record
json_build_array json_build_object jsonb_build_array jsonb_build_object json_agg jsonb_agg json_object_agg
jsonb_path_exists_tz jsonb_path_match_tz jsonb_path_query_array_tz jsonb_path_query_first_tz
`

// portableFunctions has the signatures that a site computes as the session's own node does.
var portableFunctions = sync.OnceValue(func() map[function.ID]*function.Signature {
	stable := strings.Fields(portableStable)
	all := map[function.ID]*function.Signature{}
	for _, s := range function.All() {
		if s.Volatility == function.Immutable || s.Volatility == function.Stable && slices.Contains(stable, s.Name) {
			all[s.ID] = s
		}
	}
	for _, s := range function.Catalog() { // the session computes these, even the immutable ones
		delete(all, s.ID)
	}
	delete(all, function.CTID) // unknown to nodes below cluster level 8
	delete(all, function.SliceCTID)
	return all
})

// portableCall reports whether a site can compute a call.
func portableCall(id function.ID, args []expr.Expr, result types.Type) bool {
	s := portableFunctions()[id]
	if s == nil || s.Volatility == function.Immutable {
		return s != nil
	}
	// A stable function may read or print its values as text.
	return !needsNames(result) && !slices.ContainsFunc(args, func(e expr.Expr) bool { return needsNames(e.Type()) })
}

// needsNames reports whether the text of a value may depend on the session's view of the catalog,
// as that of a regclass does.
func needsNames(t types.Type) bool {
	if id := t.ID.Elem(); id != types.Record {
		return id.IsReg()
	}
	return t.Def == nil || slices.ContainsFunc(t.Def.Fields, func(f types.Field) bool { return needsNames(f.Type) })
}

// portableNode reports whether a site can compute e if it can compute its operands.
func portableNode(e expr.Expr) bool {
	switch e := e.(type) {
	case expr.Call:
		return portableCall(e.Func, e.Args, e.T)
	case expr.Distinct:
		return portableFunctions()[e.Eq] != nil
	case expr.In:
		return portableFunctions()[e.Eq] != nil
	case expr.Extreme:
		return portableFunctions()[e.Less] != nil
	}
	return true
}

// portable reports whether a site can compute e as it is.
func portable(e expr.Expr) bool {
	return !expr.Any(e, func(x expr.Expr) bool { return !portableNode(x) })
}

// movable reports whether fold can make e portable: its parts that need the session have one value
// for the whole statement, like current_user.
func movable(e expr.Expr) bool {
	ok := true
	expr.Walk(e, func(x expr.Expr) bool {
		if portableNode(x) {
			return ok
		}
		ok = ok && expr.IsConstant(x)
		return false
	})
	return ok
}

// fold replaces the parts of a movable expression that need the session by their values.
func fold(q *op.Context, e expr.Expr) (expr.Expr, error) {
	if !portableNode(e) {
		d, err := compute.Eval(q, e)
		return expr.Const{Value: d, T: e.Type()}, err
	}
	operands := slices.Clone(expr.Children(e))
	for i := range operands {
		var err error
		if operands[i], err = fold(q, operands[i]); err != nil {
			return nil, err
		}
	}
	return expr.WithChildren(e, operands), nil
}

// IsPortable reports whether another node can compute e if it can compute its operands.
func IsPortable(e expr.Expr) bool { return portableNode(e) }

// IsPortableCall is IsPortable for an aggregate or a set-returning function.
func IsPortableCall(id function.ID, args []expr.Expr, result types.Type) bool {
	return portableCall(id, args, result)
}
