package plpgsql

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/routine"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/plsyntax"
)

const (
	// variableBytes is about the size of a variable without its text.
	variableBytes = 128
	// chargeBytes is how much the variables may grow or shrink before the runtime is told.
	chargeBytes = 32 << 10
)

// isRecord reports whether t is the type record, whose variables take the type of their value.
func isRecord(t types.Type) bool { return t.ID == types.Record && t.Def == nil }

func textValue(s string) routine.Value {
	return routine.Value{Datum: vector.StringDatum(s), Type: types.Of(types.Text)}
}

// define gives a variable its type and a value of that type.
func (c *call) define(v *plsyntax.Var, t types.Type, d vector.Datum) {
	c.uncharged += int64(len(d.S)) - c.vars[v.Index].Size()
	c.declared[v.Index], c.vars[v.Index] = t, routine.Value{Datum: d, Type: t}
}

func (c *call) setFound(found bool) { c.define(c.Found, types.Of(types.Bool), vector.BoolDatum(found)) }

// declare gives a variable its initial value, each time that its block is entered.
func (c *call) declare(v *plsyntax.Var) error {
	t, err := c.resolveType(v)
	if err != nil {
		return err
	}
	c.define(v, t, vector.NullDatum)
	switch {
	case v.Cursor != nil:
		return c.set(v, textValue(v.Name))
	case v.Default != nil:
		return c.assignExpression(plsyntax.Target{Var: v}, v.Default)
	case t.IsDomain(): // the domain may refuse NULL
		return c.set(v, routine.Null(t.Base()))
	}
	return nil
}

func (c *call) resolveType(v *plsyntax.Var) (t types.Type, err error) {
	if t = c.builtinTypes[v.Index]; t.ID != types.Invalid {
		return t, nil
	}
	switch ref := v.Type; {
	case ref.Like != nil:
		t = c.declared[ref.Like.Index]
	case ref.Table != nil:
		t, err = c.rt.RowType(ref.Table)
	case strings.EqualFold(ref.Name, "record"):
		t = types.Of(types.Record)
	default:
		if t, err = c.rt.Type(ref.Name); err == nil && t.IsPseudo() && t.ID != types.Record && t.ID != types.Record.Array() {
			err = sqlerr.New(sqlerr.FeatureNotSupported, "variable \"%s\" has pseudo-type %s", v.Name, t)
		}
		if err == nil && t.Def == nil && !t.IsDomain() {
			c.builtinTypes[v.Index] = t
		}
	}
	if err != nil || v.Type.Field == "" {
		return t, err
	}
	if t.Def != nil {
		if i := fieldIndex(t.Def.Fields, v.Type.Field); i >= 0 {
			return t.Def.Fields[i].Type, nil
		}
	}
	return t, sqlerr.New(sqlerr.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", v.Type.Field, t)
}

func fieldIndex(fields []types.Field, name string) int {
	return slices.IndexFunc(fields, func(f types.Field) bool { return f.Name == name })
}

// eval computes an expression, and converts it unless to is the zero type.
func (c *call) eval(s *plsyntax.SQL, to types.Type) (routine.Value, error) {
	// A plain variable needs no plan. This is the whole work of a trigger's RETURN NEW.
	if len(s.Names) == 1 && to.ID == types.Invalid {
		if v, _ := s.Scope.Lookup(s.Names, nil); v != nil {
			return c.vars[v.Index].Encoded(), nil
		}
	}
	return c.rt.Eval(c.statement(s), c.vars, to)
}

// isTrue computes a condition. NULL counts as false.
func (c *call) isTrue(s *plsyntax.SQL) (bool, error) {
	v, err := c.eval(s, types.Of(types.Bool))
	return err == nil && !v.Datum.Null && v.Datum.I != 0, err
}

// set converts a value to the variable's type and stores it.
func (c *call) set(v *plsyntax.Var, x routine.Value) (err error) {
	switch to := c.declared[v.Index]; {
	case !isRecord(to):
		if x.Datum, err = c.rt.Cast(x, to); err != nil {
			return err
		}
		x.Type = to
	case x.Type.ID == types.Record:
	case x.Datum.Null:
		x.Type = to
	default:
		return sqlerr.New(sqlerr.DatatypeMismatch, "cannot assign non-composite value to a record variable")
	}
	if v.NotNull && x.Datum.Null {
		return sqlerr.New(sqlerr.NullValueNotAllowed, "null value cannot be assigned to variable \"%s\" declared NOT NULL", v.Name)
	}
	if err := c.charge(x.Size() - c.vars[v.Index].Size()); err != nil {
		return err
	}
	c.vars[v.Index] = x
	return nil
}

// charge adds bytes to the memory of the call, unless it fails.
func (c *call) charge(bytes int64) error {
	bytes += c.uncharged
	if bytes > chargeBytes || bytes < -chargeBytes {
		if err := c.rt.Grow(bytes); err != nil {
			return err
		}
		bytes = 0
	}
	c.uncharged = bytes
	return nil
}

func (c *call) assignExpression(t plsyntax.Target, s *plsyntax.SQL) error {
	if len(t.Path) == 0 && c.mayGrow(t.Var) {
		switch tail, appends, err := c.rt.EvalTail(c.statement(s), c.vars, t.Var.Index); {
		case err != nil:
			return err
		case appends:
			return c.appendTail(t.Var, tail)
		}
	}
	x, err := c.eval(s, types.Type{})
	if err != nil {
		return err
	}
	return c.assign(t, x)
}

func (c *call) assign(t plsyntax.Target, x routine.Value) error {
	if len(t.Path) == 1 && t.Path[0].Field == "" && !t.Path[0].Slice && c.mayGrow(t.Var) {
		return c.setElement(t.Var, t.Path[0].Upper, x)
	}
	x, err := c.replace(t.Var.Name, c.vars[t.Var.Index], t.Path, x)
	if err != nil {
		return err
	}
	return c.set(t.Var, x)
}

// replace returns whole with the part that path selects replaced by x. name is for errors.
func (c *call) replace(name string, whole routine.Value, path []plsyntax.Step, x routine.Value) (routine.Value, error) {
	switch {
	case len(path) == 0:
		return x, nil
	case path[0].Field == "":
		return c.replaceSubscripted(name, whole, path, x)
	case whole.Type.ID != types.Record:
		return x, sqlerr.New(sqlerr.SyntaxError, "\"%s.%s\" is not a known variable", name, path[0].Field)
	case isRecord(whole.Type) && whole.Datum.Null:
		return x, routine.ErrUnassigned(name)
	}
	fields, values, err := routine.Fields(whole)
	if err != nil {
		return x, err
	}
	i := fieldIndex(fields, path[0].Field)
	if i < 0 {
		return x, sqlerr.New(sqlerr.UndefinedColumn, "record \"%s\" has no field \"%s\"", name, path[0].Field)
	}
	if x, err = c.replace(fields[i].Name, routine.Value{Datum: values[i], Type: fields[i].Type}, path[1:], x); err != nil {
		return x, err
	}
	if values[i], err = c.rt.Cast(x, fields[i].Type); err != nil {
		return x, err
	}
	// The base type makes the caller's cast check the constraints of a domain again.
	return routine.Value{Datum: routine.Row(fields, values), Type: whole.Type.Base()}, nil
}

// subscriptPlans has the expressions for one run of subscripts. In both, $1 is the container, $2 is
// the new value, and the subscripts follow.
type subscriptPlans struct{ read, write routine.Statement }

// replaceSubscripted is replace for a path that starts with subscripts of an array or a jsonb.
func (c *call) replaceSubscripted(name string, whole routine.Value, path []plsyntax.Step, x routine.Value) (_ routine.Value, err error) {
	whole.Type = whole.Type.Base()
	partType, subscriptType := whole.Type, types.Type{}
	if whole.Type.ID.IsArray() {
		partType, subscriptType = whole.Type.Elem(), types.Of(types.Int4)
	}
	args, text, n := []routine.Value{whole, routine.Null(partType)}, []byte("($1)"), 0
	for ; n < len(path) && path[n].Field == ""; n++ {
		text = append(text, '[')
		for i, bound := range [...]*plsyntax.SQL{path[n].Lower, path[n].Upper} {
			if i == 1 && path[n].Slice {
				text, partType = append(text, ':'), whole.Type
			}
			if bound == nil {
				continue
			}
			v, err := c.eval(bound, subscriptType)
			if err != nil {
				return x, err
			}
			args = append(args, v)
			text = fmt.Appendf(text, "$%d", len(args))
		}
		text = append(text, ']')
	}
	plans := c.subscripts[&path[0]]
	if plans == nil {
		scope := routine.Positional(len(args))
		plans = &subscriptPlans{
			read:  routine.Statement{Text: string(text), Scope: scope},
			write: routine.Statement{Text: routine.AssignSubscript + "(" + string(text) + ", $2)", Scope: routine.AssignmentScope{Scope: scope}},
		}
		c.subscripts[&path[0]] = plans
	}
	if n < len(path) {
		part, err := c.rt.Eval(&plans.read, args, types.Type{})
		if err != nil {
			return x, err
		}
		if x, err = c.replace(name, part, path[n:], x); err != nil {
			return x, err
		}
	}
	args[1].Type = partType
	if args[1].Datum, err = c.rt.Cast(x, partType); err != nil {
		return x, err
	}
	return c.rt.Eval(&plans.write, args, types.Type{})
}

// isRowTarget reports whether the targets are one variable that takes a whole row.
func (c *call) isRowTarget(targets []plsyntax.Target) bool {
	return len(targets) == 1 && len(targets[0].Path) == 0 && c.declared[targets[0].Var.Index].ID == types.Record
}

// assignRow stores a row in one row variable, or column by column in a list of targets. A nil row
// stands for one of NULLs.
func (c *call) assignRow(targets []plsyntax.Target, columns []types.Field, row []vector.Datum) error {
	if row == nil {
		row = slices.Repeat([]vector.Datum{vector.NullDatum}, len(columns))
	}
	if c.isRowTarget(targets) {
		v := targets[0].Var
		t := c.vars[v.Index].Type
		if t.Def == nil || t.IsDomain() || !slices.Equal(t.Def.Fields, columns) {
			t = routine.RecordType(slices.Clone(columns))
		}
		return c.set(v, routine.Value{Datum: routine.Row(columns, row), Type: t})
	}
	for i, t := range targets {
		x := routine.Null(types.Of(types.Text))
		if i < len(columns) {
			x = routine.Value{Datum: row[i], Type: columns[i].Type}
		}
		if err := c.assign(t, x); err != nil {
			return err
		}
	}
	return nil
}
