package bind

import (
	"fmt"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/stored"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// supportFunctions has the functions behind PostgreSQL's operators and aggregates, which CREATE AGGREGATE may name.
// A line has a signature, the types for which % stands, and an expression over the arguments a and b. An underscore
// after a type is part of the function's name, as in numeric_add. The state of float8_accum has the count, the sum
// and the sum of the squared deviations.
const supportFunctions = `
%pl(%,%) int2 int4 int8 float4 float8 interval_: a + b
%mi(%,%) int2 int4 int8 float4 float8 interval_: a - b
%mul(%,%) int2 int4 int8 float4 float8 numeric_: a * b
%div(%,%) int2 int4 int8 float4 float8 numeric_: a / b
%add(%,%) numeric_: a + b
%sub(%,%) numeric_: a - b
%4pl(%,int4) int8: a + b
%4pl(%,float4) float8: a + b
%and(%,%) int2 int4 int8 bit: a & b
%or(%,%) int2 int4 int8 bit: a | b
%xor(%,%) int2 int4 int8 bit: a # b
%and_statefunc(%,%) bool: a AND b
%or_statefunc(%,%) bool: a OR b
%cat(%,%) text bytea: a || b
%concat(%,%) jsonb_ tsvector_: a || b
%larger(%,%) int2 int4 int8 float4 float8 numeric_ text_ date_ time_ timetz_ timestamp_ timestamptz_ interval_: greatest(a, b)
%smaller(%,%) int2 int4 int8 float4 float8 numeric_ text_ date_ time_ timetz_ timestamp_ timestamptz_ interval_: least(a, b)
%inc(%) int4 int8: a + 1
%inc_any(%,any) int8: a + 1
%sum(int8,%) int2_ int4_: coalesce(a + b, a, b)
%avg_accum(_int8,%) int2_ int4_: ARRAY[a[1] + 1, a[2] + b]
%avg(_%) int8_: a[2]::numeric / nullif(a[1], 0)
%accum(_float8,%) float4_ float8_: ARRAY[a[1] + 1, a[2] + b, a[3] + coalesce((b * (a[1] + 1) - (a[2] + b)) ^ 2 / nullif(a[1] * (a[1] + 1), 0), b - b)]
%avg(_%) float8_: a[2] / nullif(a[1], 0)
%var_pop(_%) float8_: a[3] / nullif(a[1], 0)
%var_samp(_%) float8_: CASE WHEN a[1] > 1 THEN a[3] / (a[1] - 1) END
%stddev_pop(_%) float8_: sqrt(a[3] / nullif(a[1], 0))
%stddev_samp(_%) float8_: CASE WHEN a[1] > 1 THEN sqrt(a[3] / (a[1] - 1)) END
`

// supportExpression returns the expression for a call of one of the supportFunctions, or "".
func supportExpression(name string, args []types.Type) string {
	var udts []string
	for _, t := range args {
		if t = t.Base(); t.ID == types.Varchar {
			t = types.Of(types.Text)
		}
		udts = append(udts, t.Udt())
	}
	call, withAny := fmt.Sprintf("%s(%s)", name, strings.Join(udts, ",")), fmt.Sprintf("%s(%s,any)", name, udts[0])
	for line := range strings.Lines(strings.TrimSpace(supportFunctions)) {
		head, body, _ := strings.Cut(line, ": ")
		words := strings.Fields(head)
		for _, prefix := range words[1:] {
			signature := prefix + strings.ReplaceAll(words[0][1:], "%", strings.TrimSuffix(prefix, "_"))
			if signature == call || signature == withAny && len(args) == 2 {
				return body
			}
		}
	}
	return ""
}

// inlineSupport binds a call of one of the supportFunctions. It returns nil for any other function.
func (b *Binder) inlineSupport(name string, args []expr.Expr) (_ expr.Expr, isStrict bool, _ error) {
	body := supportExpression(name, expr.Types(args))
	if body == "" {
		return nil, false, nil
	}
	row := &schema.Table{Time: -1}
	for i, arg := range args {
		row.Columns = append(row.Columns, schema.Column{ID: schema.ColumnID(i + 1), Name: "ab"[i : i+1], Type: arg.Type().Base()})
	}
	// As stored SQL, the expression finds no function of a user.
	x, err := b.readExpr(stored.OfCheck(row, &schema.Check{Text: body}), func(b *Binder, tree ast.Expr) (expr.Expr, error) { return b.TransformExpr(tree, row) })
	if err != nil {
		return nil, false, err
	}
	return logical.Rewrite(x, func(x expr.Expr) (expr.Expr, bool) {
		if c, ok := x.(expr.Column); ok {
			return args[c.Index], true
		}
		return nil, false
	}), !strings.HasSuffix(name, "_sum"), nil // those begin with NULL
}
