package partition

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/syntax/format"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// literalText returns the contents of the first quoted literal in a value of a bound.
func literalText(sql string) string {
	_, rest, _ := strings.Cut(sql, "'")
	var text strings.Builder
	for {
		piece, after, _ := strings.Cut(rest, "'")
		text.WriteString(piece)
		if !strings.HasPrefix(after, "'") {
			return text.String()
		}
		text.WriteByte('\'')
		rest = after[1:]
	}
}

// HasCast reports whether a value of a bound names a user-defined type.
func HasCast(sql string) bool { return strings.Contains(sql, "'") && !strings.HasSuffix(sql, "'") }

// literal returns a value of a bound without its cast.
func literal(sql string) string {
	if HasCast(sql) {
		return format.String(literalText(sql))
	}
	return sql
}

// KeyTexts returns the keys of a partitioned table as SQL. They are also valid for its partitions.
func KeyTexts(t *schema.Table) (list []string) {
	for _, k := range t.Partitioning.Keys {
		if k.Column == 0 {
			list = append(list, "("+k.Expr+")")
		} else {
			list = append(list, lex.QuoteIdent(t.Columns[t.ColumnByID(k.Column)].Name))
		}
	}
	return list
}

// BoundText returns the FOR VALUES clause of a partition of parent, as PostgreSQL prints it.
func BoundText(parent *schema.Table, bound *schema.PartitionBound) string {
	keyTypes, values := parent.PartitionKeyTypes(), make([]string, len(bound.Values))
	for i, v := range bound.Values {
		values[i] = literal(v)
		id, text := keyTypes[i%len(keyTypes)].ID, literalText(v)
		switch {
		case text == "" || text[0] == '-':
		case id == types.Bool:
			values[i] = fmt.Sprint(text == "t")
		case id == types.Int4, id == types.Numeric && strings.Contains(text, "."):
			values[i] = text
		}
	}
	switch half := len(values) / 2; {
	case bound.IsDefault:
		return "DEFAULT"
	case parent.Partitioning.Strategy == schema.ByHash:
		return fmt.Sprintf("FOR VALUES WITH (modulus %d, remainder %d)", bound.Modulus, bound.Remainder)
	case parent.Partitioning.Strategy == schema.ByList:
		return "FOR VALUES IN (" + strings.Join(values, ", ") + ")"
	default:
		return "FOR VALUES FROM (" + strings.Join(values[:half], ", ") + ") TO (" + strings.Join(values[half:], ", ") + ")"
	}
}

// Constraint returns the SQL condition that all rows of a partition fulfil, because of its own bound
// and those of its ancestors. The condition is never NULL.
func Constraint(view *catalog.View, t *schema.Table) string {
	var terms []string
	lineage := view.Lineage(t)
	for i := len(lineage) - 1; i > 0; i-- {
		parent, bound := lineage[i], lineage[i-1].PartitionOf
		if !bound.IsDefault {
			terms = append(terms, condition(parent, bound))
			continue
		}
		var others []string
		for _, sibling := range view.PartitionsOf(parent) {
			if !sibling.PartitionOf.IsDefault {
				others = append(others, condition(parent, sibling.PartitionOf))
			}
		}
		terms = append(terms, "NOT "+anyOf(others))
	}
	return strings.Join(terms, " AND ")
}

// anyOf joins conditions by OR. It nests them by halves, so that thousands stay within the parser's limits.
func anyOf(terms []string) string {
	switch len(terms) {
	case 0:
		return "false"
	case 1:
		return "(" + terms[0] + ")"
	}
	return "(" + anyOf(terms[:len(terms)/2]) + " OR " + anyOf(terms[len(terms)/2:]) + ")"
}

// condition returns the condition of a bound other than DEFAULT.
func condition(parent *schema.Table, bound *schema.PartitionBound) string {
	keys, values := KeyTexts(parent), make([]string, len(bound.Values))
	for i, v := range bound.Values {
		values[i] = literal(v)
	}
	switch parent.Partitioning.Strategy {
	case schema.ByHash:
		return fmt.Sprintf("satisfies_hash_partition('%d'::oid, %d, %d, %s)", parent.ID, bound.Modulus, bound.Remainder, strings.Join(keys, ", "))
	case schema.ByList:
		listed := slices.DeleteFunc(values, func(v string) bool { return v == Null })
		in := keys[0] + " IN (" + strings.Join(listed, ", ") + ")"
		switch len(listed) {
		case 0:
			return keys[0] + " IS NULL"
		case len(values):
			return keys[0] + " IS NOT NULL AND " + in
		}
		return "(" + keys[0] + " IS NULL OR " + in + ")"
	default:
		var terms []string
		for _, key := range keys {
			terms = append(terms, key+" IS NOT NULL")
		}
		half := len(values) / 2
		terms = append(terms, compare(keys, values[:half], ">", ">=", MinValue), compare(keys, values[half:], "<", "<", MaxValue))
		return strings.Join(terms, " AND ")
	}
}

// compare compares the keys with one end of a range, in lexicographic order. lastOp is for the last
// key. open is the word that every value passes.
func compare(keys, values []string, op, lastOp, open string) string {
	switch {
	case len(values) != len(keys): // Load refuses such a bound
		return "false"
	case values[0] == MinValue || values[0] == MaxValue:
		return fmt.Sprint(values[0] == open)
	case len(keys) == 1:
		return keys[0] + " " + lastOp + " " + values[0]
	}
	return fmt.Sprintf("(%[1]s %[2]s %[3]s OR %[1]s = %[3]s AND %[4]s)", keys[0], op, values[0], compare(keys[1:], values[1:], op, lastOp, open))
}
