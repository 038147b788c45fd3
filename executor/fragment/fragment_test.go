package fragment

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

func TestPortableFunctions(t *testing.T) {
	for name := range strings.FieldsSeq(portableStable) {
		require.True(t, slices.ContainsFunc(function.All(), func(s *function.Signature) bool {
			return s.Name == name && s.Volatility == function.Stable
		}), "no stable function is called %s", name)
	}
	for _, id := range []function.ID{"random()", "current_user()", "current_setting(text)", "inet_client_addr()", "pg_size_pretty(int8)", "fasti_nextval(oid)"} {
		require.NotNil(t, function.ByID(id), id)
		require.Nil(t, portableFunctions()[id], id)
	}
	row := types.OfDef(types.Record, &types.Def{Fields: []types.Field{{Type: types.Of(types.Regclass).Array()}}})
	require.True(t, needsNames(row))
	require.False(t, needsNames(types.Of(types.OID)))
}

// fillExprs sets every expression in v, makes one element of every list, and returns how many
// expressions it has set.
func fillExprs(v reflect.Value) (n int) {
	switch t := v.Type(); {
	case t == reflect.TypeFor[expr.Expr]():
		v.Set(reflect.ValueOf(expr.Param{N: 1}))
		return 1
	case t == reflect.TypeFor[physical.Node]():
		v.Set(reflect.ValueOf(&physical.Input{}))
	case t.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(t, 1, 1))
		return fillExprs(v.Index(0))
	case t.Kind() == reflect.Pointer && t.Elem().PkgPath() == reflect.TypeFor[physical.Scan]().PkgPath():
		v.Set(reflect.New(t.Elem()))
		return fillExprs(v.Elem())
	case t.Kind() == reflect.Struct:
		for _, field := range v.Fields() {
			n += fillExprs(field)
		}
	}
	return n
}

// An expression that mapExprs misses would reach a site even if it needs the session.
func TestMapExprsSeesEveryField(t *testing.T) {
	for _, n := range []physical.Node{
		&physical.Scan{}, &physical.Filter{}, &physical.Project{}, &physical.Join{}, &physical.Aggregate{},
		&physical.Sort{}, &physical.Limit{}, &physical.DistinctOn{}, &physical.Gather{},
	} {
		want := fillExprs(reflect.ValueOf(n).Elem())
		for range 2 { // the second time shows that the first has changed only its copy
			seen := 0
			mapExprs(n, func(e expr.Expr, _ []physical.Field) expr.Expr {
				if p, ok := e.(expr.Param); ok && p.N == 1 {
					seen++
				}
				return expr.Param{N: 2}
			})
			require.Equal(t, want, seen, "%T", n)
		}
	}
}

func TestCheckPlan(t *testing.T) {
	integer := types.Of(types.Int4)
	table := &schema.Table{Columns: []schema.Column{{Type: integer}}, Time: -1}
	scan := &physical.Scan{Table: table, Columns: []int{0}, Out: []physical.Field{{Type: integer}}}
	project := func(e expr.Expr) physical.Node {
		return &physical.Project{Input: scan, Exprs: []expr.Expr{e}, Out: scan.Out}
	}
	require.NoError(t, checkPlan(project(expr.Column{T: integer}), 0))
	for name, plan := range map[string]physical.Node{
		"a write":              &physical.Delete{Input: scan, Table: table},
		"no scan":              &physical.Input{},
		"no such column":       project(expr.Column{Index: 1, T: integer}),
		"another type":         project(expr.Column{T: types.Of(types.Text)}),
		"no such table column": edited(scan, func(s *physical.Scan) { s.Columns = []int{1} }),
		"no such index":        edited(scan, func(s *physical.Scan) { s.Index = 9 }),
		"needs the session":    project(expr.Call{Func: "pg_backend_pid()", T: integer}),
		"a final aggregate":    &physical.Aggregate{Input: scan, Mode: physical.Final},
		"states below the top": &physical.Limit{Input: &physical.Aggregate{Input: scan, Mode: physical.Partial}},
		"a second scan":        &physical.Join{Kind: physical.Semi, Left: scan, Right: scan, Out: scan.Out},
		"a side is missing":    &physical.Join{Kind: physical.Semi, Left: scan, Right: &physical.Input{}, Out: scan.Out},
	} {
		require.ErrorIs(t, checkPlan(plan, 0), wire.ErrCorrupt, name)
	}
}

// The coordinator cannot compute a call for the sites if its argument is an element of a row's array, as in the
// check of a domain.
func TestOperandIsNoConstant(t *testing.T) {
	text := types.Of(types.Text)
	element := expr.Call{Func: function.Operand, Args: []expr.Expr{expr.Const{T: text}}, T: text}
	check := func(array expr.Expr) expr.Expr {
		test := expr.IsNull{X: expr.Call{Func: "to_regclass(text)", Args: []expr.Expr{element}, T: types.Of(types.Regclass)}}
		return expr.Call{Func: function.AnyElement, Args: []expr.Expr{test, array, expr.Const{T: text}}, T: expr.Bool}
	}
	require.False(t, movable(check(expr.Column{T: text.Array()})))
	require.True(t, expr.IsConstant(check(expr.Const{T: text.Array()})))
}
