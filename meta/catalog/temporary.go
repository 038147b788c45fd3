package catalog

import (
	"context"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
)

// MakeTemporary creates the namespace of a session's temporary objects unless it is
// there.
func (c *Catalog) MakeTemporary(ctx context.Context, database schema.ObjectID, namespace string) error {
	_, err := c.alone(ctx, func(v *View) (*schema.Change, error) {
		if v.In(database).HoldsTables(namespace) {
			return nil, nil
		}
		o := &schema.Object{ID: schema.NewID, Kind: schema.NamespaceObject, Database: schema.StoredDatabase(database), Name: namespace}
		return &schema.Change{Objects: []*schema.Object{o}}, nil
	})
	return err
}

// DropTemporary removes temporary objects of a namespace, with what depends on them
// there: those for which which says so, or all, and the namespace too, if it is nil. It
// returns the storages of the tables that are gone; their rows are the caller's business,
// afterwards.
func (c *Catalog) DropTemporary(ctx context.Context, database schema.ObjectID, namespace string, which func(schema.ObjectID) bool) ([]schema.TableID, error) {
	var storages []schema.TableID
	_, err := c.alone(ctx, func(v *View) (*schema.Change, error) {
		v = v.In(database)
		var drop []schema.ObjectID
		drop, storages = v.temporaries(namespace, which)
		if o := v.Object(schema.NamespaceObject, "", namespace); o != nil && which == nil {
			drop = append(drop, o.ID)
		}
		if len(drop) == 0 {
			return nil, nil
		}
		change, more := v.withPermanentReaders(drop)
		storages = append(storages, more...)
		return change, nil
	})
	return storages, err
}

// temporaries returns the objects of a namespace for which which says so, and what
// depends on them there.
func (v *View) temporaries(namespace string, which func(schema.ObjectID) bool) (drop []schema.ObjectID, storages []schema.TableID) {
	for _, t := range v.Tables() {
		if t.Namespace == namespace && (which == nil || which(schema.ObjectID(t.ID))) {
			drop, storages = append(drop, schema.ObjectID(t.ID)), append(storages, t.Storage())
		}
	}
	var rest []*schema.Object
	for o := range v.objectsByName.all {
		if o.Namespace != namespace || o.Kind.Global() || !v.lists(o) {
			continue
		}
		if which == nil || which(o.ID) || o.Sequence != nil && slices.Contains(drop, o.Sequence.OwnerTable) {
			drop = append(drop, o.ID)
		} else {
			rest = append(rest, o)
		}
	}
	for more := true; more; {
		more = false
		rest = slices.DeleteFunc(rest, func(o *schema.Object) bool {
			goes := slices.ContainsFunc(o.Depends, func(d schema.Dependency) bool { return slices.Contains(drop, d.ID) })
			if goes {
				drop, more = append(drop, o.ID), true
			}
			return goes
		})
	}
	return drop, storages
}

// withPermanentReaders returns the change that drops temporary objects together with the stored SQL
// that depends on them, as PostgreSQL does. That SQL could never run again, and no
// dump of it would restore. It also returns the storages of the dropped materialized views.
func (v *View) withPermanentReaders(drop []schema.ObjectID) (change *schema.Change, storages []schema.TableID) {
	gone := map[schema.ObjectID]bool{}
	for _, id := range drop {
		gone[id] = true
	}
	isGone := func(d schema.Dependency) bool { return gone[d.ID] }
	objects := slices.Concat(v.Objects(schema.FunctionObject), v.Objects(schema.ViewObject), v.Objects(schema.JobObject))
	for known := 0; known < len(drop); {
		known = len(drop)
		for _, o := range objects {
			isBroken := slices.ContainsFunc(o.Depends, isGone)
			if o.Function != nil { // Its signature may have the row type of a temporary table.
				o.Needs(func(d schema.Dependency) { isBroken = isBroken || isGone(d) })
			}
			if isBroken && !gone[o.ID] && o.Rollup() == nil {
				drop, gone[o.ID] = append(drop, o.ID), true
			}
		}
		for _, t := range v.Tables() {
			id := schema.ObjectID(t.ID)
			if t.Materialized == nil || gone[id] || !slices.ContainsFunc(t.Depends, isGone) {
				continue
			}
			// A continuous aggregate may hold the only copy of its rows, so it stays, with what it joins.
			joins := func(o *schema.Object) bool {
				return o.Rollup() != nil && slices.ContainsFunc(o.Depends, func(d schema.Dependency) bool { return d.ID == id })
			}
			if !slices.ContainsFunc(objects, joins) {
				drop, storages, gone[id] = append(drop, id), append(storages, t.Storage()), true
			}
		}
	}
	change = &schema.Change{Drop: drop}
	pruner := textPruner{isGone: isGone}
	for _, t := range v.Tables() {
		if !gone[schema.ObjectID(t.ID)] && pruner.reaches(t.Needs) {
			change.Tables = append(change.Tables, pruner.table(t))
		}
	}
	for _, o := range slices.Concat(v.Objects(schema.ViewObject), v.Objects(schema.TypeObject)) {
		if !gone[o.ID] && pruner.reaches(o.Needs) {
			change.Objects = append(change.Objects, pruner.object(o))
		}
	}
	return change, storages
}

// textPruner copies descriptors without the parts whose SQL names a dropped object.
type textPruner struct{ isGone func(schema.Dependency) bool }

func (p textPruner) reaches(needs func(func(schema.Dependency))) (found bool) {
	needs(func(d schema.Dependency) { found = found || p.isGone(d) })
	return found
}

func (p textPruner) breaksCheck(k schema.Check) bool { return slices.ContainsFunc(k.Depends, p.isGone) }

func (p textPruner) breaksTrigger(g schema.Trigger) bool { return p.reaches(g.Needs) }

// pruneDefault also makes a generated column an ordinary one, which keeps its values.
func (p textPruner) pruneDefault(c *schema.Column) {
	if slices.ContainsFunc(c.Depends, p.isGone) || p.isGone(schema.Dependency{ID: c.Sequence}) {
		c.Default, c.Depends, c.Sequence, c.Generated = "", nil, 0, false
	}
}

func (p textPruner) table(t *schema.Table) *schema.Table {
	t = t.Clone()
	for i := range t.Columns {
		p.pruneDefault(&t.Columns[i])
	}
	t.Checks = slices.DeleteFunc(t.Checks, p.breaksCheck)
	t.Triggers = slices.DeleteFunc(t.Triggers, p.breaksTrigger)
	t.Indexes = slices.DeleteFunc(t.Indexes, func(x schema.Index) bool { return slices.ContainsFunc(x.Depends, p.isGone) })
	t.RowSecurity.Policies = slices.DeleteFunc(t.RowSecurity.Policies, func(r schema.RowPolicy) bool { return p.reaches(r.Needs) })
	return t
}

func (p textPruner) object(o *schema.Object) *schema.Object {
	o = o.Clone()
	o.Triggers = slices.DeleteFunc(o.Triggers, p.breaksTrigger)
	if d := o.Domain; d != nil {
		p.pruneDefault(&d.Value)
		d.Checks, o.Depends = slices.DeleteFunc(d.Checks, p.breaksCheck), nil
		for _, k := range d.Checks {
			o.Depends = append(o.Depends, k.Depends...)
		}
	}
	return o
}

// SweepTemporary removes the temporary objects of the sessions that have ended without doing so.
// ended judges a session as of a revision or later. The rows of the tables are the caller's
// business, afterwards.
func (c *Catalog) SweepTemporary(ctx context.Context, ended func(session uint64, rev int64) bool) error {
	for _, namespace := range c.View().Objects(schema.NamespaceObject) {
		name := namespace.Name
		session, ok := schema.TemporarySession(name)
		if !ok || !ended(session, c.View().Rev()) {
			continue
		}
		// A restarted node reuses the numbers of sessions, so each attempt has to judge again.
		_, err := c.alone(ctx, func(v *View) (*schema.Change, error) {
			v = v.In(namespace.Database)
			o := v.Object(schema.NamespaceObject, "", name)
			if o == nil || !ended(session, v.Rev()) {
				return nil, nil
			}
			drop, _ := v.temporaries(name, nil)
			change, _ := v.withPermanentReaders(append(drop, o.ID))
			return change, nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
