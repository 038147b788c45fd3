package ddl

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/partition"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/format"
)

// tableForeignKeys adds the foreign keys of CREATE TABLE to t, which has everything else. The
// table that t refers to becomes part of the change.
func (b *binder) tableForeignKeys(c *bound.Change, t *schema.Table, s *ast.CreateTable) error {
	for _, d := range s.Columns {
		for _, k := range d.Constraints {
			if k.Kind == "FOREIGN KEY" {
				k.Cols = []string{d.Name}
				if _, err := b.addForeignKey(c, t, k); err != nil {
					return err
				}
			}
		}
	}
	for _, k := range s.Constraints {
		if k.Kind == "FOREIGN KEY" {
			if _, err := b.addForeignKey(c, t, k); err != nil {
				return err
			}
		}
	}
	return nil
}

// addForeignKey adds a foreign key to t, as ATAddForeignKeyConstraint does.
func (b *binder) addForeignKey(c *bound.Change, t *schema.Table, k ast.Constraint) (*schema.ForeignKey, error) {
	ref := k.References
	p, err := b.referencedTable(c, t, ref.Table)
	if err != nil {
		return nil, err
	}
	n := schema.ForeignKey{
		Name: k.Name, Table: p.ID, Full: ref.Full, Deferrable: ref.Deferrable, Deferred: ref.Deferred,
		OnDelete: action(ref.OnDelete), OnUpdate: action(ref.OnUpdate),
	}
	if n.Columns, err = foreignColumns(t, k.Cols); err != nil {
		return nil, err
	}
	if n.Referenced, err = foreignColumns(p, ref.Cols); err != nil {
		return nil, err
	}
	if len(withoutRepeats(n.Referenced)) < len(n.Referenced) {
		return nil, sqlerr.New(sqlerr.InvalidForeignKey, "foreign key referenced-columns list must not contain duplicates")
	}
	_, identified := p.Identifier(n.Referenced)
	switch {
	case len(ref.Cols) == 0 && len(p.PrimaryKey()) == 0:
		return nil, sqlerr.New(sqlerr.UndefinedObject, "there is no primary key for referenced table \"%s\"", p.Name)
	case len(ref.Cols) == 0:
		n.Referenced = resolve.ColumnIDs(p, p.PrimaryKey())
	case !identified && slices.ContainsFunc(p.Ordinals(n.Referenced), func(o int) bool { return p.Columns[o].Type.ID == types.JSONB }):
		return nil, sqlerr.NotSupported("a foreign key over a column of type jsonb")
	case !identified:
		return nil, sqlerr.New(sqlerr.InvalidForeignKey, "there is no unique constraint matching given keys for referenced table \"%s\"", p.Name)
	}
	if index, _ := p.Identifier(n.Referenced); p != t && !partition.IsComplete(b.View(), p, index) {
		return nil, sqlerr.New(sqlerr.InvalidForeignKey, "not all partitions of referenced table \"%s\" have its unique constraint", p.Name)
	}
	if len(n.Columns) != len(n.Referenced) {
		return nil, sqlerr.New(sqlerr.InvalidForeignKey, "number of referencing and referenced columns for foreign key disagree")
	}
	if n.Sets, err = foreignColumns(t, ref.Sets); err != nil {
		return nil, err
	}
	n.Sets = withoutRepeats(n.Sets)
	for _, id := range n.Sets {
		if !slices.Contains(n.Columns, id) {
			return nil, sqlerr.New(sqlerr.InvalidColumnReference, "column \"%s\" referenced in ON DELETE SET action must be part of foreign key",
				t.Columns[t.ColumnByID(id)].Name)
		}
	}
	if err := generatedActions(t, &n); err != nil {
		return nil, err
	}
	if n.Name == "" {
		n.Name = b.constraintName(t, k.Cols, "fkey")
	} else if HasConstraint(t, n.Name) {
		return nil, constraintTaken(t, n.Name)
	}
	if err := b.implementable(t, p, &n); err != nil {
		return nil, err
	}
	if !slices.Contains(p.Referrers, t.ID) {
		p.Referrers = append(p.Referrers, t.ID)
	}
	if err := canExpire(p); err != nil {
		return nil, err
	}
	for _, o := range t.ForeignKeys {
		n.ID = max(n.ID, o.ID)
	}
	n.ID++
	t.ForeignKeys = append(t.ForeignKeys, n)
	return &t.ForeignKeys[len(t.ForeignKeys)-1], nil
}

// referencedTable returns the table that a foreign key of t refers to, as a copy that the change stores: whoever
// writes it has to know of the foreign key.
func (b *binder) referencedTable(c *bound.Change, t *schema.Table, n ast.Name) (*schema.Table, error) {
	if t.ID == schema.TableID(schema.NewID) && n.Parts[len(n.Parts)-1] == t.Name && (len(n.Parts) == 1 || b.CanonicalNamespace(n.Parts[len(n.Parts)-2]) == t.Namespace) {
		return t, nil
	}
	r, err := b.LookupRelation(n)
	switch {
	case err != nil:
		return nil, resolve.WithoutPosition(err)
	case r.Virtual:
		return nil, resolve.SystemTableError(r.Name())
	case r.Table == nil || r.Table.Materialized != nil:
		return nil, sqlerr.New(sqlerr.WrongObjectType, "referenced relation \"%s\" is not a table", r.Name())
	case r.Table.ID == t.ID:
		return t, nil
	}
	b.RequireTable(r.Table, false, schema.References)
	from, to := schema.TemporaryNamespace(t.Namespace), schema.TemporaryNamespace(r.Table.Namespace)
	switch {
	case from && !to:
		return nil, sqlerr.New(sqlerr.InvalidTableDefinition, "constraints on temporary tables may reference only temporary tables")
	case !from && to:
		return nil, sqlerr.New(sqlerr.InvalidTableDefinition, "constraints on permanent tables may reference only permanent tables")
	}
	storeWithPartitions(c, r.Table)
	return c.Table(r.Table), nil
}

// foreignColumns returns the ids of columns that a foreign key names.
func foreignColumns(t *schema.Table, names []string) ([]schema.ColumnID, error) {
	if len(names) > schema.MaxIndexKeys {
		return nil, sqlerr.New(sqlerr.TooManyColumns, "cannot have more than %d keys in a foreign key", schema.MaxIndexKeys)
	}
	var ids []schema.ColumnID
	for _, name := range names {
		i := t.Column(name)
		switch {
		case i < 0 && resolve.IsSystemColumn(name):
			return nil, sqlerr.New(sqlerr.FeatureNotSupported, "system columns cannot be used in foreign keys")
		case i < 0:
			return nil, sqlerr.New(sqlerr.UndefinedColumn, "column \"%s\" referenced in foreign key constraint does not exist", name)
		}
		ids = append(ids, t.Columns[i].ID)
	}
	return ids, nil
}

// withoutRepeats returns the first occurrence of each id, in order.
func withoutRepeats(ids []schema.ColumnID) (out []schema.ColumnID) {
	for _, id := range ids {
		if !slices.Contains(out, id) {
			out = append(out, id)
		}
	}
	return out
}

func action(words string) schema.Action {
	for a := schema.Restrict; a <= schema.SetDefault; a++ {
		if a.String() == words {
			return a
		}
	}
	return schema.NoAction
}

// generatedActions refuses actions that would set a generated column.
func generatedActions(t *schema.Table, k *schema.ForeignKey) error {
	if !slices.ContainsFunc(t.Ordinals(k.Columns), func(i int) bool { return t.Columns[i].Generated }) {
		return nil
	}
	for _, on := range []struct {
		event  string
		action schema.Action
	}{{"UPDATE", k.OnUpdate}, {"DELETE", k.OnDelete}} {
		if on.action == schema.SetNull || on.action == schema.SetDefault || on.action == schema.Cascade && on.event == "UPDATE" {
			return sqlerr.New(sqlerr.SyntaxError, "invalid ON %s action for foreign key constraint containing generated column", on.event)
		}
	}
	return nil
}

// constraintName is ChooseConstraintName: no other constraint of the namespace has it.
func (b *binder) constraintName(t *schema.Table, columns []string, label string) string {
	return b.freeConstraintName(t, relationName(t.Name, strings.Join(columns, "_"), label))
}

// freeConstraintName numbers a name if a constraint in the schema of t has it.
func (b *binder) freeConstraintName(t *schema.Table, name string) string {
	return freeName(name, func(n string) bool {
		return HasConstraint(t, n) || slices.ContainsFunc(b.View().Tables(), func(o *schema.Table) bool {
			return o.Namespace == t.Namespace && o.ID != t.ID && HasConstraint(o, n)
		})
	})
}

// implementable checks that the columns of a foreign key of t can be compared with those of p
// that they refer to.
func (b *binder) implementable(t, p *schema.Table, k *schema.ForeignKey) error {
	for i := range k.Columns {
		from, to := t.Columns[t.ColumnByID(k.Columns[i])], p.Columns[p.ColumnByID(k.Referenced[i])]
		if from.Type.ID.IsArray() || to.Type.ID.IsArray() {
			return sqlerr.NotSupported("foreign key over an array")
		}
		if sameFamily(from.Type.ID, to.Type.ID) && from.Type.Def == to.Type.Def { // two enum types differ
			continue
		}
		_, ok, err := b.Coerce(expr.Column{T: from.Type}, to.Type, function.Implicit, -1)
		if err != nil {
			return err
		}
		if !ok {
			return sqlerr.New(sqlerr.DatatypeMismatch, "foreign key constraint \"%s\" cannot be implemented", k.Name).
				WithDetail("Key columns \"%s\" and \"%s\" are of incompatible types: %s and %s.", from.Name, to.Name, from.Type.Plain(), to.Type.Plain())
		}
	}
	return nil
}

// sameFamily reports whether an operator family of PostgreSQL compares two types as they are.
func sameFamily(a, b types.ID) bool {
	for _, family := range [][]types.ID{
		{types.Int2, types.Int4, types.Int8}, {types.Float4, types.Float8}, {types.Date, types.Timestamp, types.Timestamptz},
	} {
		if slices.Contains(family, a) {
			return slices.Contains(family, b)
		}
	}
	return a == b
}

// eachReferrer calls f for each foreign key to t, with its table, as the change leaves them. A
// foreign key that f removes is gone from the copy that the change stores.
func eachReferrer(c *bound.Change, t *schema.Table, f func(from *schema.Table, k *schema.ForeignKey) (remove bool)) {
	for _, id := range slices.Clone(t.Referrers) {
		from := c.Tables[id]
		if from == nil {
			from = c.View.TableByID(id)
		}
		if from == nil {
			continue
		}
		all := from.ForeignKeys
		kept := slices.DeleteFunc(slices.Clone(all), func(k schema.ForeignKey) bool { return k.Table == t.ID && f(from, &k) })
		if len(kept) < len(all) {
			from = c.Table(from)
			from.ForeignKeys = kept
			release(c, from, all)
		}
	}
}

// release brings Referrers of the tables that t does not refer to any more up to date. old are the
// foreign keys that it had.
func release(c *bound.Change, t *schema.Table, old []schema.ForeignKey) {
	for _, k := range old {
		if slices.ContainsFunc(t.ForeignKeys, func(o schema.ForeignKey) bool { return o.Table == k.Table }) {
			continue
		}
		p := t
		if k.Table != t.ID {
			if p = c.View.TableByID(k.Table); p == nil {
				continue
			}
			p = c.Table(p)
		}
		p.Referrers = slices.DeleteFunc(p.Referrers, func(id schema.TableID) bool { return id == t.ID })
	}
}

func describeForeignKey(d *dropper, t *schema.Table, k *schema.ForeignKey) string {
	return fmt.Sprintf("constraint %s on %s", format.Ident(k.Name), d.b.DescribeTable(t))
}

// lostKeys takes along the foreign keys to t, whose columns nothing identifies any more since on has gone.
func (d *dropper) lostKeys(t *schema.Table, on string) {
	eachReferrer(d.Change, t, func(from *schema.Table, k *schema.ForeignKey) bool {
		if _, ok := t.Identifier(k.Referenced); ok {
			return false
		}
		d.blocked = append(d.blocked, dependent{describeForeignKey(d, from, k), on})
		return true
	})
}

// dropKeyed ends what drops the key or the index of t that is called name: with it go, by CASCADE, the
// foreign keys and views that need it.
func (b *binder) dropKeyed(c *bound.Change, st *bound.Statement, t *schema.Table, what, name string, cascade bool) error {
	d := &dropper{Change: c, b: b, gone: map[schema.ObjectID]string{}}
	d.targets = []string{what}
	stored := c.View.TableByID(t.ID)
	keyDropped := len(t.PrimaryKey()) == 0 && len(stored.PrimaryKey()) > 0
	for _, o := range bind.StoredQueries(c.View) {
		if keyDropped && !slices.Contains(c.Plan.Change.Drop, o.ID) && bind.GroupsByKey(b.Options, o, t.ID) {
			d.blockedBy(o.ID, d.b.DescribeObject(o), what)
		}
	}
	d.lostKeys(t, "index "+format.Ident(name))
	made, err := d.finish(st.Tag, cascade, nil)
	if err == nil {
		st.Notices = append(st.Notices, made.Notices...)
	}
	return err
}

// retyped has the foreign keys checked again in which a column of t is that has got another type.
func (b *binder) retyped(c *bound.Change, st *bound.Statement, t *schema.Table, id schema.ColumnID) (err error) {
	again := func(from, to *schema.Table, k *schema.ForeignKey) {
		if e := b.implementable(from, to, k); e != nil && err == nil {
			err = e
		}
		if b.altered.values[id] != nil { // otherwise no value changes
			st.ValidateLater(from, k)
		}
	}
	for i := range t.ForeignKeys {
		k := &t.ForeignKeys[i]
		to := c.View.TableByID(k.Table)
		if k.Table == t.ID {
			to = t
		}
		if slices.Contains(k.Columns, id) {
			again(t, to, k)
		}
	}
	eachReferrer(c, t, func(from *schema.Table, k *schema.ForeignKey) bool {
		if from.ID != t.ID && slices.Contains(k.Referenced, id) {
			again(from, t, k)
		}
		return false
	})
	return err
}
