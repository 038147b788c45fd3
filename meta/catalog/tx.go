package catalog

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// Tx is a change of the catalog in the making: what the statements of one transaction
// have changed, which only its own view shows until Commit makes all of it, or nothing.
// It belongs to one goroutine.
type Tx struct {
	catalog *Catalog
	Point
	// drafts are the new storages and sequences that are known to the store, with the
	// descriptor by which a storage gets shards; nil for a sequence.
	drafts map[schema.ObjectID]*schema.Table
	// inDoubt is set when a Commit has failed although it may have stored the change.
	inDoubt bool
	// reserved is set during ApplyReserved.
	reserved bool
	// keepsVersions is set during ApplyComments.
	keepsVersions bool
	// isScoped is set by BeginIn, and database is then the stored ID of the database.
	isScoped bool
	database schema.ObjectID
}

// Point is the state of a Tx between two statements. It never changes.
type Point struct {
	on   *View // what is committed
	view *View // on, with the change
	// change is what all statements together have changed; its At is not used.
	change *schema.Change
}

// Begin starts a change of the catalog as it is now. It costs nothing.
func (c *Catalog) Begin() *Tx { return c.beginAt(c.View()) }

func (c *Catalog) beginAt(v *View) *Tx {
	return &Tx{catalog: c, Point: Point{on: v, view: v, change: &schema.Change{}}, drafts: map[schema.ObjectID]*schema.Table{}}
}

// View returns the catalog with the change.
func (t *Tx) View() *View {
	if t.isScoped {
		return t.view.In(t.database)
	}
	return t.view
}

// Rewind takes back what was changed since p, and reports whether that was anything.
func (t *Tx) Rewind(p Point) bool {
	changed := t.view != p.view
	t.Point = p
	return changed
}

// Changes reports whether there is something to commit.
func (t *Tx) Changes() bool { return !t.change.Empty() }

// Idle reports whether there is nothing to roll back either.
func (t *Tx) Idle() bool { return !t.Changes() && len(t.drafts) == 0 }

// Refresh puts the change upon what others have committed meanwhile. It returns
// ErrChanged when they have changed the same, or what the change needs.
func (t *Tx) Refresh(ctx context.Context) error {
	p, err := t.upon(ctx, t.catalog.View())
	if err == nil {
		t.Point = p
	}
	return err
}

// upon returns the change upon a later view, which may show other uncommitted changes.
func (t *Tx) upon(ctx context.Context, v *View) (next Point, err error) {
	if v.identity == t.on.identity {
		return t.Point, nil
	}
	next = Point{on: v, view: v, change: t.change}
	if !t.Changes() {
		return next, nil
	}
	if v.concerns(t.change, t.on) {
		return next, ErrChanged
	}
	if _, err := t.catalog.transaction(ctx, v, t.change); err != nil {
		return next, errors.Join(ErrChanged, err)
	}
	if next.view, err = v.with(t.change); err != nil {
		return next, err
	}
	if !next.view.keeps(t.on, t.view, v) || len(next.view.Mispublished(t.on, t.change.Tables)) > 0 {
		return next, ErrChanged
	}
	return next, nil
}

// Apply adds a change, made from the view, to those before it. It gives ids to what is
// new and grows the version of what is changed, fills in what CreateTable fills in, and
// returns the change as it was made. It returns ErrChanged when the change was made
// from another view, and otherwise ErrTableExists, ErrObjectExists, ErrNoTable, ErrNoObject,
// ErrNoNamespace, ErrHasShards or schema.ErrInvalid; then nothing has changed.
func (t *Tx) Apply(ctx context.Context, change *schema.Change) (*schema.Change, error) {
	made, err := t.apply(ctx, change)
	if err != nil {
		return nil, fmt.Errorf("catalog: apply: %w", err)
	}
	return made, nil
}

// ReserveIDs returns the first of n consecutive IDs that nothing else will get.
func (c *Catalog) ReserveIDs(ctx context.Context, n int) (schema.ObjectID, error) {
	return c.nextIDs(ctx, n)
}

// ApplyReserved is Apply for a change whose new tables are complete and have IDs from ReserveIDs.
func (t *Tx) ApplyReserved(ctx context.Context, change *schema.Change) error {
	t.reserved = true
	defer func() { t.reserved = false }()
	_, err := t.Apply(ctx, change)
	return err
}

// ApplyComments is Apply for a change of nothing but comments. Its tables keep their versions, so the
// transactions that are writing them can still commit. The caller's locks must keep other changes of them away.
func (t *Tx) ApplyComments(ctx context.Context, change *schema.Change) (*schema.Change, error) {
	t.keepsVersions = true
	defer func() { t.keepsVersions = false }()
	return t.Apply(ctx, change)
}

func (t *Tx) apply(ctx context.Context, change *schema.Change) (*schema.Change, error) {
	if change.At != schema.ByVersions && change.At != t.view.DefinitionsRev() {
		return nil, ErrChanged
	}
	made, err := t.catalog.number(ctx, change)
	if err != nil {
		return nil, err
	}
	t.assignDatabase(made)
	if err := t.version(ctx, change, made); err != nil {
		return nil, err
	}
	if _, err := t.catalog.transaction(ctx, t.view, made); err != nil {
		return nil, err
	}
	view, err := t.view.withPublished(made)
	if err != nil {
		return nil, err
	}
	t.Point = Point{on: t.on, view: view, change: merge(t.on, t.change, made)}
	return made, nil
}

// version gives what is changed the version behind the one that it started from, and the
// sequences that begin anew an epoch that none has had, not even in a change that was undone.
func (t *Tx) version(ctx context.Context, change, made *schema.Change) error {
	for i, x := range made.Tables {
		old := t.view.TableByID(x.ID)
		_, draft := t.drafts[schema.ObjectID(x.ID)]
		switch {
		case old == nil && (draft || t.reserved || change.Tables[i].ID >= schema.TableID(schema.NewID)):
			x.Version = 1
			continue
		case old == nil:
			return fmt.Errorf("table %d: %w", x.ID, ErrNoTable)
		case old.Version != x.Version:
			return fmt.Errorf("table %q: version %d, the change started from %d: %w", old.Name, old.Version, x.Version, ErrChanged)
		case !t.keepsVersions:
			x.Version++
		}
	}
	var epoch schema.ObjectID
	for _, o := range made.Objects {
		o.Version = 1
		old := t.view.ObjectByID(o.ID)
		if old == nil {
			continue
		}
		o.Version = old.Version + 1
		if o.Sequence == nil || o.Sequence.Epoch == old.Sequence.Epoch {
			continue
		}
		if epoch == 0 {
			var err error
			if epoch, err = t.catalog.nextIDs(ctx, 1); err != nil {
				return err
			}
		}
		o.Sequence.Epoch = uint32(epoch)
	}
	return nil
}

// merge returns the change that does what first and then next do, upon on.
func merge(on *View, first, next *schema.Change) *schema.Change {
	all := &schema.Change{Tables: slices.Clone(first.Tables), Objects: slices.Clone(first.Objects), Drop: slices.Clone(first.Drop)}
	for _, x := range next.Tables {
		if i := slices.IndexFunc(all.Tables, func(o *schema.Table) bool { return o.ID == x.ID }); i >= 0 {
			all.Tables[i] = x
		} else {
			all.Tables = append(all.Tables, x)
		}
	}
	for _, x := range next.Objects {
		if i := slices.IndexFunc(all.Objects, func(o *schema.Object) bool { return o.ID == x.ID }); i >= 0 {
			all.Objects[i] = x
		} else {
			all.Objects = append(all.Objects, x)
		}
	}
	for _, id := range next.Drop {
		all.Tables = slices.DeleteFunc(all.Tables, func(o *schema.Table) bool { return schema.ObjectID(o.ID) == id })
		all.Objects = slices.DeleteFunc(all.Objects, func(o *schema.Object) bool { return o.ID == id })
		if on.TableByID(schema.TableID(id)) != nil || on.ObjectByID(id) != nil {
			all.Drop = append(all.Drop, id)
		}
	}
	return all
}

// Rows says what Commit publishes together with the rows of the transaction.
type Rows struct {
	// Decision, unless "", is stored with the change, where package live finds it.
	Decision string
	// Since becomes the Since of the storages and indexes that tables get which others
	// know already.
	Since schema.Timestamp
	// Tables are the versions of tables that have been written: they must still be so.
	Tables map[schema.TableID]uint32
}

// Commit makes the change, upon what others have committed meanwhile, and returns the
// storages whose rows are to be removed now: those that no table has any more, and
// drafts that came to nothing. After ErrChanged, and what Apply returns, nothing was
// made, and Rollback has to follow; after etcd.ErrClosed it is unknown, and after
// etcd.ErrUnavailable when the coordinator has been declared dead since. etcd.ErrNotWritten accompanies
// those two if it is certain that nothing was made. Until the outcome is known Commit waits, whatever
// becomes of ctx, but for Halt.
func (t *Tx) Commit(ctx context.Context, rows Rows) (gone []schema.TableID, err error) {
	if err := t.catalog.commits.await(ctx, commitRequest{t, rows}, t.catalog.commitBatch); err != nil {
		return nil, fmt.Errorf("catalog: commit: %w", err)
	}
	for _, id := range t.change.Drop {
		if old := t.on.TableByID(schema.TableID(id)); old != nil {
			gone = append(gone, old.Storage())
		}
	}
	used := map[schema.TableID]bool{}
	for _, x := range t.change.Tables {
		used[x.Storage()] = true
		if old := t.on.TableByID(x.ID); old != nil && old.Storage() != x.Storage() {
			gone = append(gone, old.Storage())
		}
	}
	gone = slices.DeleteFunc(gone, func(id schema.TableID) bool { return used[id] }) // by a kept table
	for id, draft := range t.drafts {
		if draft != nil && !used[schema.TableID(id)] {
			gone = append(gone, schema.TableID(id))
		}
	}
	clear(t.drafts) // they are the catalog's
	return gone, nil
}

// complete returns the change with the timestamp from which on others may use what it adds
// to tables that they know.
func (p Point) complete(since schema.Timestamp) *schema.Change {
	done := *p.change
	done.Tables = slices.Clone(done.Tables)
	for i, x := range done.Tables {
		old := p.on.TableByID(x.ID)
		x = x.Clone()
		done.Tables[i] = x
		if old == nil || !x.SameFace(old) {
			x.Changed = since
		}
		if old == nil || old.Storage() != x.Storage() {
			x.SettleFormer(old)
		}
		if old == nil {
			if x.Since != 0 || x.Storage() != x.ID { // it was filled early, perhaps through a second storage
				x.Since = since
			}
			continue
		}
		if old.Storage() != x.Storage() {
			x.Since = since
			if x.Partitioning != nil { // its own storage has no rows
				x.Since = old.Since
			}
		}
		if repartitions(p.on, p.view, old) {
			x.Since, x.Changed = since, since
		}
		for k := range x.Indexes {
			if was := old.Index(x.Indexes[k].ID); was == nil || was.State != x.Indexes[k].State {
				x.Indexes[k].Since = since
			}
		}
	}
	return &done
}

// Open lets rows be written to the storages that the change makes, and values be taken
// from its sequences, before it is committed: it stores their descriptors as drafts. It
// returns the storages for which it did so.
func (t *Tx) Open(ctx context.Context) (opened []schema.TableID, err error) {
	drafts := map[schema.ObjectID]*schema.Table{}
	var ops []etcd.Op
	for _, x := range t.change.Tables {
		id := schema.ObjectID(x.Storage())
		old, draft := t.on.TableByID(x.ID), t.drafts[id]
		if old != nil && old.Storage() == x.Storage() || draft != nil && draft.SameLayout(x) {
			continue
		}
		drafts[id], opened = x, append(opened, x.Storage())
		ops = t.catalog.appendDraft(ops, x.Storage(), schema.AppendTable(nil, x))
	}
	for _, o := range t.change.Objects {
		if _, old := t.drafts[o.ID]; old || o.Kind != schema.SequenceObject || t.on.ObjectByID(o.ID) != nil {
			continue
		}
		drafts[o.ID] = nil
		ops = t.catalog.appendDraft(ops, schema.TableID(o.ID), schema.AppendObject(nil, o))
	}
	maps.Copy(t.drafts, drafts) // also of those of which it is not known whether they are stored
	if err := t.catalog.write(ctx, ops); err != nil {
		return nil, fmt.Errorf("catalog: open drafts: %w", err)
	}
	return opened, nil
}

// Draft gives a new table its id and lets rows be written to it before Apply adds it to
// the change, or gives the id to another table as its StorageID. What t leaves zero is
// filled in as by CreateTable. It returns schema.ErrInvalid.
func (t *Tx) Draft(ctx context.Context, table *schema.Table) (*schema.Table, error) {
	nt := table.Clone()
	nt.ID, nt.StorageID, nt.Since = schema.TableID(schema.NewID), 0, 0
	made, err := t.catalog.number(ctx, &schema.Change{Tables: []*schema.Table{nt}})
	if err != nil {
		return nil, fmt.Errorf("catalog: draft: %w", err)
	}
	t.assignDatabase(made)
	nt = made.Tables[0]
	nt.Version, nt.Feed.Publications = 1, t.view.PublicationsOf(nt)
	if err := check(nt); err != nil {
		return nil, err
	}
	t.drafts[schema.ObjectID(nt.ID)] = nt
	if err := t.catalog.write(ctx, t.catalog.appendDraft(nil, nt.ID, schema.AppendTable(nil, nt))); err != nil {
		return nil, fmt.Errorf("catalog: draft: %w", err)
	}
	return nt, nil
}

// NewIndexID returns an id for an index that is made before its table's descriptor has
// it.
func (t *Tx) NewIndexID(ctx context.Context) (schema.TableID, error) {
	id, err := t.catalog.nextIDs(ctx, 1)
	return schema.TableID(id), err
}

// Rollback gives up the change and returns the storages whose rows are to
// be removed now. After a Commit that made the change it does nothing. Nor does it after a
// Commit whose outcome is unknown, because the drafts may be the storages and sequences of
// committed tables; the next start removes those that are not.
func (t *Tx) Rollback(ctx context.Context) (gone []schema.TableID, err error) {
	if t.inDoubt {
		return nil, nil
	}
	var ids []schema.ObjectID
	for id, draft := range t.drafts {
		if ids = append(ids, id); draft != nil {
			gone = append(gone, schema.TableID(id))
		}
	}
	return gone, t.catalog.discard(ctx, ids)
}

// Settle says when the rows were committed that a Commit with this Since has published: what the
// change made is so from then on, not from since on. Again it changes nothing.
func (c *Catalog) Settle(ctx context.Context, since, committed schema.Timestamp) error {
	for {
		t := c.Begin()
		for _, x := range t.on.TablesWithKept() {
			isNew := func(index schema.Index) bool { return index.Since == since }
			if x.Since != since && x.Changed != since && !slices.ContainsFunc(x.Indexes, isNew) {
				continue // without the cost of a copy
			}
			if x = x.Clone(); x.Settle(since, committed) {
				t.change.Tables = append(t.change.Tables, x)
			}
		}
		if !t.Changes() {
			return nil
		}
		if _, err := t.Commit(ctx, Rows{}); !errors.Is(err, ErrChanged) {
			return err
		}
	}
}
