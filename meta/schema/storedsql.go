package schema

import (
	"iter"
	"slices"
	"strings"
	"unicode"
)

// StoredSQL returns the expressions and queries that the descriptor has as text. It must include all that
// package planner/stored lists for a table, because DDL finds the tables that name an object by these.
func (t *Table) StoredSQL() (list []string) {
	for i := range t.Columns {
		if c := &t.Columns[i]; c.Sequence == 0 { // the default of a serial column knows its sequence by ID
			list = append(list, c.Default)
		}
	}
	for i := range t.Checks {
		list = append(list, t.Checks[i].Text)
	}
	for i := range t.Indexes {
		list = append(list, t.Indexes[i].Predicate)
		for _, k := range t.Indexes[i].Keys {
			list = append(list, k.Expr)
		}
	}
	for i := range t.Triggers {
		list = append(list, t.Triggers[i].When)
	}
	for i := range t.RowSecurity.Policies {
		p := &t.RowSecurity.Policies[i]
		list = append(list, p.Using.Text, p.Check.Text)
	}
	if t.Partitioning != nil {
		for _, k := range t.Partitioning.Keys {
			list = append(list, k.Expr)
		}
	}
	if t.PartitionOf != nil {
		list = append(list, t.PartitionOf.Values...)
	}
	if t.Materialized != nil {
		list = append(list, t.Materialized.Query.Text)
	}
	return slices.DeleteFunc(list, func(text string) bool { return text == "" })
}

// StoredSQL is Table.StoredSQL for another object. It leaves out a function's quoted body, whose names are
// resolved at each call.
func (o *Object) StoredSQL() (list []string) {
	switch {
	case o.View != nil:
		list = append(list, o.View.Text)
		for i := range o.Triggers {
			list = append(list, o.Triggers[i].When)
		}
	case o.Function != nil:
		for i := range o.Function.Params {
			list = append(list, o.Function.Params[i].Default)
		}
		if o.Function.Standard {
			list = append(list, o.Function.Body)
		}
	case o.Domain != nil:
		list = append(list, o.Domain.Value.Default)
		for i := range o.Domain.Checks {
			list = append(list, o.Domain.Checks[i].Text)
		}
	}
	return slices.DeleteFunc(list, func(text string) bool { return text == "" })
}

// Words yields the runs of letters, digits and underscores in a text, in lower case.
func Words(text string) iter.Seq[string] {
	return strings.FieldsFuncSeq(strings.ToLower(text), SeparatesWords)
}

// SeparatesWords reports whether a character cannot be part of a word.
func SeparatesWords(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) && r != '_' }
