package migrate

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// This file compares stored rows with the query that has produced them, on the source. A sum of floats
// depends on the order of its terms, so such columns are compared with a tolerance. Rounding them and
// comparing hashes would fail for the values next to a rounding boundary.

// The relative differences up to which two floats count as equal.
const (
	doubleTolerance = "1e-9"
	realTolerance   = "1e-5"
	// longSumTolerance is what a sum of very many reals can be off by. A changed row could hide in it.
	longSumTolerance = "1e-3"
)

// A comparison knows how to compare the columns of one view.
type comparison struct {
	// columns and exact have quoted names. The columns that are not exact are inexact.
	columns, exact []string
	inexact        []inexactColumn
	// sumsReals means that the query may call sum(real), the only aggregate that adds in single precision.
	sumsReals bool
}

type inexactColumn struct {
	name    string
	isFloat bool // otherwise it is a numeric, which may be a rounded sum of reals
}

// newComparison reads the columns of a view. definition names the view that has its query.
func newComparison(ctx context.Context, source connection, view, definition string) (*comparison, error) {
	rows, err := source.query(ctx, `SELECT quote_ident(attname), atttypid::regtype,
			query ~ '\msum\(' AND (query ~ '::real\M' OR EXISTS (SELECT FROM pg_rewrite r JOIN pg_depend ON (classid, objid) = (r.tableoid, r.oid)
				JOIN pg_attribute used ON (used.attrelid, used.attnum) = (refobjid, refobjsubid) WHERE ev_class = definition AND used.atttypid = 'real'::regtype))
		FROM pg_attribute, to_regclass(`+literal(definition)+`) definition, pg_get_viewdef(definition) query
		WHERE attrelid = `+literal(view)+`::regclass AND attnum > 0 ORDER BY attnum`)
	c := &comparison{}
	for _, row := range rows {
		name, isFloat := row[0], row[1] == "real" || row[1] == "double precision"
		c.columns, c.sumsReals = append(c.columns, name), row[2] == "t"
		if isFloat || row[1] == "numeric" && c.sumsReals {
			c.inexact = append(c.inexact, inexactColumn{name, isFloat})
		} else {
			c.exact = append(c.exact, name)
		}
	}
	return c, err
}

// query compares two FROM items, and returns a row for each value b of the expression bucket. stored
// and computed count its rows. is_equal holds within the tolerances, and is_near also holds for larger
// differences that the rounding of sum(real) can explain.
func (c *comparison) query(bucket, stored, computed string) string {
	// Rows are paired by the hash of their exact columns, and then in the order of the inexact ones.
	const isPaired = "s.hash IS NOT NULL AND c.hash IS NOT NULL"
	values, order, equal, near := []string{bucket + " AS b"}, []string{"hash"}, []string{isPaired}, []string{isPaired}
	for i, column := range c.inexact {
		v := fmt.Sprint("v", i)
		isEqual, isNear := c.conditions(column, "s."+v, "c."+v)
		values, order = append(values, column.name+" AS "+v), slices.Insert(append(order, v), i+1, c.coarse(v))
		equal, near = append(equal, "("+isEqual+") IS TRUE"), append(near, "("+isNear+") IS TRUE")
	}
	side := func(from string) string {
		return fmt.Sprintf(`(SELECT *, row_number() OVER (PARTITION BY b, hash ORDER BY %s) AS ordinal
			FROM (SELECT %s, hashtextextended(ROW(%s)::text, 0) AS hash FROM %s) hashed)`,
			strings.Join(order, ", "), strings.Join(values, ", "), strings.Join(c.exact, ", "), from)
	}
	if computed += " q"; len(c.columns) > 0 { // the stored columns may have been renamed
		computed += " (" + strings.Join(c.columns, ", ") + ")"
	}
	return fmt.Sprintf(`SELECT b, count(s.hash) AS stored, count(c.hash) AS computed, bool_and(%s) AS is_equal, bool_and(%s) AS is_near
		FROM %s s FULL JOIN %s c USING (b, hash, ordinal) GROUP BY b`, strings.Join(equal, " AND "), strings.Join(near, " AND "), side(stored), side(computed))
}

// coarse returns the leading digits of a value. Rows are ordered by those first, or the noise in two equal
// sums would decide which other columns are paired. The factor moves round numbers away from the boundaries.
func (c *comparison) coarse(value string) string {
	digits := "9.99999999"
	if c.sumsReals {
		digits = "9.999"
	}
	return fmt.Sprintf("nullif(btrim(to_char(%s::float8 * 0.7071067811865, '%sEEEE'), ' #.'), '')::numeric", value, digits) // NaN prints as #
}

// conditions returns the tests of is_equal and is_near for two values of a column.
func (c *comparison) conditions(column inexactColumn, x, y string) (isEqual, isNear string) {
	isEqual = x + " IS NOT DISTINCT FROM " + y
	if column.isFloat { // arithmetic on floats could overflow, and a direct cast of a real keeps only six digits
		x, y = x+"::float8::numeric", y+"::float8::numeric"
	}
	difference, size := fmt.Sprintf(" OR abs(%s - %s)", x, y), fmt.Sprintf("least(abs(%s), abs(%s))", x, y)
	if !c.sumsReals {
		isEqual += difference + " < " + doubleTolerance + " * " + size
		return isEqual, isEqual
	}
	// Terms of both signs can cancel, which leaves an error that is large beside their sum.
	isNear = isEqual + difference + " < " + longSumTolerance + " * greatest(" + size + ", 1)"
	if column.isFloat {
		return isEqual + difference + " < " + realTolerance + " * " + size, isNear
	}
	return isEqual, isNear + difference + " <= 0.1 ^ scale(" + x + ")" // the last digit was rounded the other way
}
