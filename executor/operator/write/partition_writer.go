package write

import (
	"errors"
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/lock"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// partitionedWriter is an Insert, Update, Delete, Upsert or Merge of a partitioned table. Its own
// writer stores nothing. It takes care of RETURNING, policies, statement triggers and the table's
// foreign keys, for all of which a row that moves to another partition is an updated row.
type partitionedWriter struct {
	writer
	router
	isMerge bool
	// repeats says that a locator may come again. twice is the error for that, or nil to skip the row.
	repeats   bool
	twice     error
	parts     map[int]*writerPart
	byStorage map[schema.TableID]int // positions

	// These describe the batch that is being written. now has the new values, in the order of the
	// partitioned table's columns. A trigger can replace them, but the batch has only one row then.
	size      int
	locators  *vector.Vector
	now       []*vector.Vector
	isWritten []bool
}

// writerPart writes to one partition.
type writerPart struct {
	writer
	columnMap
	position int
	once     once
}

func (w *writerPart) share(s *shared) { w.shared, w.once = s, onceIn(s.changed) }

// NewWriter returns the operator of a write that has a Routing. joined is as for NewUpdate.
func (p *Partitions) NewWriter(input op.Operator, in []types.Type, n physical.Node, queries CheckQueries, joined bool) (_ op.Operator, err error) {
	w := &partitionedWriter{repeats: joined, parts: map[int]*writerPart{}, byStorage: map[schema.TableID]int{}}
	setUp := func(r *physical.Routing, events schema.TriggerEvent, checks []physical.Check, returning []expr.Expr, triggers *physical.Triggers) {
		w.router = p.newRouter(r)
		if w.writer, err = newWriter(input, in, p.Store, r.Tree.Table, nil, checks, returning); err == nil {
			w.events, err = events, w.Fire(p.Triggers, triggers)
		}
	}
	switch n := n.(type) {
	case *physical.Insert:
		setUp(n.Routing, schema.OnInsert, n.Checks, n.Returning, n.Triggers)
	case *physical.Update:
		setUp(n.Routing, schema.OnUpdate, n.Checks, n.Returning, n.Triggers)
	case *physical.Delete:
		setUp(n.Routing, schema.OnDelete, nil, n.Returning, n.Triggers)
	case *physical.Upsert:
		setUp(n.Routing, schema.OnInsert|schema.OnUpdate, n.Checks, n.Returning, n.Triggers)
		if w.repeats, w.isMerge, w.twice = true, n.Merge, secondTime(); n.Merge {
			w.events, w.twice = w.events|schema.OnDelete, mergedTwice()
		}
	}
	if err != nil {
		return nil, err
	}
	w.apply, w.partsFireRowTriggers = w.writeBatch, w.hasRowTriggers()
	w.UseQueries(queries)
	if p.Keys != nil {
		w.Watch(p.Keys(w.table, nil))
	}
	p.writers = append(p.writers, w)
	return w, nil
}

func (w *partitionedWriter) newPart(position int) (_ *writerPart, err error) {
	l := &w.Leaves[position]
	part := &writerPart{columnMap: newColumnMap(w.table, l.Table), position: position, once: newOnce(w.repeats)}
	if part.writer, err = newWriter(&rowSource{}, nil, w.store, l.Table, l.Derived, l.Checks, nil); err != nil {
		return nil, err
	}
	part.events = w.events
	part.old.also(l.Table, pick(part.inPartition, w.old.columns))
	if w.all.Keys != nil {
		part.Watch(w.all.Keys(l.Table, w.table))
	}
	w.parts[position] = part
	return part, part.Fire(w.all.Triggers, l.Triggers)
}

// Open opens the input.
func (w *partitionedWriter) Open(q *op.Context) error {
	// Keys.Begin must come before the first write, and the part that has foreign keys may open later.
	hasBegun := w.all.Keys == nil || w.keys != nil
	w.Tree.Walk(func(t *physical.PartitionTree) {
		if !hasBegun && len(t.Table.ForeignKeys)+len(t.Table.Referrers) > 0 {
			w.all.Keys(t.Table, nil).Begin()
			hasBegun = true
		}
	})
	return w.writer.Open(q)
}

// maxReusedParts bounds the parts that an idle operator keeps.
const maxReusedParts = 16

// Reusable reports whether it has written few rows to few partitions.
func (w *partitionedWriter) Reusable() bool {
	for _, part := range w.parts {
		if !part.reusable() {
			return false
		}
	}
	return len(w.parts) <= maxReusedParts && w.reusable()
}

// Close closes the parts that are open, and the input.
func (w *partitionedWriter) Close() error {
	err := w.writer.Close()
	for _, part := range w.parts {
		if part.q != nil {
			part.once.forget()
			err, part.q = errors.Join(err, part.Close()), nil
		}
	}
	w.locators, w.rules.locators, w.now = nil, nil, nil
	return err
}

// openPart returns the open part for the partition at a position.
func (w *partitionedWriter) openPart(position int) (*writerPart, error) {
	if position < 0 {
		return nil, sqlerr.New(sqlerr.InternalError, "a row of \"%s\" is in none of its partitions", w.table.Name)
	}
	if w.parts[position] == nil {
		if err := w.all.Share(w.Leaves[position].Table.ID, nil, 0); err != nil {
			return nil, err
		}
	}
	part := w.parts[position]
	if part.q != nil {
		return part, nil
	}
	return part, part.Open(w.q)
}

// positionOfStored returns the position of the partition that has a stored row, or -1.
func (w *partitionedWriter) positionOfStored(row uint16) int {
	storage := lock.StorageOf(w.locators, row)
	position, ok := w.byStorage[storage]
	if !ok {
		position = slices.IndexFunc(w.Leaves, func(l physical.LeafWrite) bool { return l.Table.Storage() == storage })
		w.byStorage[storage] = position
	}
	return position
}

func (w *partitionedWriter) rows(sel []uint16) vector.Rows { return vector.Rows{N: w.size, Sel: sel} }

func (w *partitionedWriter) writeBatch(b *vector.Batch) (*vector.Batch, error) {
	written := &vector.Batch{Len: b.Len, Sel: []uint16{}, Cols: slices.Clone(b.Cols)}
	w.size, w.isWritten, w.now = b.Len, make([]bool, b.Len), written.Cols
	if w.events != schema.OnInsert {
		w.locators, w.rules.locators, w.now = b.Cols[0], b.Cols[0], nil
	}
	if w.events&schema.OnUpdate != 0 {
		w.now = written.Cols[1 : 1+len(w.table.Columns)]
	}
	var deleted, inserted, updated []uint16
	for _, row := range b.Rows().Selection() {
		switch {
		case w.events == schema.OnDelete, w.isMerge && b.Cols[1+len(w.now)].Bool(int(row)):
			deleted = append(deleted, row)
		case w.locators == nil || w.locators.IsNull(int(row)):
			inserted = append(inserted, row)
		default:
			updated = append(updated, row)
		}
	}
	if err := w.eachStored(deleted, w.delete); err != nil {
		return nil, err
	}
	if err := w.insert(inserted); err != nil {
		return nil, err
	}
	if err := w.eachStored(updated, w.update); err != nil {
		return nil, err
	}
	for _, row := range b.Rows().Selection() {
		if w.isWritten[row] {
			written.Sel = append(written.Sel, row)
		}
	}
	return written, nil
}

// eachStored calls change for the stored rows of each partition, with their stored values.
func (w *partitionedWriter) eachStored(rows []uint16, change func(part *writerPart, rows []uint16, old *vector.Batch) error) error {
	for _, g := range groupRows(rows, w.positionOfStored) {
		part, err := w.openPart(g.position)
		if err != nil {
			return err
		}
		b, err := part.once.first(&vector.Batch{Len: w.size, Sel: g.rows, Cols: []*vector.Vector{w.locators}}, part.account)
		switch {
		case err != nil:
			return err
		case b.Count() < len(g.rows) && w.twice != nil:
			return w.twice
		case b.Count() == 0:
			continue
		}
		if isCurrent, err := part.lockForTriggers(b); !isCurrent || err != nil {
			return err
		}
		old, err := part.old.read(&part.writer, w.locators, b.Rows())
		if err != nil {
			return err
		}
		if err := change(part, b.Sel, old); err != nil {
			return err
		}
	}
	return nil
}

// report counts rows as written, and passes their change to the partitioned table's foreign keys and
// transition tables. old has the columns of the partition from.
func (w *partitionedWriter) report(kind schema.TriggerEvent, from *writerPart, rows []uint16, old *vector.Batch) error {
	for _, row := range rows {
		w.isWritten[row] = true
	}
	if old != nil {
		old = &vector.Batch{Cols: from.toParent(old.Cols)}
	}
	if kind == schema.OnDelete {
		return w.changed(kind, old, nil, w.rows(rows))
	}
	return w.changed(kind, old, w.now, w.rows(rows))
}

func (w *partitionedWriter) insert(rows []uint16) error {
	if len(rows) == 0 {
		return nil
	}
	groups, err := w.route(w.q, w.now, w.rows(rows))
	if err != nil {
		return err
	}
	for _, g := range groups {
		if ok, err := w.add(g); !ok || err != nil {
			return err
		}
	}
	return w.report(schema.OnInsert, nil, rows, nil)
}

func (w *partitionedWriter) delete(part *writerPart, rows []uint16, old *vector.Batch) error {
	if ok, err := w.remove(part, rows, old); !ok || err != nil {
		return err
	}
	return w.report(schema.OnDelete, part, rows, old)
}

func (w *partitionedWriter) update(part *writerPart, rows []uint16, old *vector.Batch) error {
	b, err := w.prepare(schema.OnUpdate, part, rows, old)
	if b == nil {
		return err
	}
	groups, err := w.route(w.q, w.now, w.rows(rows))
	for i := 0; i < len(groups) && err == nil; i++ {
		g := groups[i]
		if old != nil {
			old = &vector.Batch{Len: w.size, Sel: g.rows, Cols: old.Cols}
		}
		if g.position != part.position {
			err = w.move(part, g, old)
		} else if err = part.put(w.locators, &vector.Batch{Len: w.size, Sel: g.rows, Cols: b.Cols}, old); err == nil {
			err = w.report(schema.OnUpdate, part, g.rows, old)
		}
	}
	return err
}

// move deletes updated rows from their partition, and inserts them into another.
func (w *partitionedWriter) move(from *writerPart, to rowGroup, old *vector.Batch) error {
	if w.twice != nil && !w.isMerge {
		return sqlerr.New(sqlerr.FeatureNotSupported, "invalid ON UPDATE specification").
			WithDetail("The result tuple would appear in a different partition than the original tuple.")
	}
	if ok, err := w.remove(from, to.rows, old); !ok || err != nil {
		return err
	}
	switch ok, err := w.add(to); {
	case err != nil:
		return err
	case ok:
		return w.report(schema.OnUpdate, from, to.rows, old)
	}
	// A trigger has skipped the insert. As in PostgreSQL the row is gone, but does not count.
	defer clear(w.isWritten)
	return w.report(schema.OnDelete, from, to.rows, old)
}

// prepare passes new rows through a partition's BEFORE triggers and the statement's checks. It returns
// them with the partition's columns, or nil if a trigger has skipped the row or there is an error.
func (w *partitionedWriter) prepare(kind schema.TriggerEvent, part *writerPart, rows []uint16, old *vector.Batch) (*vector.Batch, error) {
	b, err := part.beforeRows(kind, &vector.Batch{Len: w.size, Sel: rows, Cols: part.toPartition(w.now)}, 0, old)
	if err != nil || b.Count() == 0 {
		return nil, err
	}
	if part.triggers.FiresBeforeRow(kind) {
		copy(w.now, part.toParent(b.Cols))
	}
	if err := w.rules.verify(w.q, w.now, b.Rows()); err != nil {
		return nil, err
	}
	return &vector.Batch{Len: w.size, Sel: rows, Cols: b.Cols}, nil
}

// add inserts rows into their partition. ok is false if a trigger has skipped the row.
func (w *partitionedWriter) add(g rowGroup) (ok bool, err error) {
	part, err := w.openPart(g.position)
	if err != nil {
		return false, err
	}
	b, err := w.prepare(schema.OnInsert, part, g.rows, nil)
	if b != nil && part.triggers.FiresBeforeRow(schema.OnInsert) {
		err = w.checkStays(w.q, g.position, w.now, b.Rows())
	}
	if b == nil || err != nil {
		return false, err
	}
	return true, part.put(nil, b, nil)
}

// remove deletes rows from their partition. ok is false if a trigger has skipped the row.
func (w *partitionedWriter) remove(part *writerPart, rows []uint16, old *vector.Batch) (ok bool, err error) {
	if b, err := part.beforeRows(schema.OnDelete, &vector.Batch{Len: w.size, Sel: rows}, 0, old); err != nil || b.Count() == 0 {
		return false, err
	}
	if err := part.changed(schema.OnDelete, old, nil, w.rows(rows)); err != nil {
		return false, err
	}
	w.q.Rows.AddChanges(op.TableChanges{Table: part.table.ID, Deleted: len(rows)})
	return true, w.store.Delete(w.q.Go, part.table, w.locators, w.rows(rows), old)
}

// put checks and stores rows. They are new if locators is nil.
func (w *writerPart) put(locators *vector.Vector, b, old *vector.Batch) error {
	kind := schema.OnUpdate
	if locators == nil {
		kind = schema.OnInsert
	}
	if err := w.rules.verify(w.q, b.Cols, b.Rows()); err != nil {
		return err
	}
	if err := w.changed(kind, old, b.Cols, b.Rows()); err != nil {
		return err
	}
	rows, err := w.storable(b, old)
	if err != nil {
		return err
	}
	if locators == nil {
		w.q.Rows.AddChanges(op.TableChanges{Table: w.table.ID, Inserted: b.Count()})
		return w.store.Insert(w.q.Go, w.table, rows)
	}
	w.q.Rows.AddChanges(op.TableChanges{Table: w.table.ID, Updated: b.Count()})
	return w.store.Update(w.q.Go, w.table, locators, rows, old)
}
