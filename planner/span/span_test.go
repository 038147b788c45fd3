package span_test

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/span"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

var (
	int4, int8Type = types.Of(types.Int4), types.Of(types.Int8)
	table          = &schema.Table{Columns: []schema.Column{{Type: int4}, {Type: int4}}, Key: []int{0, 1}}
	columns        = [2]expr.Expr{expr.Column{Index: 1, T: int4}, expr.Column{Index: 2, T: int4}}
	key            = span.Key{Columns: []span.Column{{columns[0], int4}, {columns[1], int4}}}
)

func bigint(v int64) expr.Expr { return expr.Const{Value: vector.IntDatum(v), T: int8Type} }

func compare(column int, op string, value expr.Expr) expr.Expr {
	return expr.Call{Func: function.ID(op + "(int4,int8)"), Args: []expr.Expr{columns[column], value}, T: expr.Bool}
}

// evaluator knows constants, and the parameters from $1 on.
func evaluator(params ...vector.Datum) *physical.Evaluator {
	return &physical.Evaluator{Compute: func(e expr.Expr) (vector.Datum, bool) {
		if p, ok := e.(expr.Param); ok {
			return params[p.N-1], true
		}
		c, ok := e.(expr.Const)
		return c.Value, ok
	}}
}

// holds reports whether a condition is true for a row. The conditions have no NOT, so NULL is like false.
func holds(cond expr.Expr, row [2]vector.Datum) bool {
	value := func(e expr.Expr) vector.Datum {
		if c, ok := e.(expr.Column); ok {
			return row[c.Index-1]
		}
		c, _ := e.(expr.Const)
		return c.Value
	}
	switch c := cond.(type) {
	case expr.And:
		return !slices.ContainsFunc(c.Args, func(e expr.Expr) bool { return !holds(e, row) })
	case expr.Or:
		return slices.ContainsFunc(c.Args, func(e expr.Expr) bool { return holds(e, row) })
	case expr.IsNull:
		return value(c.X).Null != c.Not
	case expr.In:
		return !value(c.X).Null && slices.ContainsFunc(c.List, func(e expr.Expr) bool { return value(e) == value(c.X) })
	}
	call, _ := cond.(expr.Call)
	a, b := value(call.Args[0]), value(call.Args[1])
	return !a.Null && !b.Null && strings.Contains(function.ByID(call.Func).Name, string("<=>"[1+cmp.Compare(a.I, b.I)]))
}

func drawCondition(t *rapid.T, depth int) expr.Expr {
	value := func() expr.Expr {
		if v := rapid.SampledFrom([]int64{-1, 0, 1, 2, 3, math.MaxInt32, 1 << 40, -1 << 40}).Draw(t, "value"); v != -1 {
			return bigint(v)
		}
		return expr.Const{Value: vector.NullDatum, T: int8Type}
	}
	column := rapid.IntRange(0, 1).Draw(t, "column")
	switch kind := rapid.IntRange(0, 3+3*min(depth, 1)).Draw(t, "kind"); kind {
	case 0, 1:
		return compare(column, rapid.SampledFrom([]string{"=", "=", "<", "<=", ">=", ">", "<>"}).Draw(t, "operator"), value())
	case 2:
		return expr.In{X: columns[column], List: []expr.Expr{value(), value()}}
	case 3:
		return expr.IsNull{X: columns[column], Not: rapid.Bool().Draw(t, "not")}
	case 4:
		return expr.And{Args: []expr.Expr{drawCondition(t, depth-1), drawCondition(t, depth-1)}}
	default:
		return expr.Or{Args: []expr.Expr{drawCondition(t, depth-1), drawCondition(t, depth-1)}}
	}
}

// A row that satisfies the conditions lies in a range, and the ranges are in order and do not overlap.
func checkRanges(t *rapid.T) {
	index := &schema.Index{}
	for column := range columns {
		index.Keys = append(index.Keys, schema.IndexKey{Column: column, Desc: rapid.Bool().Draw(t, "desc"), NullsFirst: rapid.Bool().Draw(t, "nulls first")})
	}
	format := keys.FormatOf(table, index)
	encode := func(values []vector.Datum) []byte {
		encoded := []byte{0}
		for i, d := range values {
			encoded = format.AppendValue(encoded, i, d)
		}
		return encoded
	}
	cond := expr.And{Args: []expr.Expr{drawCondition(t, 3), drawCondition(t, 2)}}
	var bounds [][]byte
	for _, r := range span.Ranges(span.Conditions{Filter: logical.Conjuncts(nil, cond)}.Build(key), format, evaluator(), 0) {
		from, to := format.Bounds(encode(r.Equal), &r)
		bounds = append(bounds, from, to)
	}
	require.True(t, len(bounds) == 2 || slices.IsSortedFunc(bounds, bytes.Compare))
	values := []vector.Datum{vector.NullDatum}
	for _, v := range []int64{math.MinInt32, 0, 1, 2, 3, 4, math.MaxInt32} {
		values = append(values, vector.IntDatum(v))
	}
	for i := range len(values) * len(values) {
		row := [2]vector.Datum{values[i/len(values)], values[i%len(values)]}
		stored, isInside := keys.AppendEnd(encode(row[:])), false
		for r := range slices.Chunk(bounds, 2) {
			isInside = isInside || bytes.Compare(r[0], stored) <= 0 && bytes.Compare(stored, r[1]) < 0
		}
		require.True(t, isInside || !holds(cond, row), "row %v", row)
	}
}

func TestRangesHaveAllRows(t *testing.T) { rapid.Check(t, checkRanges) }

func FuzzRanges(f *testing.F) { f.Fuzz(rapid.MakeFuzz(checkRanges)) }

func describe(ranges []keys.Range) (s string) {
	for _, r := range ranges {
		for _, d := range r.Equal {
			s += fmt.Sprint(d.I, "/")
		}
		if r.Lo != nil {
			s += fmt.Sprint(r.Lo.Value.I, "..")
		}
		if r.Hi != nil {
			s += fmt.Sprint("..", r.Hi.Value.I)
		}
		s += ";"
	}
	return s
}

func TestRangesAreNarrow(t *testing.T) {
	and := func(args ...expr.Expr) expr.Expr { return expr.And{Args: args} }
	or := func(args ...expr.Expr) expr.Expr { return expr.Or{Args: args} }
	a := func(op string, v int64) expr.Expr { return compare(0, op, bigint(v)) }
	b := func(op string, v int64) expr.Expr { return compare(1, op, bigint(v)) }
	for want, cond := range map[string]expr.Expr{
		"1/5..;2/5..;":  and(or(a("=", 2), a("=", 1)), b(">=", 5), b(">=", 4)),
		"1/9/;7/3/;":    or(and(a("=", 7), b("=", 3)), and(a("=", 1), b("=", 9))),
		"1....6;8..;":   or(and(a(">=", 1), a("<=", 4)), and(a(">=", 3), a("<=", 6)), a(">=", 8)),
		"3/2..;3..;":    or(a(">", 3), and(a("=", 3), b(">", 2))),
		";":             or(a("=", 1), b("=", 1)),
		"":              a("=", 1<<40),
		"..2147483647;": a("<", 1<<40),
	} {
		spans := span.Conditions{Filter: logical.Conjuncts(nil, cond)}.Build(key)
		require.Equal(t, want, describe(span.Ranges(spans, keys.FormatOf(table, nil), evaluator(), 0)))
	}
}

// The values of a Feed stay in their rows, and a Feed that has given up leaves the scan's own conditions.
func TestFedRanges(t *testing.T) {
	array := func(values ...int64) vector.Datum {
		var b nested.Builder
		b.Reset(vector.Int64)
		for _, v := range values {
			b.Append(vector.IntDatum(v))
		}
		return vector.StringDatum(string(b.AppendTo(nil)))
	}
	probe := &logical.Probe{First: 1, Params: 2, Conds: []expr.Expr{compare(0, "=", expr.Param{N: 1, T: int8Type}), compare(1, "=", expr.Param{N: 2, T: int8Type})}}
	spans, format := span.Conditions{Filter: []expr.Expr{compare(0, ">=", bigint(2))}, Probe: probe}.Build(key), keys.FormatOf(table, nil)
	require.Equal(t, "3/4/;8/1/;", describe(span.Ranges(spans, format, evaluator(array(8, 3, 8), array(1, 4, 1)), 0)))
	require.Equal(t, "2..;", describe(span.Ranges(spans, format, evaluator(vector.Datum{}, vector.Datum{}), 0)))
}

// Too many combinations of values leave the last column to the filter.
func TestTooManyRanges(t *testing.T) {
	var list []expr.Expr
	for v := range int64(300) {
		list = append(list, bigint(v))
	}
	spans := span.Conditions{Filter: []expr.Expr{expr.In{X: columns[0], List: list}, expr.In{X: columns[1], List: list}}}.Build(key)
	e := evaluator()
	require.Len(t, span.Ranges(spans, keys.FormatOf(table, nil), e, 0), len(list))
	require.True(t, e.IsInexact)
}

// Repeated values do not multiply.
func TestRepeatedValues(t *testing.T) {
	ones := slices.Repeat([]expr.Expr{bigint(1)}, 5000)
	spans := span.Conditions{Filter: []expr.Expr{expr.In{X: columns[0], List: ones}, expr.In{X: columns[1], List: ones}}}.Build(key)
	e, computed := evaluator(), 0
	compute := e.Compute
	e.Compute = func(value expr.Expr) (vector.Datum, bool) { computed++; return compute(value) }
	require.Equal(t, "1/1/;", describe(span.Ranges(spans, keys.FormatOf(table, nil), e, 0)))
	require.Equal(t, 2*len(ones), computed)
}
