package backup

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// cost estimates the share of an etcd request that storing or dropping the descriptors takes.
func cost(list ...descriptor) (share float64) {
	const keyBytes = 160
	for _, d := range list {
		ops := 3 + len(d.indexes()) // the descriptor, its draft and its names
		// A key holds the escaped names of the schema and of the object.
		size := len(d.record()) + ops*(keyBytes+3*(len(d.namespace())+len(d.name())))
		share += max(float64(ops)/etcd.MaxTxnOps, float64(size)/etcd.MaxTxnBytes)
	}
	return share
}

// maxPartCost leaves room in a request for the commit's own keys.
const maxPartCost = 0.95

// edit stores or drops one descriptor.
type edit struct {
	descriptor
	drops bool
	cost  float64
}

// schedule packs the steps of a restore into transactions that each fit one etcd request. The
// catalog is consistent after every step, so a transaction may end after any of them.
type schedule struct {
	target *catalog.View
	// transactions has the last edit that each transaction makes to a descriptor.
	transactions []map[schema.ObjectID]edit
	used         float64 // by the last transaction
	// latest has the descriptors as the steps so far have stored them.
	latest map[schema.ObjectID]descriptor
}

func newSchedule(target *catalog.View) *schedule {
	return &schedule{target: target, transactions: []map[schema.ObjectID]edit{{}}, latest: map[schema.ObjectID]descriptor{}}
}

// step stores and drops descriptors in one transaction.
func (s *schedule) step(store, drop []descriptor) {
	last := s.transactions[len(s.transactions)-1]
	var edits []edit
	var added, replaced float64
	for i, d := range slices.Concat(store, drop) {
		e := edit{d, i >= len(store), cost(d)}
		edits, added, replaced = append(edits, e), added+e.cost, replaced+last[d.id()].cost
	}
	if s.used += added - replaced; s.used > maxPartCost && len(last) > 0 {
		last, s.used = map[schema.ObjectID]edit{}, added
		s.transactions = append(s.transactions, last)
	}
	for _, e := range edits {
		last[e.id()], s.latest[e.id()] = e, e.descriptor
	}
}

func (s *schedule) store(list ...descriptor) { s.step(list, nil) }

// smallestSteps returns the groups in which descriptors can be created one after another.
func smallestSteps(list []descriptor) (steps [][]descriptor) {
	for _, cycle := range inDependencyOrder(list) {
		if cost(cycle...) <= maxPartCost {
			steps = append(steps, cycle)
			continue
		}
		// CREATE OR REPLACE can close a ring of any number of views or functions. No order suits
		// them, so they refer to missing objects until the last one has been stored.
		steps = append(steps, groupBy(cycle, func(d descriptor) schema.ObjectID { return cmp.Or(d.partOf(), d.id()) })...)
	}
	return steps
}

// bare returns a copy of d without the properties that commonly form cycles and can be added after
// the rows. It also has no jobs, because retention must wait for the table's continuous aggregates.
// Row security stays enabled, so a table without its policies shows no rows.
func bare(d descriptor) descriptor {
	if d.table != nil {
		t := d.table.Clone()
		t.ForeignKeys, t.Referrers, t.Triggers, t.RowSecurity.Policies = nil, nil, nil, nil
		t.Retention, t.RetentionMonths, t.Policies = 0, 0, nil
		return descriptor{table: t}
	}
	o := d.object.Clone()
	if o.Triggers = nil; o.Sequence != nil {
		disown(o.Sequence)
	}
	return descriptor{object: o}
}

func disown(s *schema.Sequence) { s.OwnerTable, s.OwnerColumn, s.Identity = 0, 0, false }

// createGradually stores descriptors that may be too many for one transaction.
func (s *schedule) createGradually(list []descriptor) {
	var stripped []descriptor
	for _, d := range list {
		stripped = append(stripped, bare(d))
	}
	for _, step := range smallestSteps(stripped) {
		s.store(step...)
	}
	for i, d := range list {
		if d.table != nil {
			d.table = d.table.Clone()
			d.table.ForeignKeys, d.table.Referrers = nil, nil
		}
		if !d.equal(stripped[i]) {
			s.store(d)
		}
	}
	for _, d := range list {
		for i, key := range d.foreignKeys() {
			s.setForeignKeys(d.table.ID, d.foreignKeys()[:i+1], key.Table)
		}
	}
}

// dropGradually is the reverse of createGradually.
func (s *schedule) dropGradually(list []descriptor) {
	for _, d := range list {
		for i, key := range slices.Backward(d.foreignKeys()) {
			s.setForeignKeys(d.table.ID, d.foreignKeys()[:i], key.Table)
		}
	}
	var stripped []descriptor
	for i, d := range list {
		if stripped = append(stripped, bare(d)); !stripped[i].equal(s.current(d.id())) {
			s.store(stripped[i])
		}
	}
	for _, step := range slices.Backward(smallestSteps(stripped)) {
		s.step(nil, step)
	}
}

// current returns a descriptor as it is after the steps so far.
func (s *schedule) current(id schema.ObjectID) descriptor {
	return cmp.Or(s.latest[id], lookUp(s.target, id))
}

// setForeignKeys adds or removes one foreign key from child to parent, which changes both tables.
// keys are all foreign keys that the child has afterwards.
func (s *schedule) setForeignKeys(child schema.TableID, keys []schema.ForeignKey, parent schema.TableID) {
	from := s.current(schema.ObjectID(child)).table.Clone()
	from.ForeignKeys = keys
	to, changed := from, []descriptor{{table: from}}
	if parent != child {
		to = s.current(schema.ObjectID(parent)).table.Clone()
		changed = append(changed, descriptor{table: to})
	}
	to.Referrers = slices.DeleteFunc(to.Referrers, func(id schema.TableID) bool { return id == child })
	if slices.ContainsFunc(keys, func(k schema.ForeignKey) bool { return k.Table == parent }) {
		// Referential actions run in this order, which is usually the order of creation.
		i, _ := slices.BinarySearch(to.Referrers, child)
		to.Referrers = slices.Insert(to.Referrers, i, child)
	}
	s.store(changed...)
}
