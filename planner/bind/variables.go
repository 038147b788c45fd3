package bind

import (
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/routine"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// A statement inside a function can name the function's variables and transition tables. This
// file resolves those names through Options.Variables.

// TransitionNamespace is the namespace of the virtual tables that stand for transition tables.
const TransitionNamespace = "pg_transition"

// columnOrVariable binds a name that may be a column or a variable.
func (b *Binder) columnOrVariable(e *ast.ColumnRef, sc *scope) (expr.Expr, error) {
	vars := b.Options.Variables
	if !vars.Owns(e) {
		return b.column(e, sc)
	}
	ref, isVariable, missing := vars.Lookup(e.Parts)
	if isVariable && vars.Conflict() == routine.UseVariable {
		return b.variable(ref), nil
	}
	x, err := b.column(e, sc)
	switch code := sqlerr.Code(err); {
	case err == nil && isVariable && vars.Conflict() == routine.ConflictError:
		return nil, errVariableConflict(e.Parts, e.Pos)
	case code != sqlerr.UndefinedColumn && code != sqlerr.UndefinedTable:
		return x, err
	case isVariable:
		return b.variable(ref), nil
	case missing != nil:
		return nil, missing
	}
	return nil, err
}

func errVariableConflict(parts []string, pos int) error {
	return sqlerr.New(sqlerr.AmbiguousColumn, "column reference \"%s\" is ambiguous", strings.Join(parts, ".")).
		WithDetail("It could refer to either a PL/pgSQL variable or a table column.").At(pos)
}

// variable returns the parameter that carries a variable.
func (b *Binder) variable(ref routine.Ref) expr.Expr {
	n, t := b.Options.Variables.Param(ref), ref.Type.Base()
	switch t.ID.Elem() {
	case types.Unknown:
		t = types.Of(types.Text)
	case types.Enum:
		t = b.current(t)
	default:
	}
	for len(b.params) < n {
		b.params = append(b.params, t)
	}
	return expr.Param{N: n, T: t}
}

// positionalVariable binds $n in a statement inside a function.
func (b *Binder) positionalVariable(e *ast.Param) (expr.Expr, error) {
	ref, ok := b.Options.Variables.Positional(e.N)
	if !ok {
		return nil, sqlerr.New(sqlerr.UndefinedParameter, "there is no parameter $%d", e.N).At(e.Pos)
	}
	return b.variable(ref), nil
}

// rowVariable returns the row variable that r.* names. ok is false if it names something else.
func (b *Binder) rowVariable(e *ast.Star, sc *scope) (ref routine.Ref, ok bool, err error) {
	vars := b.Options.Variables
	if e.Of != nil || len(e.Qualifier) == 0 || !vars.Owns(e) {
		return ref, false, nil
	}
	if ref, ok, _ = vars.Lookup(e.Qualifier); !ok || ref.Field >= 0 || ref.Type.ID != types.Record {
		return ref, false, nil
	}
	if vars.Conflict() == routine.UseVariable {
		return ref, true, nil
	}
	if it, _, _ := sc.relation("", e.Qualifier[0], e.Pos); it == nil || len(e.Qualifier) > 1 {
		return ref, true, nil
	}
	if vars.Conflict() == routine.ConflictError {
		err = errVariableConflict([]string{e.Qualifier[0], "*"}, e.Pos)
	}
	return ref, false, err
}

// expandVariable binds r.* for a row variable.
func (b *Binder) expandVariable(e *ast.Star, row routine.Ref) ([]target, error) {
	if row.Type.Def == nil {
		return nil, routine.ErrUnassigned(e.Qualifier[len(e.Qualifier)-1])
	}
	out := make([]target, len(row.Type.Def.Fields))
	for i, f := range row.Type.Def.Fields {
		out[i] = target{e: b.variable(routine.Ref{Slot: row.Slot, Field: i, Type: f.Type}), name: f.Name, pos: e.Pos}
	}
	return out, nil
}

// transitionTable returns the transition table that t names, or nil.
func (b *Binder) transitionTable(t *ast.TableRef) *routine.Relation {
	if len(t.Name.Parts) != 1 || !b.Options.Variables.Owns(t) {
		return nil
	}
	return b.Options.Variables.Relation(t.Name.Parts[0])
}

// transitionRef binds a transition table as a virtual table. Reading it needs no privilege.
func (b *Binder) transitionRef(r *routine.Relation, t *ast.TableRef, sc *scope) (logical.Node, []*item, error) {
	if t.Sample != nil {
		return nil, nil, errNoSample(t)
	}
	table := &schema.Table{Namespace: TransitionNamespace, Name: r.Name, Time: -1}
	for i, c := range r.Columns {
		table.Columns = append(table.Columns, schema.Column{ID: schema.ColumnID(i + 1), Name: c.Name, Type: c.Type.Base()})
	}
	s := b.scan(table, true, r.Name, false)
	s.Ordinals, s.Out = s.Ordinals[:len(r.Columns)], s.Out[:len(r.Columns)] // no system columns
	it := resultItem(r.Name, s.Out)
	if err := it.rename(t.Alias, "table", t.Pos); err != nil {
		return nil, nil, err
	}
	sc.entries = append(sc.entries, it)
	return s, []*item{it}, nil
}

// AssignmentCast converts e for an assignment to a variable. Unlike an assignment to a column, it
// goes through the text form of the value if there is no assignment cast.
func (b *Binder) AssignmentCast(e expr.Expr, to types.Type) (expr.Expr, error) {
	if x, ok, err := b.Coerce(e, to, function.Assignment, -1); ok || err != nil {
		return x, err
	}
	// The cast of a boolean to text spells out the word, which its output function does not.
	text, err := b.cast(e, types.Of(types.Text), -1)
	if err != nil {
		return nil, err
	}
	if e.Type().ID == types.Bool {
		if text, err = b.cast(text, types.Type{ID: types.Varchar, Mod: 1 + 4}, -1); err != nil {
			return nil, err
		}
	}
	return b.cast(text, to, -1)
}
