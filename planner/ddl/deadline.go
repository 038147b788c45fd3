package ddl

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/format"
)

// This file binds the options due_column, due_by, due_unit, ttl_column and ttl_unit. Each of the two
// families is stored as an index of the table; see schema.IndexPurpose.

func deadlinePurposes() []schema.IndexPurpose {
	return []schema.IndexPurpose{schema.DueIndex, schema.TTLIndex}
}

// optionPrefix returns the first word of the options that an index with the purpose stores.
func optionPrefix(p schema.IndexPurpose) string {
	if p == schema.DueIndex {
		return "due"
	}
	return "ttl"
}

// setDeadlines sets or resets the due and ttl options in list. An index that it adds to t has no ID.
func (b *binder) setDeadlines(t *schema.Table, list []ast.Option, reset bool) error {
	for _, p := range deadlinePurposes() {
		given := map[string]*option{} // by the option's second word; a nil value resets the option
		for _, w := range list {
			word, ok := strings.CutPrefix(w.Name, optionPrefix(p)+"_")
			if !ok {
				continue
			}
			if reset {
				given[word] = nil
				continue
			}
			v, err := optionValue(w)
			switch {
			case err != nil:
				return err
			case v == nil:
				return sqlerr.New(sqlerr.InvalidParameterValue, "parameter \"%s\" requires a value", w.Name)
			case given[word] != nil:
				return sqlerr.New(sqlerr.InvalidParameterValue, "parameter \"%s\" specified more than once", w.Name).At(w.Pos)
			}
			given[word] = v
		}
		if len(given) > 0 {
			if err := b.setDeadline(t, p, given, reset); err != nil {
				return err
			}
		}
	}
	return nil
}

// setDeadline changes one family of options. Those that are not given keep their values.
func (b *binder) setDeadline(t *schema.Table, p schema.IndexPurpose, given map[string]*option, reset bool) error {
	prefix := optionPrefix(p)
	old, had := t.Deadline(p)
	d := old
	if !had {
		d.Column, d.By = -1, -1
	}
	var err error
	if v, ok := given["column"]; ok {
		if d.Column, err = optionColumn(t, prefix+"_column", v); err != nil {
			return err
		}
	}
	if v, ok := given["by"]; ok {
		if d.By, err = optionColumn(t, "due_by", v); err != nil {
			return err
		}
	}
	ownIndex := func(x schema.Index) bool { return x.Purpose == p }
	switch {
	case d.Column < 0 && reset:
		t.Indexes = slices.DeleteFunc(t.Indexes, ownIndex)
		return nil
	case d.Column < 0 && given["by"] != nil:
		return sqlerr.New(sqlerr.InvalidParameterValue, "option \"due_by\" requires option \"due_column\"")
	case d.Column < 0:
		return sqlerr.New(sqlerr.InvalidParameterValue, "option \"%s_unit\" requires option \"%s_column\"", prefix, prefix)
	case d.By == d.Column:
		return sqlerr.New(sqlerr.InvalidParameterValue, "options \"due_column\" and \"due_by\" must name different columns")
	case p == schema.DueIndex && schema.TemporaryNamespace(t.Namespace):
		return sqlerr.NotSupported("option \"due_column\" of a temporary table")
	}
	if v, ok := given["unit"]; v != nil {
		if d.Unit = map[string]int64{"s": 1e9, "ms": 1e6, "us": 1e3, "ns": 1}[strings.ToLower(v.text)]; d.Unit == 0 {
			return sqlerr.New(sqlerr.InvalidParameterValue, "invalid value for option \"%s_unit\": %s", prefix, v.text).
				WithDetail("Valid values are \"s\", \"ms\", \"us\" and \"ns\".").At(v.pos)
		}
	} else if ok || d.Column != old.Column {
		d.Unit = 0 // the unit of one column says nothing about another
	}
	if err := checkDeadlineType(t, prefix, d); err != nil {
		return err
	}
	name, err := b.deadlineIndexName(t, prefix, old.Index, given["index"])
	if err != nil {
		return err
	}
	if had && d.Column == old.Column && d.By == old.By {
		old.Index.Name, old.Index.Unit = name, d.Unit
		return nil
	}

	x := schema.Index{Name: name, Purpose: p, Unit: d.Unit, State: schema.IndexReady, Keys: []schema.IndexKey{{Column: d.Column}}}
	if d.By >= 0 {
		if err := indexable(t.Columns[d.By].Type); err != nil {
			return err
		}
		x.Keys = append(x.Keys, schema.IndexKey{Column: d.By})
	}
	t.Indexes = append(slices.DeleteFunc(t.Indexes, ownIndex), x)
	return nil
}

// deadlineIndexName returns the name for an option's index. old is the existing index, and given is
// the option due_index or ttl_index. Both may be nil.
func (b *binder) deadlineIndexName(t *schema.Table, prefix string, old *schema.Index, given *option) (string, error) {
	if old != nil && (given == nil || resolve.Identifier(given.text) == old.Name) {
		return old.Name, nil
	}
	if given == nil {
		return b.freeName(t, []string{prefix}, "idx"), nil
	}
	const maxNameBytes = 63
	name := resolve.Identifier(given.text)
	switch {
	case name == "" || len(name) > maxNameBytes:
		return "", sqlerr.New(sqlerr.InvalidParameterValue, "invalid value for option \"%s_index\": %s", prefix, given.text).At(given.pos)
	case b.indexNameTaken(t, name):
		return "", relationTaken(name)
	}
	return name, nil
}

// optionColumn returns the ordinal of the column that an option names, or -1 if v is nil.
func optionColumn(t *schema.Table, name string, v *option) (int, error) {
	if v == nil {
		return -1, nil
	}
	column := resolve.Identifier(v.text)
	if i := t.Column(column); i >= 0 {
		return i, nil
	}
	return 0, sqlerr.New(sqlerr.UndefinedColumn, "column \"%s\" named in %s does not exist", column, name)
}

// checkDeadlineType checks that the column of d is a timestamp, or an integer with a unit.
func checkDeadlineType(t *schema.Table, prefix string, d schema.Deadline) error {
	// A notification's payload is decoded from the index entry, which must hold the exact value.
	if d.By >= 0 && !keys.Lossless(t.Columns[d.By].Type) {
		return sqlerr.NotSupported("option \"due_by\" with a column of type %s", t.Columns[d.By].Type.Plain())
	}
	switch c := &t.Columns[d.Column]; c.Type.ID {
	case types.Int4, types.Int8:
		if d.Unit == 0 {
			return sqlerr.New(sqlerr.InvalidParameterValue, "integer %s column \"%s\" requires option \"%s_unit\"", prefix, c.Name, prefix).
				WithHint("Use %s_unit = 's', 'ms', 'us' or 'ns'.", prefix)
		}
	case types.Timestamp, types.Timestamptz:
		if d.Unit != 0 {
			return sqlerr.New(sqlerr.InvalidParameterValue, "option \"%s_unit\" requires an integer %s column", prefix, prefix).
				WithDetail("Column \"%s\" is of type %s.", c.Name, c.Type.Plain())
		}
	default:
		return sqlerr.New(sqlerr.DatatypeMismatch, "%s column \"%s\" cannot be of type %s", prefix, c.Name, c.Type.Plain()).
			WithHint("Use a timestamp, timestamp with time zone, integer or bigint column.")
	}
	return nil
}

// recheckDeadlines checks the options of t after all actions of an ALTER TABLE, which may have
// changed the types of columns. A column that has become a timestamp loses its unit.
func recheckDeadlines(t *schema.Table) error {
	for _, p := range deadlinePurposes() {
		d, ok := t.Deadline(p)
		if !ok {
			continue
		}
		if id := t.Columns[d.Column].Type.ID; id == types.Timestamp || id == types.Timestamptz {
			d.Unit, d.Index.Unit = 0, 0
		}
		if err := checkDeadlineType(t, optionPrefix(p), d); err != nil {
			return err
		}
	}
	return nil
}

// releaseDeadlineColumn lets DROP COLUMN drop column i. That resets the options which name the column,
// and so it requires CASCADE: otherwise listeners would stop being woken without a word.
func releaseDeadlineColumn(st *bound.Statement, t *schema.Table, i int, cascade bool) error {
	for _, p := range deadlinePurposes() {
		d, ok := t.Deadline(p)
		if !ok || d.Column != i && d.By != i {
			continue
		}
		name := optionPrefix(p) + "_column"
		if !cascade {
			if d.By == i {
				name = "due_by"
			}
			return sqlerr.New(sqlerr.DependentObjectsStillExist, "cannot drop column %s of table %s because option %s requires it",
				format.Ident(t.Columns[i].Name), format.Ident(t.Name), name).WithHint("Use ALTER TABLE ... RESET (%s) first.", name)
		}
		st.Notice("drop cascades to option %s of table %s", name, format.Ident(t.Name))
	}
	return nil
}

// newDeadlineIndexes counts the indexes that setDeadlines has added to t.
func newDeadlineIndexes(t *schema.Table) (n int) {
	for i := range t.Indexes {
		if t.Indexes[i].Purpose != schema.UserIndex && t.Indexes[i].ID == 0 {
			n++
		}
	}
	return n
}

// repeatsDeadlineIndex reports whether x has the name and the keys of an option's index. pg_dump
// writes both the option and a CREATE INDEX for its index, and such a dump must restore.
func repeatsDeadlineIndex(t *schema.Table, x *schema.Index) bool {
	own := t.IndexNamed(x.Name)
	return own != nil && own.Purpose != schema.UserIndex && slices.Equal(own.Keys, x.Keys) &&
		!x.Unique && !x.Hash && x.Predicate == "" && len(x.Include) == 0
}
