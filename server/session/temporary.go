package session

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/ast"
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

// path is the list of namespaces for unqualified names: the search path, with the
// temporary namespace first unless it stands elsewhere. The caller must not change it.
func (s *Session) path() []string {
	path := s.searchPath()
	at := slices.Index(path, "pg_temp")
	switch {
	case at < 0 && !s.temporary.made:
		return path
	case at < 0:
		return append([]string{s.temporary.namespace}, path...)
	case !s.temporary.made:
		return slices.Delete(slices.Clone(path), at, at+1)
	}
	path = slices.Clone(path)
	path[at] = s.temporary.namespace
	return path
}

// temporaryFirst reports whether the search path makes new objects temporary.
func (s *Session) temporaryFirst() bool {
	path := s.searchPath()
	return len(path) > 0 && path[0] == "pg_temp"
}

func (s *Session) temporaryOptions() resolve.Temporary {
	return resolve.Temporary{Namespace: s.temporary.namespace, Session: uint64(s.pid), First: s.temporaryFirst()}
}

// needTemporary makes the temporary namespace for a statement that may need it.
func (s *Session) needTemporary(stmt ast.Stmt) error {
	if s.temporary.made || !ddl.WantsTemporary(stmt, s.temporaryFirst()) {
		return nil
	}
	ctx, cancel := s.aside(temporaryTimeout)
	defer cancel()
	// Process ids are reused, and an earlier session with this one may have failed to drop its tables.
	if s.engine.Catalog.View().In(s.databaseID).HoldsTables(s.temporary.namespace) {
		if err := s.dropTemporaries(ctx, nil); err != nil {
			return err
		}
	}
	if err := s.engine.Catalog.MakeTemporary(ctx, s.databaseID, s.temporary.namespace); err != nil {
		return err
	}
	s.temporary.made = true
	return s.refresh(ctx)
}

// madeTemporary notes what a statement has made.
func (s *Session) madeTemporary(m *bound.MadeTemporary) {
	if m == nil || m.Exists {
		return
	}
	if m.OnCommit == ast.DeleteRowsOnCommit || m.OnCommit == ast.DropOnCommit {
		id := s.view().Relation(s.temporary.namespace, m.Name)
		s.temporary.pending = append(s.temporary.pending, pendingTemporary{id, m.OnCommit})
	}
}

// commitTemporary does what temporary tables have been told to do at a commit.
func (s *Session) commitTemporary(ctx context.Context) error {
	var drop []schema.ObjectID
	keep := s.temporary.pending[:0]
	var failed error
	for _, p := range s.temporary.pending {
		switch t := s.engine.Catalog.View().TableByID(schema.TableID(p.id)); {
		case t == nil: // dropped, or not a table
		case p.onCommit == ast.DropOnCommit:
			for _, each := range s.engine.Catalog.View().WithPartitions(t) {
				drop = append(drop, schema.ObjectID(each.ID))
			}
		case p.onCommit == ast.DeleteRowsOnCommit:
			keep = append(keep, p)
			if err := s.engine.DB.Truncate(ctx, t); err != nil {
				failed = err
			}
		}
	}
	s.temporary.pending = keep
	if err := s.dropTemporary(ctx, drop); err != nil {
		failed = err
	}
	return failed
}

func (s *Session) dropTemporary(ctx context.Context, ids []schema.ObjectID) error {
	if len(ids) == 0 {
		return nil
	}
	return s.dropTemporaries(ctx, func(id schema.ObjectID) bool { return slices.Contains(ids, id) })
}

// dropTemporaries drops temporary objects and their rows; all, and the namespace, when
// which is nil.
func (s *Session) dropTemporaries(ctx context.Context, which func(schema.ObjectID) bool) error {
	before := s.engine.Catalog.View().In(s.databaseID)
	tables, err := s.engine.Catalog.DropTemporary(ctx, s.databaseID, s.temporary.namespace, which)
	if err != nil {
		return err
	}
	for _, t := range before.Tables() { // an index may have called a temporary function
		if s.engine.Catalog.Table(t.ID) != t {
			s.engine.DB.ReleaseDroppedIndexes(t)
		}
	}
	for _, id := range tables {
		if err := s.engine.DB.DropTable(ctx, id); err != nil {
			return err
		}
	}
	return nil
}

// discardTemporary drops all temporary objects of the session.
func (s *Session) discardTemporary(ctx context.Context) error {
	if !s.temporary.made {
		return nil
	}
	if err := s.dropTemporaries(ctx, nil); err != nil {
		return err
	}
	s.temporary.made, s.temporary.pending = false, nil
	return nil
}

// closeTemporary is discardTemporary at the end of the session; what it cannot drop
// goes at the next start of the node.
func (s *Session) closeTemporary() {
	ctx, cancel := s.aside(temporaryTimeout)
	defer cancel()
	if err := s.discardTemporary(ctx); err != nil {
		s.engine.Logger.Warn("failed to drop temporary tables; the next start will drop them", slog.Any("namespace", s.temporary.namespace), slog.Any("error", err))
	}
}
