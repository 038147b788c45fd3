package ddl

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// maxPublications bounds those of a database, because each record of a change names all that want it.
const maxPublications = 64

func (b *binder) lookupPublication(name string) (*schema.Object, error) {
	if o := b.View().Object(schema.PublicationObject, "", name); o != nil {
		return o, nil
	}
	return nil, sqlerr.New(sqlerr.UndefinedObject, "publication \"%s\" does not exist", name)
}

func (b *binder) checkPublicationName(name string) error {
	if b.View().Object(schema.PublicationObject, "", name) != nil {
		return sqlerr.New(sqlerr.DuplicateObject, "publication \"%s\" already exists", name)
	}
	return nil
}

// publication binds CREATE PUBLICATION and ALTER PUBLICATION.
func (b *binder) publication(s *ast.Publication) (*bound.Statement, error) {
	c := bound.NewChange(b.View())
	tag, change := "ALTER PUBLICATION", b.alterPublication
	if s.Action == "CREATE" {
		tag, change = "CREATE PUBLICATION", b.createPublication
	}
	if err := change(c, s); err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	return c.Statement(tag), includeRepublished(c)
}

// includeRepublished adds the tables to a change whose publications it affects. The catalog updates them in any
// case, but only a statement that locks them lets their open writers finish.
func includeRepublished(c *bound.Change) error {
	after, err := c.View.With(c.Plan.Change)
	if err != nil {
		return err
	}
	for _, t := range after.Mispublished(c.View, nil) {
		c.Table(t)
	}
	return nil
}

func (b *binder) createPublication(c *bound.Change, s *ast.Publication) error {
	switch err := cmp.Or(b.CheckCreateSchema(), b.checkPublicationName(s.Name)); {
	case err != nil:
		return err
	case s.AllTables && !b.IsSuperuser():
		return resolve.PermissionError("must be superuser to create FOR ALL TABLES publication")
	case len(s.Schemas) > 0 && !b.IsSuperuser():
		return resolve.PermissionError("must be superuser to create FOR TABLES IN SCHEMA publication")
	case len(c.View.Objects(schema.PublicationObject)) >= maxPublications:
		return sqlerr.New(sqlerr.ProgramLimitExceeded, "a database can have at most %d publications", maxPublications)
	}
	o := c.AddObject(&schema.Object{
		Kind: schema.PublicationObject, Name: s.Name, Owner: b.User(), Database: schema.StoredDatabase(c.View.DatabaseID()),
		Publication: &schema.Publication{Operations: schema.AllOperations, AllTables: s.AllTables},
	})
	return cmp.Or(b.setPublicationOptions(o.Publication, s.Options), b.publishTables(c, o, s), b.publishSchemas(o, s))
}

func (b *binder) alterPublication(c *bound.Change, s *ast.Publication) error {
	old, err := b.lookupPublication(s.Name)
	if err != nil || s.Action == "OWNER" && b.IsOwner(s.To, old.Owner) {
		return err
	}
	if err := b.CheckOwner("publication", old.Name, old.Owner); err != nil {
		return err
	}
	switch o := c.Object(old); {
	case s.Action == "RENAME":
		o.Name = s.To
		return cmp.Or(b.CheckCreateSchema(), b.checkPublicationName(s.To))
	case s.Action == "OWNER":
		o.Owner, err = b.NewOwner(s.To, "")
		return cmp.Or(err, b.checkPublicationOwner(o))
	case s.Action == "OPTIONS":
		return b.setPublicationOptions(o.Publication, s.Options)
	case len(s.Schemas) > 0 && s.Action != "DROP" && !b.IsSuperuser():
		return resolve.PermissionError("must be superuser to add or set schemas")
	case o.Publication.AllTables:
		return sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "publication \"%s\" is defined as FOR ALL TABLES", o.Name)
	default:
		return cmp.Or(b.publishTables(c, o, s), b.publishSchemas(o, s))
	}
}

// checkPublicationOwner checks that the new owner could have created the publication.
func (b *binder) checkPublicationOwner(o *schema.Object) error {
	owner, database := b.View().ObjectByID(o.Owner), b.View().Database()
	if b.IsSuperuser() || owner == nil || owner.Role.Superuser {
		return nil
	}
	if have, _ := privilege.Rights(b.View(), o.Owner, privilege.Object(database)); have&schema.Create == 0 {
		return privilege.Denied("database", database.Name)
	}
	if o.Publication.AllTables || len(o.Publication.Namespaces) > 0 {
		return resolve.PermissionError("permission denied to change owner of publication \"%s\"", o.Name)
	}
	return nil
}

// publishTables applies a statement's list of tables.
func (b *binder) publishTables(c *bound.Change, o *schema.Object, s *ast.Publication) error {
	named := map[schema.TableID]bool{}
	for _, name := range s.Tables {
		r, err := b.LookupRelation(name)
		switch isListed := r.Table != nil && r.Table.IsListedIn(o); {
		case err != nil:
			return err
		case s.Action == "DROP" && !isListed:
			return sqlerr.New(sqlerr.UndefinedObject, "relation \"%s\" is not part of the publication", r.Name())
		case r.Virtual || r.Table == nil || !r.Table.IsPublishable():
			return sqlerr.New(sqlerr.InvalidParameterValue, "cannot add relation \"%s\" to publication", r.Name()).
				WithDetail("Only permanent tables can be published.")
		case s.Action != "DROP" && b.CheckRelationOwner(r) != nil:
			return b.CheckRelationOwner(r)
		case s.Action == "ADD" && isListed:
			return sqlerr.New(sqlerr.DuplicateObject, "relation \"%s\" is already member of publication \"%s\"", r.Name(), o.Name)
		}
		named[r.Table.ID] = true
	}
	for _, t := range c.View.Tables() {
		if lists := named[t.ID] && s.Action != "DROP"; (named[t.ID] || s.Action == "SET") && lists != t.IsListedIn(o) {
			// The catalog completes this entry, or removes it.
			list := &c.Table(t).Feed.Publications
			*list = append(slices.DeleteFunc(*list, func(p schema.Published) bool { return p.Is(o) }), schema.Published{Name: o.Name, IsListed: lists})
		}
	}
	return nil
}

// publishSchemas applies a statement's list of schemas.
func (b *binder) publishSchemas(o *schema.Object, s *ast.Publication) error {
	before := o.Publication.Namespaces
	after := slices.DeleteFunc(slices.Clone(before), func(id schema.ObjectID) bool { return s.Action == "SET" || b.View().ObjectByID(id) == nil })
	for _, name := range s.Schemas {
		if name == "" {
			var err error
			if name, _, err = b.TargetName(ast.Name{Parts: []string{o.Name}}, false); err != nil {
				return err
			}
		}
		namespace, err := b.LookupNamespace(name, 0)
		switch {
		case err != nil:
			return err
		case s.Action == "DROP" && !slices.Contains(before, namespace.ID):
			return sqlerr.New(sqlerr.UndefinedObject, "tables from schema \"%s\" are not part of the publication", name)
		case !b.View().HoldsTables(name) || schema.TemporaryNamespace(name):
			return sqlerr.New(sqlerr.InvalidParameterValue, "cannot add schema \"%s\" to publication", name)
		case s.Action == "ADD" && slices.Contains(before, namespace.ID):
			return sqlerr.New(sqlerr.DuplicateObject, "schema \"%s\" is already member of publication \"%s\"", name, o.Name)
		}
		if after = slices.DeleteFunc(after, func(id schema.ObjectID) bool { return id == namespace.ID }); s.Action != "DROP" {
			after = append(after, namespace.ID)
		}
	}
	o.Publication.Namespaces = after
	return nil
}

func (b *binder) setPublicationOptions(p *schema.Publication, options []ast.Option) error {
	for i, w := range options {
		v, err := optionValue(w)
		switch {
		case err != nil:
		case slices.ContainsFunc(options[:i], func(earlier ast.Option) bool { return earlier.Name == w.Name }):
			err = sqlerr.New(sqlerr.SyntaxError, "conflicting or redundant options")
		case w.Name == "publish":
			p.Operations, err = parseOperations(v)
		case w.Name == "publish_via_partition_root":
			if isOn, invalid := v.boolean(w.Name); invalid != nil {
				err = sqlerr.New(sqlerr.SyntaxError, "%s requires a Boolean value", w.Name)
			} else {
				p.IsViaRoot = isOn
			}
		case w.Name == "publish_generated_columns":
			if v == nil || !strings.EqualFold(v.text, "none") {
				err = sqlerr.NotSupported("%s", w.Name)
			}
		default:
			err = sqlerr.New(sqlerr.SyntaxError, "unrecognized publication parameter: \"%s\"", w.Name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func parseOperations(v *option) (all schema.Operations, err error) {
	if v == nil {
		return 0, sqlerr.New(sqlerr.SyntaxError, "publish requires a parameter")
	}
	if strings.TrimSpace(v.text) == "" {
		return 0, nil
	}
	byName := map[string]schema.Operations{"insert": schema.OpInsert, "update": schema.OpUpdate, "delete": schema.OpDelete, "truncate": schema.OpTruncate}
	for word := range strings.SplitSeq(strings.ToLower(v.text), ",") {
		if word = strings.Trim(strings.TrimSpace(word), `"`); byName[word] == 0 {
			return 0, sqlerr.New(sqlerr.SyntaxError, "unrecognized value for publication option \"publish\": \"%s\"", word)
		}
		all |= byName[word]
	}
	return all, nil
}

// alterUnlogged applies SET LOGGED or SET UNLOGGED. As in PostgreSQL 15, they do nothing to a partitioned table.
func (b *binder) alterUnlogged(c *bound.Change, t *schema.Table, isUnlogged bool) error {
	if isUnlogged && slices.ContainsFunc(t.Feed.Publications, func(p schema.Published) bool { return p.IsListed }) {
		return sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "cannot change table \"%s\" to unlogged because it is part of a publication", t.Name).
			WithDetail("Unlogged relations cannot be replicated.")
	}
	if t.Partitioning == nil {
		t.Feed.IsUnlogged = isUnlogged
	}
	for _, o := range b.View().Objects(schema.SequenceObject) {
		if o.Sequence.OwnerTable == schema.ObjectID(t.ID) && o.Sequence.IsUnlogged != t.Feed.IsUnlogged {
			c.Object(o).Sequence.IsUnlogged = t.Feed.IsUnlogged
		}
	}
	return nil
}
