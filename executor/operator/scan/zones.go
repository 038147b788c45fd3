package scan

import (
	"slices"
	"sort"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// zone is a condition of the filter that a morsel can be held against before it is read: column op
// value, of integers, floats or text.
type zone struct {
	column int // position
	op     string
	value  expr.Expr
	kind   vector.Kind
	d      vector.Datum // value, once the scan is open
}

// zonesOf finds them among the conditions of a filter, but for those at implied: these are of the
// time column, by which shards are chosen.
func zonesOf(filter []expr.Expr, implied []int) (all []zone) {
	for i, e := range filter {
		call, ok := e.(expr.Call)
		if !ok || slices.Contains(implied, i) || len(call.Args) != 2 || len(expr.Columns(call.Args[1])) > 0 || expr.VolatilityOf(call) == function.Volatile {
			continue
		}
		c, ok := call.Args[0].(expr.Column)
		if !ok || !compareAlike(c.T.ID, call.Args[1].Type().ID) {
			continue
		}
		z := zone{column: c.Index, op: function.ByID(call.Func).Name, value: call.Args[1], kind: vector.KindOf(c.T)}
		switch z.op {
		case "=":
		case "<", "<=", ">", ">=":
			if z.kind == vector.Bytes {
				continue
			}
		default:
			continue
		}
		all = append(all, z)
	}
	return all
}

// compareAlike reports whether values of two types compare as their Datums do.
func compareAlike(a, b types.ID) bool {
	whole := func(t types.ID) bool { return t == types.Int2 || t == types.Int4 || t == types.Int8 }
	text := func(t types.ID) bool { return t == types.Text || t == types.Varchar }
	switch a {
	case types.Date, types.Timestamp, types.Timestamptz, types.Float8:
		return a == b
	}
	return whole(a) && whole(b) || text(a) && text(b)
}

// openZones appends those whose values can be told.
func openZones(q *op.Context, kept, all []zone) []zone {
	for _, z := range all {
		d, err := compute.Eval(q, z.value)
		if err == nil && !d.Null && d.F == d.F { // of NULL and NaN the filter knows best
			z.d = d
			kept = append(kept, z)
		}
	}
	return kept
}

// excludes reports whether no row of a morsel meets the condition.
func (z *zone) excludes(m read.Morsel) (bool, error) {
	if z.kind == vector.Bytes {
		d, err := m.Dictionary(z.column)
		if d == nil || !d.Sorted || err != nil {
			return false, err
		}
		n := d.Values.Len
		i := sort.Search(n, func(i int) bool { return string(d.Values.Bytes(i)) >= z.d.S })
		return i == n || string(d.Values.Bytes(i)) != z.d.S, nil
	}
	lo, hi, ok, err := m.Bounds(z.column)
	if !ok || err != nil {
		return false, err
	}
	switch z.op {
	case "<":
		return lo.I >= z.d.I && lo.F >= z.d.F, nil
	case "<=":
		return lo.I > z.d.I || lo.F > z.d.F, nil
	case ">":
		return hi.I <= z.d.I && hi.F <= z.d.F, nil
	case ">=":
		return hi.I < z.d.I || hi.F < z.d.F, nil
	}
	return lo.I > z.d.I || lo.F > z.d.F || hi.I < z.d.I || hi.F < z.d.F, nil
}
