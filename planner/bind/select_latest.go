package bind

import (
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// latest keeps the row with the latest time of each combination of keys; a row
// without a time is before all others.
func (b *Binder) latest(node logical.Node, l *ast.Latest, sc *scope) (logical.Node, error) {
	on, err := b.bindClean(l.On, sc)
	if err == nil {
		err = orderable(on.Type(), loc(l.On))
	}
	if err != nil {
		return nil, err
	}
	d := &logical.DistinctOn{}
	for _, k := range l.PartitionBy {
		e, err := b.bindClean(k, sc)
		if err == nil {
			err = groupable(e.Type(), loc(k))
		}
		if err != nil {
			return nil, err
		}
		d.Keys = append(d.Keys, e)
	}
	d.Input = &logical.Sort{Input: node, Keys: []physical.SortKey{{Expr: on, Desc: true}}, Limit: -1}
	return d, nil
}
