package ddl

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/acl"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/format"
)

// dropTable binds DROP TABLE; missing tables are notices with IF EXISTS.
func (b *binder) dropTable(s *ast.DropTable) (*bound.Statement, error) {
	d := b.dropper()
	var skipped []string
	for _, n := range s.Names {
		ns := ""
		if len(n.Parts) > 1 {
			ns = n.Parts[len(n.Parts)-2]
		}
		name := n.Parts[len(n.Parts)-1]
		t, virtual, err := b.LookupTable(n)
		switch {
		case err == nil && virtual:
			return nil, resolve.SystemTableError(name)
		case err == nil && t.Materialized != nil:
			return nil, wrongDrop(resolve.Relation{Table: t}, "table")
		case err == nil:
			if err := b.CheckDrop("table", t.Name, t.Namespace, t.Owner); err != nil {
				return nil, err
			}
			d.targetTable(t)
			continue
		case b.FindObject(n, schema.ViewObject, schema.SequenceObject) != nil:
			return nil, wrongDrop(resolve.Relation{Object: b.FindObject(n, schema.ViewObject, schema.SequenceObject)}, "table")
		case sqlerr.Code(err) != sqlerr.UndefinedTable:
			return nil, resolve.WithoutPosition(err)
		}
		code, what := sqlerr.UndefinedTable, "table \""+name+"\""
		if ns != "" && !b.NamespaceExists(ns) {
			code, what = sqlerr.InvalidSchemaName, "schema \""+ns+"\""
		}
		if !s.IfExists {
			return nil, sqlerr.New(code, "%s does not exist", what)
		}
		skipped = append(skipped, what+" does not exist, skipping")
	}
	return d.finish("DROP TABLE", s.Cascade, skipped)
}

// dropper finds what goes with the objects that a statement drops.
type dropper struct {
	*bound.Change
	b       *binder
	targets []string // what the statement names, described
	gone    map[schema.ObjectID]string
	order   []schema.ObjectID
	// blocked are the dependents that stop DROP … RESTRICT, and what CASCADE takes
	// along: their description and what they depend on.
	blocked []dependent
	// columns are the columns of tables whose type is dropped, or whose generation expression names
	// something that is dropped.
	columns []schema.Dependency
}

type dependent struct{ what, on string }

func (b *binder) dropper() *dropper {
	return &dropper{Change: bound.NewChange(b.View()), b: b, gone: map[schema.ObjectID]string{}}
}

// target adds what the statement itself drops.
func (d *dropper) target(id schema.ObjectID, what string) {
	d.targets = append(d.targets, what)
	d.add(id, what)
}

func (d *dropper) targetTable(t *schema.Table) {
	d.target(schema.ObjectID(t.ID), d.b.DescribeTable(t))
}

func (d *dropper) add(id schema.ObjectID, what string) {
	if _, ok := d.gone[id]; !ok {
		d.gone[id] = what
		d.order = append(d.order, id)
		if t := d.View.TableByID(schema.TableID(id)); t != nil {
			for _, child := range d.View.PartitionsOf(t) {
				d.add(schema.ObjectID(child.ID), d.b.DescribeTable(child)) // without a word: it is a part of the table
			}
			if t.Kept != nil {
				d.addKeptPartitions(t)
			}
		}
	}
}

// addKeptPartitions takes along the partitions that were dropped with the table that t keeps.
func (d *dropper) addKeptPartitions(t *schema.Table) {
	for _, child := range d.View.KeptTables() {
		if child.Kept.Parent == t.ID {
			d.add(schema.ObjectID(child.ID), d.b.DescribeTable(child))
		}
	}
}

// close follows the dependencies from what is gone until nothing more goes.
func (d *dropper) close() {
	for i := 0; i < len(d.order); i++ {
		id := d.order[i]
		if o := d.View.ObjectByID(id); o != nil && o.Kind == schema.NamespaceObject {
			d.members(o)
		}
		d.dependents(id)
	}
}

// members takes along what is in a namespace.
func (d *dropper) members(ns *schema.Object) {
	on := d.gone[ns.ID]
	for _, t := range d.View.Tables() {
		if t.Namespace == ns.Name {
			d.blockedBy(schema.ObjectID(t.ID), d.b.DescribeTable(t), on)
		}
	}
	for _, o := range d.View.Objects(schema.DefaultsObject) {
		if _, of, _ := schema.DefaultsOf(o); of == ns.ID {
			d.add(o.ID, d.b.DescribeObject(o)) // without a word
		}
	}
	for _, kind := range []schema.ObjectKind{schema.ViewObject, schema.SequenceObject, schema.TypeObject, schema.FunctionObject} {
		for _, o := range d.View.Objects(kind) {
			if o.Namespace != ns.Name {
				continue
			}
			if s := o.Sequence; s != nil && s.OwnerTable != 0 {
				if t := d.View.TableByID(schema.TableID(s.OwnerTable)); t != nil && t.Namespace == ns.Name {
					continue // it goes with its table
				}
			}
			d.blockedBy(o.ID, d.b.DescribeObject(o), on)
		}
	}
}

func (d *dropper) blockedBy(id schema.ObjectID, what, on string) {
	if _, ok := d.gone[id]; ok {
		return
	}
	d.blocked = append(d.blocked, dependent{what, on})
	d.add(id, what)
}

// tablesNeeding returns at least the tables that need one of some objects, before the change or as it leaves
// them. The descriptors are those of the view.
func (d *dropper) tablesNeeding(ids ...schema.ObjectID) []*schema.Table {
	list := d.View.TablesNeeding(ids...)
	for id := range d.Tables {
		if t := d.View.TableByID(id); t != nil {
			list = append(list, t)
		}
	}
	return catalog.InOrder(list)
}

// dependents takes along what depends on one object.
func (d *dropper) dependents(id schema.ObjectID) {
	on := d.gone[id]
	if d.View.TypeDefByID(id) != nil {
		d.typedColumns(id)
	}
	d.typeDependents(id)
	needs := func(list []schema.Dependency) bool {
		return slices.ContainsFunc(list, func(x schema.Dependency) bool { return x.ID == id })
	}
	for _, o := range d.View.OwnedSequences(id) {
		d.add(o.ID, d.b.DescribeObject(o)) // without a word: it is a part of the table
	}
	for _, t := range d.View.Lineage(d.View.TableByID(schema.TableID(id))) { // a foreign key needs every partition
		eachReferrer(d.Change, t, func(from *schema.Table, k *schema.ForeignKey) bool {
			if _, ok := d.gone[schema.ObjectID(from.ID)]; ok {
				return false
			}
			d.blocked = append(d.blocked, dependent{describeForeignKey(d, from, k), on})
			return true
		})
	}
	d.dependentFunctions(id)
	for _, o := range bind.StoredQueriesAmong(d.View.ObjectsNeeding(schema.ViewObject, id), d.View.TablesNeeding(id)) {
		if needs(o.Depends) {
			d.blockedBy(o.ID, d.b.DescribeObject(o), on)
		}
	}
	for _, t := range d.tablesNeeding(id) {
		if _, ok := d.gone[schema.ObjectID(t.ID)]; ok {
			continue
		}
		if t.RollupID() == id {
			d.add(schema.ObjectID(t.ID), on) // without a word: it is a part of the continuous aggregate
			continue
		}
		if n := d.Tables[t.ID]; n != nil {
			t = n // as the change leaves it
		}
		d.dependentExpressions(t, id)
		for i := range t.Columns {
			if !needs(t.Columns[i].Depends) && (t.Columns[i].Sequence != id || id == 0) {
				continue
			}
			if c := &t.Columns[i]; c.Generated || d.takesColumn(t, c.ID) {
				d.takeColumn(t, c, on)
				continue
			}
			d.blocked = append(d.blocked, dependent{
				fmt.Sprintf("default value for column %s of %s", format.Ident(t.Columns[i].Name), d.b.DescribeTable(t)), on,
			})
			c := &d.Table(t).Columns[i]
			c.Default, c.Depends, c.Sequence = "", nil, 0
		}
		if needs(t.Depends) {
			d.blockedBy(schema.ObjectID(t.ID), d.b.DescribeTable(t), on)
		}
	}
}

// finish makes the statement, or PostgreSQL's error when something depends on what
// is dropped and CASCADE was not said. skipped are the notices of IF EXISTS.
func (d *dropper) finish(tag string, cascade bool, skipped []string) (*bound.Statement, error) {
	d.close()
	d.dependentTriggers()
	for _, id := range d.order {
		d.dropRowPolicies(schema.Dependency{ID: id}, d.gone[id])
	}
	if len(d.blocked) > 0 && !cascade {
		what := d.targets[0] + " because other objects depend on it"
		if len(d.targets) > 1 {
			what = "desired object(s) because other objects depend on them"
		}
		var lines []string
		for _, x := range d.blocked {
			lines = append(lines, x.what+" depends on "+x.on)
		}
		return nil, sqlerr.New(sqlerr.DependentObjectsStillExist, "cannot drop %s", what).
			WithDetail("%s", strings.Join(lines, "\n")).
			WithHint("Use DROP ... CASCADE to drop the dependent objects too.")
	}
	if err := d.dropTypedColumns(tag); err != nil {
		return nil, err
	}
	st := d.Statement(tag)
	for _, text := range skipped {
		st.Notice("%s", text)
	}
	if n := len(d.blocked); n == 1 {
		st.Notice("drop cascades to %s", d.blocked[0].what)
	} else if n > 1 {
		var lines []string
		for _, x := range d.blocked {
			lines = append(lines, "drop cascades to "+x.what)
		}
		st.Notice("drop cascades to %d other objects", n)
		st.Notices[len(st.Notices)-1].Detail = strings.Join(lines, "\n")
	}
	for _, id := range d.order {
		if t := d.View.TableByID(schema.TableID(id)); t != nil && len(t.ForeignKeys) > 0 {
			release(d.Change, &schema.Table{ID: t.ID}, t.ForeignKeys)
		}
		if t := d.View.TableByID(schema.TableID(id)); t != nil && t.PartitionOf != nil {
			d.Table(d.View.Parent(t)) // its descriptor tells older snapshots that rows are missing
		}
	}
	d.Plan.Change.Drop = append(d.Plan.Change.Drop, d.order...)
	d.Plan.Change.Objects = slices.DeleteFunc(d.Plan.Change.Objects, func(o *schema.Object) bool {
		_, ok := d.gone[o.ID]
		return ok
	})
	d.Plan.Change.Tables = slices.DeleteFunc(d.Plan.Change.Tables, func(t *schema.Table) bool {
		_, ok := d.gone[schema.ObjectID(t.ID)]
		return ok
	})
	return st, nil
}

// drop binds DROP of anything but a table.
func (b *binder) drop(s *ast.Drop) (*bound.Statement, error) {
	d := b.dropper()
	var skipped []string
	for _, n := range s.Names {
		o, err := b.dropTarget(s.Kind, n)
		switch {
		case err == nil && o.Kind == schema.SequenceObject && o.Sequence.Identity:
			return nil, d.required(o)
		case err == nil:
			if err := b.CheckDrop(strings.ToLower(s.Kind), o.Name, o.Namespace, o.Owner); err != nil {
				return nil, err
			}
			d.target(o.ID, d.b.DescribeObject(o))
		case s.IfExists && isMissing(err):
			missing, _ := errors.AsType[*sqlerr.Error](err) // isMissing has found its SQLSTATE
			skipped = append(skipped, missing.Message+", skipping")
		default:
			return nil, resolve.WithoutPosition(err)
		}
	}
	return d.finish("DROP "+s.Kind, s.Cascade, skipped)
}

// required is the error of dropping the sequence of an identity column.
func (d *dropper) required(o *schema.Object) error {
	what := ""
	if t := d.View.TableByID(schema.TableID(o.Sequence.OwnerTable)); t != nil {
		if i := t.ColumnByID(o.Sequence.OwnerColumn); i >= 0 {
			what = fmt.Sprintf("column %s of %s", format.Ident(t.Columns[i].Name), d.b.DescribeTable(t))
		}
	}
	return sqlerr.New(sqlerr.DependentObjectsStillExist, "cannot drop %s because %s requires it", d.b.DescribeObject(o), what).
		WithHint("You can drop %s instead.", what)
}

func isMissing(err error) bool {
	switch sqlerr.Code(err) {
	case sqlerr.UndefinedTable, sqlerr.UndefinedObject, sqlerr.InvalidSchemaName:
		return true
	}
	return false
}

// dropTarget finds one object that DROP names.
func (b *binder) dropTarget(kind string, n ast.Name) (*schema.Object, error) {
	name := n.Parts[len(n.Parts)-1]
	if kind == "SCHEMA" {
		o, err := b.LookupNamespace(name, 0)
		if err != nil {
			return nil, err
		}
		if virtual, _ := b.View().Namespace(name); virtual {
			return nil, sqlerr.New(sqlerr.DependentObjectsStillExist, "cannot drop schema %s because it is required by the database system", name)
		}
		return o, nil
	}
	if kind == "PUBLICATION" {
		return b.lookupPublication(name)
	}
	if kind == "TYPE" || kind == "DOMAIN" {
		return b.dropType(kind, n)
	}
	if len(n.Parts) > 1 {
		ns := n.Parts[len(n.Parts)-2]
		if !b.NamespaceExists(ns) {
			return nil, sqlerr.New(sqlerr.InvalidSchemaName, "schema \"%s\" does not exist", ns)
		}
	}
	r, err := b.LookupRelation(n)
	want := strings.ToLower(kind)
	switch {
	case err != nil && sqlerr.Code(err) == sqlerr.UndefinedTable:
		return nil, sqlerr.New(sqlerr.UndefinedTable, "%s \"%s\" does not exist", want, name)
	case err != nil:
		return nil, err
	case kind == "VIEW" && r.Object.Rollup() != nil:
		return nil, sqlerr.New(sqlerr.WrongObjectType, "cannot drop continuous aggregate using DROP VIEW").
			WithHint("Use DROP MATERIALIZED VIEW to drop a continuous aggregate.")
	case !r.Is(want):
		return nil, wrongDrop(r, want)
	case r.Table != nil:
		return bind.AsView(r.Table), nil
	}
	return r.Object, nil
}

// wrongDrop is the error of DROP VIEW of a table and the like.
func wrongDrop(r resolve.Relation, want string) error {
	article := "a "
	return sqlerr.New(sqlerr.WrongObjectType, "\"%s\" is not %s%s", r.Name(), article, want).
		WithHint("Use DROP %s to remove %s%s.", strings.ToUpper(r.Kind()), article, r.Kind())
}

// dropOwned binds DROP OWNED.
func (b *binder) dropOwned(s *ast.Owned) (*bound.Statement, error) {
	d := b.dropper()
	owned, warnings, err := acl.RevokeOwned(b.Resolver, d.Change, s)
	if err != nil {
		return nil, err
	}
	for _, o := range owned {
		d.target(o.ID, o.Description)
	}
	st, err := d.finish("DROP OWNED", s.Cascade, nil)
	if err == nil {
		st.Notices = append(warnings, st.Notices...)
	}
	return st, err
}
