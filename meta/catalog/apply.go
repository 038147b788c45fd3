package catalog

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// number returns a copy of the change in which everything new has an id, and new tables
// have what CreateTable fills in.
func (c *Catalog) number(ctx context.Context, change *schema.Change) (*schema.Change, error) {
	made := &schema.Change{At: change.At, Drop: change.Drop}
	fresh := map[schema.ObjectID]bool{}
	indexes := 0
	for _, t := range change.Tables {
		t = t.Clone()
		if id := schema.ObjectID(t.ID); id >= schema.NewID {
			fresh[id] = true
			c.fill(t)
		}
		if id := schema.ObjectID(t.StorageID); id >= schema.NewID {
			fresh[id] = true
		}
		for i := range t.Indexes {
			if t.Indexes[i].ID == 0 {
				indexes++
			}
		}
		made.Tables = append(made.Tables, t)
	}
	for _, o := range change.Objects {
		o = o.Clone()
		if o.ID >= schema.NewID {
			fresh[o.ID] = true
		}
		made.Objects = append(made.Objects, o)
	}
	if len(fresh)+indexes == 0 {
		return made, nil
	}
	next, err := c.nextIDs(ctx, len(fresh)+indexes)
	if err != nil {
		return nil, err
	}
	// Placeholders are numbered from NewID in the order in which they were given.
	given := map[schema.ObjectID]schema.ObjectID{}
	for id := schema.NewID; len(given) < len(fresh); id++ {
		if fresh[id] {
			given[id] = next
			next++
		}
	}
	made.Renumber(func(placeholder schema.ObjectID) schema.ObjectID { return given[placeholder] })
	for _, t := range made.Tables {
		for i := range t.Indexes {
			if x := &t.Indexes[i]; x.ID == 0 {
				x.ID = schema.TableID(next)
				next++
			}
		}
	}
	return made, nil
}

// transaction writes a change down, checked against a view.
func (c *Catalog) transaction(ctx context.Context, v *View, change *schema.Change) (etcd.Txn, error) {
	var txn etcd.Txn
	// Names that go come before names that are taken: one may pass from one to another.
	ops := map[string]etcd.Op{}
	var order []string
	set := func(key string, op etcd.Op) {
		if _, ok := ops[key]; !ok {
			order = append(order, key)
		}
		ops[key] = op
	}
	free := map[string]bool{} // names that this change gives up
	release := func(key string) {
		free[key] = true
		set(key, etcd.Delete(key))
	}
	for _, id := range change.Drop {
		if err := c.drop(v, id, set, release); err != nil {
			return txn, err
		}
	}
	for _, t := range change.Tables {
		if old := v.TableByID(t.ID); old != nil && !hasSameNames(t, old) {
			release(nameKey(old.Database, old.Namespace, old.Name))
			for _, key := range indexNames(old) {
				release(key)
			}
		}
	}
	for _, o := range change.Objects {
		if old := v.ObjectByID(o.ID); old != nil {
			release(objectNameKey(old))
		}
	}
	namespaces := map[string]bool{}
	for _, o := range change.Objects {
		if o.Kind == schema.NamespaceObject {
			namespaces[nameKey(o.Database, o.Name, "")] = true
		}
	}
	taken := map[string]bool{}
	take := func(key string, held bool) bool {
		if taken[key] || held && !free[key] {
			return false
		}
		taken[key] = true
		return true
	}
	for _, t := range change.Tables {
		v := v.In(t.Database)
		old := v.TableByID(t.ID)
		if err := check(t); err != nil {
			return txn, err
		}
		if old != nil && old.Storage() == t.Storage() && !t.SameLayout(old) {
			shards := ShardsPrefix(t.Storage())
			if some, err := c.store.Any(ctx, shards); err != nil || some {
				return txn, errors.Join(err, fmt.Errorf("table %q: %w", t.Name, ErrHasShards))
			}
			txn.If = append(txn.If, etcd.Cond{Key: shards, Prefix: true})
		}
		if !v.HoldsTables(t.Namespace) && !namespaces[nameKey(t.Database, t.Namespace, "")] && t.RollupID() == 0 && t.Kept == nil {
			return txn, fmt.Errorf("namespace %q: %w", t.Namespace, ErrNoNamespace)
		}
		set(Key(t.ID), etcd.Put(Key(t.ID), schema.AppendTable(nil, t)))
		if old != nil && hasSameNames(t, old) {
			continue // a change of many tables must not waste etcd's limited operations
		}
		name := nameKey(t.Database, t.Namespace, t.Name)
		if !take(name, v.Relation(t.Namespace, t.Name) != 0) {
			return txn, errExists(t)
		}
		set(name, etcd.Put(name, idText(t.ID)))
		for i, key := range indexNames(t) {
			if !take(key, v.Relation(t.Namespace, t.Indexes[i].Name) != 0) {
				return txn, fmt.Errorf("index %q in %q: %w", t.Indexes[i].Name, t.Namespace, ErrTableExists)
			}
			set(key, etcd.Put(key, idText(t.Indexes[i].ID)))
		}
	}
	for _, o := range change.Objects {
		if err := o.Validate(); err != nil {
			return txn, err
		}
		v := v.In(o.Database)
		if !IsShared(o) && v.Database() == nil && !slices.ContainsFunc(change.Objects, func(d *schema.Object) bool { return d.ID == o.Database }) {
			return txn, fmt.Errorf("database %d: %w", o.DatabaseID(), ErrNoObject)
		}
		if !o.Kind.Global() && !v.HoldsTables(o.Namespace) && !namespaces[nameKey(o.Database, o.Namespace, "")] {
			return txn, fmt.Errorf("namespace %q: %w", o.Namespace, ErrNoNamespace)
		}
		if old := v.ObjectByID(o.ID); old != nil && o.Sequence != nil && old.Sequence.Epoch != o.Sequence.Epoch {
			set(counterKey(old), etcd.Delete(counterKey(old)))
		}
		held := v.Namesake(o) != nil
		if o.Kind.Relation() {
			held = v.Relation(o.Namespace, o.Name) != 0
		}
		name := objectNameKey(o)
		if !take(name, held) {
			return txn, fmt.Errorf("%s %q: %w", o.Kind, o.Name, ErrObjectExists)
		}
		set(name, etcd.Put(name, idText(o.ID)))
		set(objectKey(o.ID), etcd.Put(objectKey(o.ID), schema.AppendObject(nil, o)))
	}
	for _, key := range order {
		txn.Then = append(txn.Then, ops[key])
	}
	return txn, nil
}

func hasSameNames(a, b *schema.Table) bool {
	return a.Database == b.Database && a.Namespace == b.Namespace && a.Name == b.Name &&
		slices.EqualFunc(a.Indexes, b.Indexes, func(x, y schema.Index) bool { return x.ID == y.ID && x.Name == y.Name })
}

// drop removes a table or an object with its name; of a fixed object it leaves a
// record that hides it.
func (c *Catalog) drop(v *View, id schema.ObjectID, set func(string, etcd.Op), release func(string)) error {
	if t := v.TableByID(schema.TableID(id)); t != nil {
		set(Key(t.ID), etcd.Delete(Key(t.ID)))
		release(nameKey(t.Database, t.Namespace, t.Name))
		for _, key := range indexNames(t) {
			release(key)
		}
		return nil
	}
	o := v.ObjectByID(id)
	switch {
	case o == nil:
		return fmt.Errorf("object %d: %w", id, ErrNoObject)
	case fixedID(id):
		set(objectKey(id), etcd.Put(objectKey(id), schema.AppendObject(nil, hidden(o))))
	default:
		set(objectKey(id), etcd.Delete(objectKey(id)))
	}
	if o.Kind == schema.SequenceObject {
		set(countersPrefix(id), etcd.DeletePrefix(countersPrefix(id)))
	}
	release(objectNameKey(o))
	return nil
}

// fixedID reports whether an id is that of an object that exists without a record.
func fixedID(id schema.ObjectID) bool { return id < schema.ObjectID(FirstTableID) }

// hidden is the record that stands for a fixed object once it has been dropped.
func hidden(o *schema.Object) *schema.Object {
	h := o.Clone()
	h.Dropped = true
	h.Version++
	return h
}
