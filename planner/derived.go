package planner

import (
	"fmt"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/value"
)

// Derived returns what t.Derived lists as expressions over the ordinals of t, which is a table of the
// view or one with fewer indexes. names reads the literals of regclass and similar types.
func Derived(view *catalog.View, t *schema.Table, names value.Names) ([]expr.Expr, error) {
	if len(t.Derived()) == 0 {
		return nil, nil
	}
	if t.Partitioning != nil {
		t = t.Clone()
		t.Partitioning = nil // the partitions do not matter
	}
	// A statement that would change the indexes has them bound.
	stmt := &ast.Delete{Table: &ast.TableRef{Name: ast.Name{Parts: []string{t.Namespace, t.Name}}}}
	values := *value.Default()
	values.Names = names
	p, err := Plan(stmt, Options{Values: &values, Catalog: oneTable{t}, View: view.In(t.Database)})
	if err != nil {
		return nil, err
	}
	plan, ok := p.Plan.(*physical.Delete)
	if !ok {
		return nil, fmt.Errorf("planner: a DELETE from %q was planned as %T", t.Name, p.Plan)
	}
	return WithoutDomainChecks(plan.Derived), nil
}

// WithoutDomainChecks removes the checks of domains from the index expressions of rows that have
// been stored before. A check may be newer than the rows, or call a function that needs a session.
func WithoutDomainChecks(derived []expr.Expr) (list []expr.Expr) {
	for _, e := range derived {
		list = append(list, logical.Rewrite(e, func(x expr.Expr) (expr.Expr, bool) {
			call, ok := x.(expr.Call)
			return expr.Const{Value: vector.BoolDatum(false), T: expr.Bool}, ok && call.Func == function.ViolatesDomain
		}))
	}
	return list
}

// oneTable is a Catalog that has no other.
type oneTable struct{ table *schema.Table }

func (o oneTable) Table(namespace, name string) (*schema.Table, bool) {
	if namespace != o.table.Namespace || name != o.table.Name {
		return nil, false
	}
	return o.table, false
}
