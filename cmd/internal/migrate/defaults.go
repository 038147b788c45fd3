package migrate

import (
	"context"
	"slices"
	"strings"
)

// defaultClass is the OID of pg_attrdef, as a prefix of the keys of plan.objects.
const defaultClass = "2604/"

// separateDefaults takes the defaults that call functions out of CREATE TABLE, and makes each a step of
// its own. The target then refuses only the default if it lacks the function. The rows need no defaults.
func (p *planner) separateDefaults(ctx context.Context) {
	for _, row := range p.query(ctx, `SELECT d.oid, adrelid, adrelid::regclass, quote_ident(attname), pg_get_expr(adbin, adrelid),
			(SELECT string_agg(refclassid::oid || '/' || refobjid, ' ') FROM pg_depend WHERE (classid, objid, deptype) = (d.tableoid, d.oid, 'n'))
		FROM pg_attrdef d JOIN pg_attribute ON (attrelid, attnum) = (adrelid, adnum) JOIN pg_class c ON c.oid = adrelid
		WHERE attgenerated = '' AND relkind IN ('r', 'p') ORDER BY d.adrelid, d.adnum`) {
		table, name, column, expression := p.objects[relationClass+row[1]], row[2], row[3], row[4]
		if table == nil || p.objects[defaultClass+row[0]] != nil || !strings.Contains(expression, "(") || expression == "now()" {
			continue
		}
		rest, ok := withoutDefault(table.sql, column, expression)
		if !ok {
			continue
		}
		s := p.add(&step{
			label: "default of " + name + "." + column, phase: afterRows, isDefinition: true, needs: []*step{table},
			sql:  "ALTER TABLE ONLY " + name + " ALTER COLUMN " + column + " SET DEFAULT " + expression,
			undo: "ALTER TABLE ONLY " + name + " ALTER COLUMN " + column + " DROP DEFAULT",
		})
		table.sql = rest
		for object := range strings.FieldsSeq(row[5]) {
			if needed := p.objects[object]; needed != nil && needed != table {
				s.needs = append(s.needs, needed)
				// If the table needs a refused function in another place too, the target says so.
				if needed.isFunction && !strings.Contains(rest, needed.name+"(") {
					table.needs = slices.DeleteFunc(table.needs, func(x *step) bool { return x == needed })
				}
			}
		}
		// pg_dump lets the table depend on the extension whose function the default calls.
		table.needs = slices.DeleteFunc(table.needs, func(x *step) bool { return x.isExtension })
	}
}

// withoutDefault removes the default of a column from pg_dump's CREATE TABLE, which has a line for each column.
func withoutDefault(create, column, expression string) (string, bool) {
	before, line, hasColumn := strings.Cut(create, "\n    "+column+" ")
	definition, after, hasDefault := strings.Cut(line, " DEFAULT "+expression)
	if !hasColumn || !hasDefault || strings.Contains(definition, "\n") {
		return create, false
	}
	return before + "\n    " + column + " " + definition + after, true
}
