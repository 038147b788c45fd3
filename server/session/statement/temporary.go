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

// temporary is what a session knows of its temporary objects, which are ordinary ones
// in a namespace of the session.
type temporary struct {
	namespace string // of the session, whether or not it is there
	made      bool   // it is there
	// pending are those with which something happens when a transaction commits; of a
	// rollback some may be left that are not there.
	pending []pendingTemporary
}

type pendingTemporary struct {
	id       schema.ObjectID
	onCommit ast.OnCommit
}

// temporaryTimeout bounds the work on temporary objects that no statement waits for.
const temporaryTimeout = 30 * time.Second

// SearchPath is the list of namespaces for unqualified names: the search path, with the
// temporary namespace first unless it stands elsewhere. The caller must not change it.
func (r *Runner) SearchPath() []string {
	path := r.configuredPath()
	at := slices.Index(path, "pg_temp")
	switch {
	case at < 0 && !r.temporary.made:
		return path
	case at < 0:
		return append([]string{r.temporary.namespace}, path...)
	case !r.temporary.made:
		return slices.Delete(slices.Clone(path), at, at+1)
	}
	path = slices.Clone(path)
	path[at] = r.temporary.namespace
	return path
}

// temporaryFirst reports whether the search path makes new objects temporary.
func (r *Runner) temporaryFirst() bool {
	path := r.configuredPath()
	return len(path) > 0 && path[0] == "pg_temp"
}

// TemporaryOptions tells name lookup about the temporary namespace.
func (r *Runner) TemporaryOptions() resolve.Temporary {
	return resolve.Temporary{Namespace: r.temporary.namespace, Session: uint64(r.pid), First: r.temporaryFirst()}
}

// needTemporary makes the temporary namespace for a statement that may need it.
func (r *Runner) needTemporary(stmt ast.Stmt) error {
	if r.temporary.made || !ddl.WantsTemporary(stmt, r.temporaryFirst()) {
		return nil
	}
	if err := r.BeginLastingEffect(); err != nil {
		return err
	}
	ctx, cancel := r.DetachedContext(temporaryTimeout)
	defer cancel()
	// Process ids are reused, and an earlier session with this one may have failed to drop its tables.
	if r.Engine.Catalog.View().In(r.databaseID).HoldsTables(r.temporary.namespace) {
		if err := r.dropTemporaries(ctx, nil); err != nil {
			return err
		}
	}
	if err := r.Engine.Catalog.MakeTemporary(ctx, r.databaseID, r.temporary.namespace); err != nil {
		return err
	}
	r.temporary.made = true
	return r.RefreshCatalog(ctx)
}

// madeTemporary notes what a statement has made.
func (r *Runner) madeTemporary(m *bound.MadeTemporary) {
	if m == nil || m.Exists {
		return
	}
	if m.OnCommit == ast.DeleteRowsOnCommit || m.OnCommit == ast.DropOnCommit {
		id := r.View().Relation(r.temporary.namespace, m.Name)
		r.temporary.pending = append(r.temporary.pending, pendingTemporary{id, m.OnCommit})
	}
}

// commitTemporary does what temporary tables have been told to do at a commit.
func (r *Runner) commitTemporary(ctx context.Context) error {
	var drop []schema.ObjectID
	keep := r.temporary.pending[:0]
	var failed error
	for _, p := range r.temporary.pending {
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
	r.temporary.pending = keep
	if err := r.dropTemporary(ctx, drop); err != nil {
		failed = err
	}
	return failed
}

func (r *Runner) dropTemporary(ctx context.Context, ids []schema.ObjectID) error {
	if len(ids) == 0 {
		return nil
	}
	return r.dropTemporaries(ctx, func(id schema.ObjectID) bool { return slices.Contains(ids, id) })
}

// dropTemporaries drops temporary objects and their rows; all, and the namespace, when
// which is nil.
func (r *Runner) dropTemporaries(ctx context.Context, which func(schema.ObjectID) bool) error {
	before := r.Engine.Catalog.View().In(r.databaseID)
	tables, err := r.Engine.Catalog.DropTemporary(ctx, r.databaseID, r.temporary.namespace, which)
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

// discardAllTemporary drops all temporary objects of the session.
func (r *Runner) discardAllTemporary(ctx context.Context) error {
	if !r.temporary.made {
		return nil
	}
	if err := r.dropTemporaries(ctx, nil); err != nil {
		return err
	}
	r.temporary.made, r.temporary.pending = false, nil
	return nil
}

// DiscardTemporary is DISCARD TEMP.
func (r *Runner) DiscardTemporary(ctx context.Context) error {
	if r.tx.status == Block && r.temporary.made {
		return sqlerr.NotSupported("DISCARD TEMP inside a transaction block")
	}
	return r.discardAllTemporary(ctx)
}

// TemporaryNamespace returns the name of the session's temporary namespace, which need not exist.
func (r *Runner) TemporaryNamespace() string { return r.temporary.namespace }

// closeTemporary is discardAllTemporary at the end of the session; what it cannot drop
// goes at the next start of the node.
func (r *Runner) closeTemporary() {
	ctx, cancel := r.DetachedContext(temporaryTimeout)
	defer cancel()
	if err := r.discardAllTemporary(ctx); err != nil {
		r.Engine.Logger.Warn("failed to drop temporary tables; the next start will drop them", slog.Any("namespace", r.temporary.namespace), slog.Any("error", err))
	}
}
