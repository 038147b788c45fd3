package statement

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"reflect"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// EndTimeout bounds the removal of rows that no statement waits for. The node removes any remaining
// rows at its next start.
const EndTimeout = time.Minute

// commentTag is the command tag of every kind of COMMENT ON.
const commentTag = "COMMENT"

// View is the catalog as the session sees it: what is committed, and what its transaction
// has changed.
func (tx *Transaction) View() *catalog.View {
	r := tx.runner
	if tx.catalog != nil {
		return tx.catalog.View().In(r.databaseID)
	}
	return r.Engine.Catalog.View().In(r.databaseID)
}

// statementView is View without what others have committed since the statement took its snapshot.
func (tx *Transaction) statementView() *catalog.View {
	if tx.catalog == nil && tx.frame.shown != nil {
		return tx.frame.shown
	}
	return tx.View()
}

// RefreshCatalog lets the open transaction see what others have committed in the catalog.
func (tx *Transaction) RefreshCatalog(ctx context.Context) error {
	if tx.catalog == nil {
		return nil
	}
	return tx.runner.Translate(tx.catalog.Refresh(ctx))
}

// ready returns the plan of a statement over the current catalog. It locks the tables whose definitions
// the statement changes, until the transaction ends.
func (ps *Plans) ready(ctx context.Context, st *Statement) (*Plan, error) {
	r := ps.runner
	if err := r.Tx.RefreshCatalog(ctx); err != nil {
		return nil, err
	}
	var held ddlLocks
	for {
		// A wait for a lock lets others change the catalog. The revision tells whether the plan still holds.
		planned := r.Tx.View().DefinitionsRev()
		plan, err := ps.Plan(st)
		if err == nil && plan != nil {
			err = r.Tx.readsPast(ctx, plan.AsOf)
		}
		if err == nil && plan != nil {
			var hasLocked bool
			// If the catalog has changed during the wait for those locks, the statement is planned again.
			if hasLocked, err = r.holdPartitions(ctx, plan); hasLocked && err == nil && r.Tx.View().DefinitionsRev() != planned {
				continue
			}
		}
		if err == nil && plan != nil && !onlyValidates(st.AST) {
			err = r.lockValidated(ctx, plan)
		}
		if err == nil && plan != nil && len(r.Tx.drops) > 0 {
			err = r.Tx.deleteDropped(ctx, plan)
		}
		if err == nil && plan != nil && plan.AsOf != nil { // the transaction has its snapshot only now
			plan, err = ps.planOverFormers(st, plan)
		}
		if err != nil || plan == nil || !plan.DDL {
			return plan, err
		}
		if err := r.BeginLastingEffect(); err != nil { // a function may run DDL, which stores drafts
			return nil, err
		}
		hasWaited, err := r.Tx.lockForDDL(ctx, st, plan, &held)
		if err != nil {
			return nil, err
		}
		// A plan that was made under all its locks stands, whatever others have committed since. Planning
		// again for each of their changes would never end while many sessions run DDL.
		if !hasWaited || r.Tx.View().DefinitionsRev() == planned {
			// A plan of DDL runs only once, because it may contain the time of its transaction.
			plan.key = planKey{}
			return plan, nil
		}
	}
}

// ddlLocks is what a statement has locked for its earlier plans.
type ddlLocks struct {
	isSynced bool
	name     txn.AdvisoryKey
	// storages are locked exclusively, and related only against DDL.
	storages, related map[schema.TableID]bool
	objects           map[objectLock]bool
}

// lockForDDL takes the locks of a plan, and then brings the transaction's catalog up to date. It does
// nothing, and returns false, if it has done all that before the plan was made.
func (tx *Transaction) lockForDDL(ctx context.Context, st *Statement, plan *Plan, held *ddlLocks) (hasWaited bool, err error) {
	r := tx.runner
	name, hasName := r.nameToLock(st.AST, plan.Plan)
	hasName = hasName && name != held.name
	storages := slices.DeleteFunc(ChangedStorages(plan.Plan, tx.View()), func(id schema.TableID) bool { return held.storages[id] })
	// DDL on the other table of a foreign key would use the key's old definition, and could leave
	// orphans.
	related := slices.DeleteFunc(r.storagesOfValidatedKeys(plan), func(id schema.TableID) bool { return held.related[id] })
	objects := slices.DeleteFunc(r.objectLocks(plan.Plan), func(l objectLock) bool { return held.objects[l] })
	// The plan needs no lock beyond those under which it was made, so nothing that it uses can have changed.
	if held.isSynced && !hasName && len(storages)+len(related)+len(objects) == 0 {
		return false, nil
	}
	t := tx.Txn()
	if hasName {
		if err := tx.lockName(ctx, t, name); err != nil {
			return false, r.Translate(err)
		}
		held.name = name
	}
	if err := r.Engine.DB.Sync(ctx); err != nil {
		return false, r.Translate(err)
	}
	tx.CatalogTx()
	change, mode := t.ChangeTableIn, changeMode(st.AST)
	if ConcurrentIndex(plan.Plan) != nil || DropsConcurrently(st.AST) {
		change = t.ChangeTableYielding
	}
	if !held.isSynced {
		held.isSynced, held.storages, held.related = true, map[schema.TableID]bool{}, map[schema.TableID]bool{}
		held.objects = map[objectLock]bool{}
	}
	err = t.ChangeTablesBeside(ctx, storages, related, func(id schema.TableID) error {
		if x := tx.View().Stored(id); x != nil && x.Kept != nil {
			if err := t.LockKeptTable(ctx, id, true); err != nil && !errors.Is(err, txn.ErrTableGone) {
				return err
			}
		}
		// A new comment need not block writers, because it leaves the table's version alone.
		if plan.Tag == commentTag {
			return t.LockTable(ctx, id, tablelock.ShareUpdateExclusive, true)
		}
		if tx.frame.isValidated && !t.HasWritten(id) {
			tx.validated = append(tx.validated, id)
			return t.LockTable(ctx, id, tablelock.ShareUpdateExclusive, true)
		}
		return change(ctx, id, modeFor(tx.View(), id, storages, mode))
	})
	// A statement locks its table before it calls nextval, so sequences come after tables here too.
	for _, l := range objects {
		if held.objects[l] = true; err == nil {
			err = t.ChangeObject(ctx, l.id, l.excludesUse)
		}
	}
	if err == nil && len(storages)+len(objects) > 0 {
		// A holder of a weak lock on another node may have committed DDL that this node has not seen yet.
		err = r.Engine.DB.Sync(ctx)
	}
	if err != nil {
		return false, r.Translate(err)
	}
	for _, id := range storages {
		held.storages[id] = true
	}
	for _, id := range related {
		held.related[id] = true
	}
	return true, tx.RefreshCatalog(ctx)
}

// definitions is the catalog of the session's transaction, as DDL operators change it.
type definitions struct {
	runner *Runner
	// tag is that of the statement, or "" for a change without a plan.
	tag string
}

// Apply makes a change of the catalog, and then runs the checks that need the resulting catalog. After
// an error the caller's rollback undoes the change.
func (d definitions) Apply(ctx context.Context, c *schema.Change) (*schema.Change, error) {
	r := d.runner
	before := r.Plans.Options(r.Tx.View(), nil, r.ValuesNow())
	if err := r.inheritCreation(ctx, c); err != nil {
		return nil, err
	}
	endings := r.Tx.endingsAfter(ctx, c, d.tag)
	apply := r.Tx.catalog.Apply
	if d.tag == commentTag {
		apply = r.Tx.catalog.ApplyComments
	}
	made, err := apply(ctx, c)
	if err == nil {
		r.Tx.endings = endings
		err = r.memory.chargeChange(&r.Tx.txState, made, before.View, r.Engine.Catalog.View())
	}
	if err != nil {
		return nil, err
	}
	if keepsNames(before.View, c) {
		return made, nil
	}
	after := before
	after.View, after.Catalog = r.Tx.View(), tables{engine: r.Engine, view: r.Tx.View(), at: r.Plans.indexesAt()}
	return made, planner.CheckStoredCalls(before, after)
}

// keepsNames reports whether a change leaves alone everything that a function's body can name, as
// CREATE INDEX does. Checking each of those would make the restore of many indexes take quadratic time.
func keepsNames(before *catalog.View, c *schema.Change) bool {
	if len(c.Objects)+len(c.Drop) > 0 {
		return false
	}
	return !slices.ContainsFunc(c.Tables, func(t *schema.Table) bool {
		old := before.TableByID(t.ID)
		return old == nil || old.Name != t.Name || old.Namespace != t.Namespace || !reflect.DeepEqual(old.Columns, t.Columns)
	})
}

func (d definitions) Draft(ctx context.Context, t *schema.Table) (*schema.Table, error) {
	return d.runner.Tx.catalog.Draft(ctx, t)
}

func (d definitions) NewIndexID(ctx context.Context) (schema.TableID, error) {
	return d.runner.Tx.catalog.NewIndexID(ctx)
}

// ChangedStorages returns the storages of the tables that a plan changes or drops.
func ChangedStorages(n physical.Node, view *catalog.View) (storages []schema.TableID) {
	add := func(id schema.TableID) {
		if t := view.TableByID(id); t != nil {
			storages = append(storages, t.Storage())
		}
	}
	switch n := n.(type) {
	case *physical.Change:
		for _, t := range n.Change.Tables {
			add(t.ID)
		}
		for _, id := range n.Change.Drop {
			add(schema.TableID(id))
		}
	case *physical.Truncate:
		for _, t := range n.Tables {
			add(t.ID)
		}
	case *physical.CreateIndex:
		add(n.Table.ID)
		for _, p := range n.Partitions {
			add(p.Table.ID)
		}
	}
	return storages
}

// OpenDrafts lets statements write rows to the tables that the transaction has made.
func (tx *Transaction) OpenDrafts(ctx context.Context) error {
	if tx.catalog == nil {
		return nil
	}
	opened, err := tx.catalog.Open(ctx)
	if err != nil || len(opened) == 0 {
		return err
	}
	t := tx.Txn()
	for _, id := range opened {
		if err := t.Own(ctx, id); err != nil {
			return err
		}
	}
	return nil
}

// commitRows commits the transaction t, with what it has changed in the catalog.
func (tx *Transaction) commitRows(ctx context.Context, t *txn.Txn, c *catalog.Tx) error {
	if len(tx.drops) > 0 {
		if err := t.Committer.ValidateForDrop(ctx); err != nil {
			defer tx.giveUp(c)
			return errors.Join(err, t.Rollback(ctx))
		}
	}
	if c == nil || !c.Changes() {
		var err error
		if t != nil {
			err = t.Commit(ctx)
		}
		tx.giveUp(c)
		return err
	}
	tx.keepEnded(ctx, t, c)
	// The change of the catalog is the commit point of the rows too, so nobody sees one without the other.
	var gone []schema.TableID
	err := t.CommitWith(ctx, func(ctx context.Context, with txn.With) (err error) {
		gone, err = c.Commit(ctx, catalog.Rows(with))
		tx.runner.Engine.DB.Shards.Retire(gone...)
		return err
	})
	if err != nil {
		tx.giveUp(c)
		return err
	}
	tx.runner.RemoveStorages(gone)
	if after := tx.afterCatalogCommit; after != nil {
		tx.afterCatalogCommit = nil
		after()
	}
	return nil
}

// giveUp rolls back a transaction's changes of the catalog, and removes the storages that they have
// created.
func (tx *Transaction) giveUp(c *catalog.Tx) {
	r := tx.runner
	if c == nil || c.Idle() {
		return
	}
	ctx, cancel := r.DetachedContext(EndTimeout)
	defer cancel()
	gone, err := c.Rollback(ctx)
	if err != nil {
		r.Engine.Logger.Warn("failed to remove uncommitted descriptors; the next start will remove them", slog.Any("error", err))
		return
	}
	r.RemoveStorages(gone)
}

// DetachedContext returns a context for work that must go on even if the client has stopped waiting.
// The context ends after limit, or with the coordinator.
func (r *Runner) DetachedContext(limit time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(r.Engine.DB.Halted(), limit)
}

// RemoveStorages removes the rows of storages that no table has any more.
func (r *Runner) RemoveStorages(storages []schema.TableID) {
	ctx, cancel := r.DetachedContext(EndTimeout)
	defer cancel()
	for _, id := range storages {
		if err := r.Engine.DB.Shards.DropTable(ctx, id); err != nil {
			r.Engine.Logger.Warn("failed to delete the rows of a dropped table; the next start will delete them",
				slog.Uint64("storage", uint64(id)), slog.Any("error", err))
		}
	}
}

// ApplyChange makes a change of the catalog for which there is no plan. The caller has locked its tables.
func (tx *Transaction) ApplyChange(ctx context.Context, c *schema.Change) (*schema.Change, error) {
	return definitions{runner: tx.runner}.Apply(ctx, c)
}

// ConcurrentIndex returns the plan of CREATE INDEX CONCURRENTLY, nil for another.
func ConcurrentIndex(p physical.Node) *physical.CreateIndex {
	if n, ok := p.(*physical.CreateIndex); ok && n.Index().State == schema.IndexBuilding {
		return n
	}
	return nil
}

// DropsConcurrently reports whether a statement is DROP INDEX CONCURRENTLY.
func DropsConcurrently(stmt ast.Stmt) bool {
	drop, ok := stmt.(*ast.DropIndex)
	return ok && drop.Concurrently
}

// PlanWithoutLocks shows what a DDL statement is about to change. It fails if the session may not run it.
func (ps *Plans) PlanWithoutLocks(ctx context.Context, st *Statement) (*Plan, error) {
	r := ps.runner
	if err := cmp.Or(r.alone(st.AST), r.Tx.SyncCatalog(ctx)); err != nil {
		return nil, err
	}
	p, err := ps.Plan(st)
	if err != nil {
		return nil, err
	}
	return p, r.writable(p)
}
