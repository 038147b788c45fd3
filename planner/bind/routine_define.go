package bind

import (
	"reflect"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/stored"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// UsedFunction is a user-defined function that an expression calls.
type UsedFunction struct {
	*schema.Object
	// Indirect says that the call is in the inlined, quoted body of another function.
	Indirect bool
}

// NewParameterDefault checks the default of a parameter of the function o, and stores it in p.
func (b *Binder) NewParameterDefault(o *schema.Object, p *schema.Param, tree ast.Expr) error {
	x, err := b.withoutParams().bind(tree, &scope{clause: inDefault})
	if err == nil && !p.Type.ID.IsPolymorphic() {
		_, err = b.assignDefault(x, p.Type)
	}
	if err != nil {
		return err
	}
	if c, ok := tree.(*ast.Const); ok && x.Type().ID == types.Unknown && !p.Type.ID.IsPolymorphic() {
		literal := *c
		b.SettleLiteral(&literal, p.Type)
		tree = &literal
	}
	_, err = b.Store(stored.OfParameter(o, p), tree)
	return err
}

// CheckSQLBody binds the statements of a new function in the language SQL, and checks that the last
// one produces the declared result. The function must have no polymorphic parameters.
func (b *Binder) CheckSQLBody(o *schema.Object, list []ast.Stmt) (err error) {
	var columns []logical.Col
	returnsRows := false
	for _, s := range list {
		switch s.(type) {
		case ast.Query, *ast.Insert, *ast.Update, *ast.Delete, *ast.Merge:
		default:
			returnsRows = false
			continue // as in PostgreSQL, other statements are analyzed when they run
		}
		if q, ok := s.(ast.Query); ok {
			if _, into := WithoutInto(q); into != nil {
				returnsRows = false
				continue
			}
		}
		if columns, returnsRows, err = b.bodyBinder(o).bodyColumns(s); err != nil {
			return err
		}
	}
	f := o.Function
	result, err := b.resultType(f, func(t types.Type) (types.Type, error) { return t, nil })
	switch {
	case err != nil || result.ID == types.Void:
	case !returnsRows:
		err = resultMismatch(f.Result).WithDetail("Function's final statement must be SELECT or INSERT/UPDATE/DELETE RETURNING.")
	case result.ID != types.Record || result.Def != nil:
		_, err = b.resultValues(result, columns)
	}
	return err
}

// CheckSQLResult refuses the last statement of a running function if its columns do not fit the
// declared result. The tables that a quoted body names may have changed since CheckSQLBody.
func (b *Binder) CheckSQLResult(stmt ast.Stmt, st *bound.Statement) error {
	result, isLast := b.Options.Variables.SQLResult(stmt)
	if !isLast || !st.Rows || result.ID == types.Void {
		return nil
	}
	if result.ID == types.Record && (result.Def == nil || len(st.Out) == 1 && st.Out[0].T.ID == types.Record && st.Out[0].T.Def == nil) {
		return nil // only the values tell the fields
	}
	// A new binder keeps the trial conversions out of the statement.
	trial, result := New(b.Options), b.current(result)
	if _, err := trial.resultValues(result, st.Out); err == nil {
		return nil
	}
	// The statement has made text of its literals, which fit any type.
	columns, _, err := trial.bodyColumns(stmt)
	if err == nil {
		_, err = trial.resultValues(result, columns)
	}
	return err
}

func bodyWithNullArguments(o *schema.Object) *routineBody {
	body := &routineBody{object: o}
	for _, p := range o.Function.Inputs() {
		body.args = append(body.args, expr.Const{Value: vector.NullDatum, T: p.Type.Base()})
	}
	return body
}

// bodyColumns binds a statement and returns the columns of its rows, if it returns any.
func (b *Binder) bodyColumns(s ast.Stmt) (columns []logical.Col, returnsRows bool, err error) {
	if q, ok := s.(ast.Query); ok {
		r, err := b.query(q, nil) // literals keep the type unknown, so that they fit any result
		return r.cols, true, err
	}
	st, err := b.Statement(s)
	if err != nil {
		return nil, false, err
	}
	return st.Out, st.Rows, nil
}

func resultMismatch(t types.Type) *sqlerr.Error {
	return sqlerr.New(sqlerr.InvalidFunctionDefinition, "return type mismatch in function declared to return %s", t)
}

// resultValues converts the columns of a function's last statement to its result type. If that is a
// row, there is one value for each field.
func (b *Binder) resultValues(result types.Type, columns []logical.Col) (values []expr.Expr, err error) {
	assign := func(c logical.Col, to types.Type) (expr.Expr, bool) {
		x := c.Ref()
		if c.T.ID == types.Unknown { // the column holds the literal's text
			x, ok, err := b.Coerce(expr.Column{Index: c.ID, T: types.Of(types.Text)}, to, function.Explicit, -1)
			return x, ok && err == nil
		}
		if _, ok, err := b.Coerce(x, to, function.Assignment, -1); !ok || err != nil {
			return nil, false
		}
		ctx := function.Assignment
		if to.Mod < 0 {
			ctx = function.Explicit // which turns a varchar into text, too
		}
		converted, ok, err := b.Coerce(x, to, ctx, -1)
		return converted, ok && err == nil
	}
	if result.ID != types.Record {
		if len(columns) != 1 {
			return nil, resultMismatch(result).WithDetail("Final statement must return exactly one column.")
		}
		x, ok := assign(columns[0], result)
		if !ok {
			return nil, resultMismatch(result).WithDetail("Actual return type is %s.", columns[0].T.Plain())
		}
		return []expr.Expr{x}, nil
	}
	fields := result.Def.Fields
	if len(columns) == 1 && (columns[0].T.ID == types.Record || columns[0].T.ID == types.Unknown) {
		// The one column may be the whole row.
		if x, ok := assign(columns[0], result); ok && x.Type().Def != nil && len(x.Type().Def.Fields) == len(fields) {
			for i := range fields {
				values = append(values, fieldOf(x, i))
			}
			return values, nil
		}
	}
	for i, c := range columns {
		if i == len(fields) {
			return nil, resultMismatch(result).WithDetail("Final statement returns too many columns.")
		}
		x, ok := assign(c, fields[i].Type)
		if !ok {
			return nil, resultMismatch(result).WithDetail("Final statement returns %s instead of %s at column %d.", c.T.Plain(), fields[i].Type.Plain(), i+1)
		}
		values = append(values, x)
	}
	if len(values) < len(fields) {
		return nil, resultMismatch(result).WithDetail("Final statement returns too few columns.")
	}
	return slices.Clip(values), nil
}

func isZero(v any) bool { return reflect.ValueOf(v).IsZero() }
