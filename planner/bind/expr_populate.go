package bind

import (
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// rowArgument refuses a call of json_populate_record and its like whose first
// argument, of type t, is no row, or a row without known columns.
func rowArgument(sig *function.Signature, t types.Type) error {
	switch sig.Name {
	case "json_populate_record", "jsonb_populate_record", "json_populate_recordset", "jsonb_populate_recordset":
	default:
		return nil
	}
	if t.ID != types.Record {
		return sqlerr.New(sqlerr.DatatypeMismatch, "first argument of %s must be a row type", sig.Name)
	}
	if t.Def == nil {
		return noRowType(sig.Name)
	}
	return nil
}

func noRowType(name string) *sqlerr.Error {
	return sqlerr.New(sqlerr.FeatureNotSupported, "could not determine row type for result of %s", name).
		WithHint("Provide a non-null record argument, or call the function in the FROM clause using a column definition list.")
}

// rowColumns makes a column for each field of a row that a function in FROM
// gives; one of no table's type needs a column definition list.
func (b *Binder) rowColumns(t types.Type, pos int) ([]logical.Col, error) {
	if t.Def == nil || t.Def.Name == "" {
		return nil, sqlerr.New(sqlerr.SyntaxError, "a column definition list is required for functions returning \"record\"").At(pos)
	}
	cols := make([]logical.Col, len(t.Def.Fields))
	for i, f := range t.Def.Fields {
		cols[i] = b.col(f.Name, f.Type)
	}
	return cols, nil
}

// nullRow binds NULL::table, NULL of the type of a table's rows; ok is false when
// e is nothing like it.
func (b *Binder) nullRow(e *ast.Cast) (x expr.Expr, ok bool) {
	c, isConst := e.X.(*ast.Const)
	if !isConst || c.Kind != ast.Null || e.Type.Dims > 0 || e.Type.SetOf || len(e.Type.Mods) > 0 || b.viewing != nil {
		return nil, false
	}
	tab, virtual, err := b.LookupTable(e.Type.Name)
	if err != nil || virtual {
		return nil, false
	}
	var names []string
	var fields []expr.Expr
	for _, c := range tab.Columns {
		names, fields = append(names, c.Name), append(fields, expr.Const{Value: vector.NullDatum, T: c.Type})
	}
	return expr.Const{Value: vector.NullDatum, T: b.record(tab.Name, names, fields).Type()}, true
}
