package statement

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// Temporary is the part of a Runner that owns the session's temporary objects. They are ordinary ones in
// a namespace of the session.
type Temporary struct {
	runner    *Runner
	namespace string // of the session, whether or not it is there
	made      bool   // it is there
	// pending are the tables with an ON COMMIT action. After a rollback, the list may have tables that no
	// longer exist.
	pending []pendingTemporary
}

type pendingTemporary struct {
	id       schema.ObjectID
	onCommit ast.OnCommit
}

// temporaryTimeout bounds the work on temporary objects that no statement waits for.
const temporaryTimeout = 30 * time.Second

// isFirst reports whether the search path makes new objects temporary.
func (tmp *Temporary) isFirst() bool {
	path := tmp.runner.Identity.configuredPath()
	return len(path) > 0 && path[0] == "pg_temp"
}

// Options tells name lookup about the temporary namespace.
func (tmp *Temporary) Options() resolve.Temporary {
	return resolve.Temporary{Namespace: tmp.namespace, Session: uint64(tmp.runner.pid), First: tmp.isFirst()}
}

// makeFor makes the temporary namespace for a statement that may need it.
func (tmp *Temporary) makeFor(stmt ast.Stmt) error {
	r := tmp.runner
	if tmp.made || !ddl.WantsTemporary(stmt, tmp.isFirst()) {
		return nil
	}
	// The namespace is made outside the transaction, so no rollback removes it.
	if err := r.BeginLastingEffect(); err != nil {
		return err
	}
	ctx, cancel := r.DetachedContext(temporaryTimeout)
	defer cancel()
	// Process ids are reused, and an earlier session with this one may have failed to drop its tables.
	if r.Engine.Catalog.View().In(r.databaseID).HoldsTables(tmp.namespace) {
		if err := tmp.drop(ctx, nil); err != nil {
			return err
		}
	}
	if err := r.Engine.Catalog.MakeTemporary(ctx, r.databaseID, tmp.namespace); err != nil {
		return err
	}
	tmp.made = true
	// A transaction that has run DDL would not see the new namespace otherwise.
	return r.Tx.RefreshCatalog(ctx)
}

// noteMade notes what a statement has made.
func (tmp *Temporary) noteMade(m *bound.MadeTemporary) {
	if m == nil || m.Exists {
		return
	}
	if m.OnCommit == ast.DeleteRowsOnCommit || m.OnCommit == ast.DropOnCommit {
		id := tmp.runner.Tx.View().Relation(tmp.namespace, m.Name)
		tmp.pending = append(tmp.pending, pendingTemporary{id, m.OnCommit})
	}
}

// afterCommit runs the ON COMMIT actions of the session's temporary tables.
func (tmp *Temporary) afterCommit(ctx context.Context) error {
	r := tmp.runner
	var drop []schema.ObjectID
	keep := tmp.pending[:0]
	var failed error
	for _, p := range tmp.pending {
		switch t := r.Engine.Catalog.View().TableByID(schema.TableID(p.id)); {
		case t == nil: // dropped, or not a table
		case p.onCommit == ast.DropOnCommit:
			for _, each := range r.Engine.Catalog.View().WithPartitions(t) {
				drop = append(drop, schema.ObjectID(each.ID))
			}
		case p.onCommit == ast.DeleteRowsOnCommit:
			keep = append(keep, p)
			if err := r.Engine.DB.Shards.Truncate(ctx, t); err != nil {
				failed = err
			}
		}
	}
	tmp.pending = keep
	if err := tmp.dropListed(ctx, drop); err != nil {
		failed = err
	}
	return failed
}

func (tmp *Temporary) dropListed(ctx context.Context, ids []schema.ObjectID) error {
	if len(ids) == 0 {
		return nil
	}
	return tmp.drop(ctx, func(id schema.ObjectID) bool { return slices.Contains(ids, id) })
}

// drop drops the temporary objects that which selects, and their rows. If which is nil, it drops all of
// them and the namespace.
func (tmp *Temporary) drop(ctx context.Context, which func(schema.ObjectID) bool) error {
	r := tmp.runner
	before := r.Engine.Catalog.View().In(r.databaseID)
	tables, err := r.Engine.Catalog.DropTemporary(ctx, r.databaseID, tmp.namespace, which)
	if err != nil {
		return err
	}
	for _, t := range before.Tables() { // an index may have called a temporary function
		if r.Engine.Catalog.Table(t.ID) != t {
			r.Engine.DB.Garbage.ReleaseDroppedIndexes(t)
		}
	}
	for _, id := range tables {
		if err := r.Engine.DB.Shards.DropTable(ctx, id); err != nil {
			return err
		}
	}
	return nil
}

// discardAll drops all temporary objects of the session.
func (tmp *Temporary) discardAll(ctx context.Context) error {
	if !tmp.made {
		return nil
	}
	if err := tmp.drop(ctx, nil); err != nil {
		return err
	}
	tmp.made, tmp.pending = false, nil
	return nil
}

// Discard is DISCARD TEMP.
func (tmp *Temporary) Discard(ctx context.Context) error {
	if tmp.runner.Tx.status == Block && tmp.made {
		return sqlerr.NotSupported("DISCARD TEMP inside a transaction block")
	}
	return tmp.discardAll(ctx)
}

// Namespace returns the name of the session's temporary namespace, which need not exist.
func (tmp *Temporary) Namespace() string { return tmp.namespace }

// close runs discardAll at the end of the session. The node drops any remaining tables at its next
// start.
func (tmp *Temporary) close() {
	ctx, cancel := tmp.runner.DetachedContext(temporaryTimeout)
	defer cancel()
	if err := tmp.discardAll(ctx); err != nil {
		tmp.runner.Engine.Logger.Warn("failed to drop temporary tables; the next start will drop them", slog.Any("namespace", tmp.namespace), slog.Any("error", err))
	}
}
