package session

import (
	"context"
	"errors"
	"log/slog"
	"reflect"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/physical"
)

// endTimeout bounds the removal of rows that no statement waits for; what it leaves is
// removed at the next start.
const endTimeout = time.Minute

// view is the catalog as the session sees it: what is committed, and what its transaction
// has changed.
func (s *Session) view() *catalog.View {
	if s.tx.catalog != nil {
		return s.tx.catalog.View().In(s.databaseID)
	}
	return s.engine.Catalog.View().In(s.databaseID)
}

// refresh lets the open transaction see what others have committed in the catalog.
func (s *Session) refresh(ctx context.Context) error {
	if s.tx.catalog == nil {
		return nil
	}
	return s.translate(s.tx.catalog.Refresh(ctx))
}

// ready returns the plan of a statement over the catalog as it is now. The tables that it
// changes are locked then, and stay so until the transaction ends.
func (s *Session) ready(ctx context.Context, st *statement) (*plan, error) {
	if err := s.refresh(ctx); err != nil {
		return nil, err
	}
	for {
		planned := s.view().DefinitionsRev()
		plan, err := s.prepared(st)
		if err == nil && plan != nil {
			err = s.readsPast(ctx, plan.AsOf)
		}
		if err == nil && plan != nil {
			var hasLocked bool
			if hasLocked, err = holdPartitions(ctx, s, plan); hasLocked && err == nil && s.view().DefinitionsRev() != planned {
				continue
			}
		}
		if err == nil && plan != nil && len(s.tx.drops) > 0 {
			err = s.deleteDropped(ctx, plan)
		}
		if err != nil || plan == nil || !plan.DDL {
			return plan, err
		}
		view := s.view()
		if err := s.engine.DB.Sync(ctx); err != nil {
			return nil, s.translate(err)
		}
		if s.tx.catalog == nil {
			s.tx.catalog = s.engine.Catalog.BeginIn(s.databaseID)
		}
		t, err := s.transaction()
		if err != nil {
			return nil, err
		}
		change := t.ChangeTable
		if concurrent(plan.Plan) != nil {
			change = t.ChangeTableYielding
		}
		for _, id := range changes(plan.Plan, view) {
			// Who has changed the table meanwhile has changed the catalog too.
			if err := change(ctx, id); err != nil && !errors.Is(err, txn.ErrTableGone) {
				return nil, s.translate(err)
			}
		}
		if err := s.refresh(ctx); err != nil {
			return nil, err
		}
		if s.view().DefinitionsRev() == planned {
			// A plan of DDL runs only once, because it may contain the time of its transaction.
			plan.key = planKey{}
			return plan, nil
		}
	}
}

// definitions is the catalog of the session's transaction, as DDL operators change it.
type definitions struct{ s *Session }

// Apply makes a change, and then checks what can be judged only by the resulting catalog. After an
// error the caller's rollback undoes the change.
func (d definitions) Apply(ctx context.Context, c *schema.Change) (*schema.Change, error) {
	s := d.s
	before := s.planOptions(s.view(), nil, s.valuesNow())
	made, err := s.tx.catalog.Apply(ctx, c)
	if err == nil {
		err = s.memory.chargeChange(&s.tx, made, before.View, s.engine.Catalog.View())
	}
	if err != nil {
		return nil, err
	}
	if keepsNames(before.View, c) {
		return made, nil
	}
	after := before
	after.View, after.Catalog = s.view(), tables{s.engine, s.view(), s.snapshot()}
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
	return d.s.tx.catalog.Draft(ctx, t)
}

func (d definitions) NewIndexID(ctx context.Context) (schema.TableID, error) {
	return d.s.tx.catalog.NewIndexID(ctx)
}

// changes returns the storages of the tables that a plan changes or drops.
func changes(n physical.Node, view *catalog.View) (storages []schema.TableID) {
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

// openDrafts lets statements write rows to the tables that the transaction has made.
func (s *Session) openDrafts(ctx context.Context) error {
	if s.tx.catalog == nil {
		return nil
	}
	opened, err := s.tx.catalog.Open(ctx)
	if err != nil || len(opened) == 0 {
		return err
	}
	t, err := s.transaction()
	for _, id := range opened {
		if err == nil {
			err = t.Own(ctx, id)
		}
	}
	return err
}

// commitRows commits the transaction t, with what it has changed in the catalog.
func (s *Session) commitRows(ctx context.Context, t *txn.Txn, c *catalog.Tx) error {
	if c == nil || !c.Changes() {
		var err error
		if t != nil {
			err = t.Commit(ctx)
		}
		s.giveUp(c)
		return err
	}
	var gone []schema.TableID
	err := t.CommitWith(ctx, func(ctx context.Context, with txn.With) (err error) {
		gone, err = c.Commit(ctx, catalog.Rows(with))
		s.engine.DB.Retire(gone...)
		return err
	})
	if err != nil {
		s.giveUp(c)
		return err
	}
	s.remove(gone)
	s.purgeDroppedDatabase()
	return nil
}

// giveUp gives up what a transaction has changed in the catalog.
func (s *Session) giveUp(c *catalog.Tx) {
	if c == nil || c.Idle() {
		return
	}
	ctx, cancel := s.aside(endTimeout)
	defer cancel()
	gone, err := c.Rollback(ctx)
	if err != nil {
		s.engine.Logger.Warn("failed to remove uncommitted descriptors; the next start will remove them", slog.Any("error", err))
		return
	}
	s.remove(gone)
}

// aside returns a context for what is done whether or not the client still waits: it lasts at most
// so long, and ends with the coordinator.
func (s *Session) aside(limit time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(s.engine.DB.Halted(), limit)
}

// remove removes the rows of storages that no table has any more.
func (s *Session) remove(storages []schema.TableID) {
	ctx, cancel := s.aside(endTimeout)
	defer cancel()
	for _, id := range storages {
		if err := s.engine.DB.DropTable(ctx, id); err != nil {
			s.engine.Logger.Warn("failed to delete the rows of a dropped table; the next start will delete them",
				slog.Uint64("storage", uint64(id)), slog.Any("error", err))
		}
	}
}
