package ddl

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/format"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// texts calls f with every text of an expression over columns that t stores.
func texts(t *schema.Table, f func(text *string) error) error {
	for i := range t.Columns {
		if c := &t.Columns[i]; c.Generated {
			if err := f(&c.Default); err != nil {
				return err
			}
		}
	}
	for i := range t.Checks {
		if err := f(&t.Checks[i].Text); err != nil {
			return err
		}
	}
	for i := range t.Indexes {
		if err := indexTexts(&t.Indexes[i], f); err != nil {
			return err
		}
	}
	return nil
}

// indexTexts calls f with the texts of the expressions of an index.
func indexTexts(x *schema.Index, f func(text *string) error) error {
	for k := range x.Keys {
		if x.Keys[k].Column < 0 {
			if err := f(&x.Keys[k].Expr); err != nil {
				return err
			}
		}
	}
	if x.Predicate == "" {
		return nil
	}
	return f(&x.Predicate)
}

// renameTableColumn renames a column, also where expressions of the table name it.
func (b *binder) renameTableColumn(t *schema.Table, a *ast.AlterAction) error {
	if resolve.IsSystemColumn(a.To) {
		return sqlerr.New(sqlerr.DuplicateColumn, "column name \"%s\" conflicts with a system column name", a.To)
	}
	old := t.Clone() // the texts are of its names
	if err := renameColumn(t.Columns, t.Name, a.Name, a.To); err != nil {
		return err
	}
	if err := bind.RenameTriggerColumn(t, a.Name, a.To); err != nil {
		return err
	}
	i := old.Column(a.Name)
	return texts(t, func(text *string) error {
		s, err := b.ParseStored(old, *text)
		if err == nil && s.NamesColumn(i) {
			*text = s.RenameColumn(i, a.To)
		}
		return err
	})
}

// followRenames puts the names and namespaces that c gives to types, sequences and functions
// into the expressions of all tables and domains.
func (b *binder) followRenames(c *bound.Change) error {
	renamed := map[schema.ObjectID]*schema.Object{}
	var were []string
	for id, n := range c.Objects {
		if o := c.View.ObjectByID(id); o != nil && (o.Namespace != n.Namespace || o.Name != n.Name) {
			renamed[id], were = n, append(were, unquoted(o.Name))
		}
	}
	for id, n := range c.Tables { // the name of a table is also that of its row type
		if t := c.View.TableByID(id); t != nil && (t.Namespace != n.Namespace || t.Name != n.Name) {
			renamed[schema.ObjectID(id)], were = &schema.Object{Namespace: n.Namespace, Name: n.Name}, append(were, unquoted(t.Name))
		}
	}
	access, owner := b.Access, b.ViewOwner // nothing of these expressions runs: they need no privileges
	b.ViewOwner = schema.BootstrapRole
	defer func() { b.Access, b.ViewOwner = access, owner }()
	// follow changes the texts of n, which must be a copy.
	follow := func(n *schema.Table) (changed bool, err error) {
		one := func(text *string) error {
			plain := unquoted(*text)
			if !strings.ContainsAny(plain, ":(") || !slices.ContainsFunc(were, func(name string) bool { return strings.Contains(plain, name) }) {
				return nil // it names none of them
			}
			s, err := b.ParseStored(n, *text)
			if err == nil && s.RenameObjects(renamed) {
				*text, changed = format.Expr(s.Tree), true
			}
			return err
		}
		for i := range n.Columns {
			if c := &n.Columns[i]; !c.Generated {
				if err := one(&c.Default); err != nil {
					return false, err
				}
			}
		}
		for i := range n.Triggers {
			if err := b.AsTriggerCondition(func() error { return one(&n.Triggers[i].When) }); err != nil {
				return false, err
			}
		}
		err = texts(n, one)
		return changed, err
	}
	for _, t := range c.View.Tables() {
		n := cmp.Or(c.Tables[t.ID], t).Clone()
		if changed, err := follow(n); err != nil {
			return err
		} else if changed {
			*c.Table(t) = *n
		}
	}
	for _, o := range c.View.Objects(schema.TypeObject) {
		if o.Domain == nil {
			continue
		}
		n := bind.DomainTable(o)
		if changed, err := follow(n); err != nil {
			return err
		} else if changed {
			d := c.Object(o).Domain
			d.Value.Default, d.Checks = n.Columns[0].Default, n.Checks
		}
	}
	return nil
}

// unquoted leaves out of a text what quoting may have added to a name in it.
func unquoted(text string) string {
	return strings.Map(func(r rune) rune {
		if r == '"' || r == '\'' || r == '\\' {
			return -1
		}
		return r
	}, text)
}

// indexNames reports whether index x of t has to do with column i.
func (b *binder) indexNames(t *schema.Table, x *schema.Index, i int) (named bool, err error) {
	named = slices.Contains(x.Columns(), i) || slices.Contains(x.Include, i)
	err = indexTexts(x, func(text *string) error {
		s, err := b.ParseStored(t, *text)
		named = named || err == nil && s.NamesColumn(i)
		return err
	})
	return named, err
}
