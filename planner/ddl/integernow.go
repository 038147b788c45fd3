package ddl

import (
	"time"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/format"
	"github.com/dejaq/fasti/sql/value"
)

// Fasti reads an integer time column as a count of its time_unit since 1970. So set_integer_now_func
// stores no function. It calls the function, and takes the unit from the result.

// PresentOf returns the query that calls the function which a call of set_integer_now_func names.
func PresentOf(c *Call, v *value.Settings) (ast.Stmt, error) {
	var name ast.Name
	if arg := c.Arg("integer_now_func"); !arg.Value.Null {
		name.Parts = resolve.SplitName(value.Text(arg.T, arg.Value, v))
	}
	if len(name.Parts) == 0 {
		return nil, sqlerr.New(sqlerr.InvalidParameterValue, "invalid custom time function")
	}
	bigint := ast.TypeName{Name: ast.Name{Parts: []string{"pg_catalog", "int8"}}}
	return &ast.Select{Targets: []ast.Target{{Expr: &ast.Cast{X: &ast.FuncCall{Name: name}, Type: bigint}}}}, nil
}

// UnitOfPresent returns the time_unit in which count is the present, or "" if there is none.
func UnitOfPresent(count int64, now time.Time) string {
	const tolerance = 5_000_000 // µs
	for unit, name := range unitNames {
		if us := (&schema.Table{TimeUnit: unit}).IntegerTime(count); us > now.UnixMicro()-tolerance && us < now.UnixMicro()+tolerance {
			return name
		}
	}
	return ""
}

// setIntegerNowFunc binds set_integer_now_func.
func (b *binder) setIntegerNowFunc(c *Call) (*bound.Statement, error) {
	t, _, err := b.policyTable(c)
	change := bound.NewChange(b.View())
	switch {
	case t == nil:
		return b.nullAnswer(c), err
	case HasTimeFunction(t):
		st := c.answer(change)
		st.Notice("set_integer_now_func has no effect on a hypertable with a time partitioning function")
		return st, nil
	case t.TimeUnit == 0:
		return nil, sqlerr.NotSupported("custom time function").
			WithHint("A custom time function can only be set for hypertables that have integer time dimensions.")
	case c.TimeUnit == "":
		return nil, sqlerr.NotSupported("set_integer_now_func with this function").
			WithDetail("The function must return now() in s, ms, us or ns since 1970.").
			WithHint("Name the unit instead, for example: ALTER TABLE %s.%s SET (time_unit = 's').", format.Ident(t.Namespace), format.Ident(t.Name))
	case t.RetentionSuspended():
		return nil, checkRetentionUnit(t)
	case t.UnitUnknown:
		return c.answer(change), b.changeLayout(change, t, textOption("time_unit", c.TimeUnit))
	case unitNames[t.TimeUnit] != c.TimeUnit:
		return nil, sqlerr.New(sqlerr.InvalidParameterValue, "the function counts in '%s', but the time_unit of \"%s\" is '%s'", c.TimeUnit, t.Name, unitNames[t.TimeUnit])
	}
	return c.answer(change), nil
}
