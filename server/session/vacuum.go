package session

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/planner/policy"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// vacuum runs VACUUM, which does now what else the background does: it drops what is older
// than a table's retention, removes versions of rows that nobody can read and copies what has
// changed into segments. With FULL the store gives back the room of what is gone, too. ANALYZE, alone or
// as an option, renews the planner's statistics.
func (s *Session) vacuum(ctx context.Context, st *ast.Vacuum) (tag string, err error) {
	tag = "VACUUM"
	if st.AnalyzeOnly {
		tag = "ANALYZE"
	} else if s.tx.status == txBlock || s.several {
		return "", sqlerr.New(sqlerr.ActiveSQLTransaction, "VACUUM cannot run inside a transaction block")
	}
	a, err := s.authority()
	if err != nil {
		return "", err
	}
	var tables []*schema.Table
	for _, n := range st.Tables {
		t, err := s.namedTable(n)
		if err != nil {
			return "", err
		}
		if t != nil && !a.superuser && !privilege.Owns(a.view, a.current.ID, t.Owner) {
			w := sqlerr.New(sqlerr.Warning, "skipping \"%s\" --- only table or database owner can %s it", t.Name, strings.ToLower(tag))
			w.Severity = "WARNING"
			s.notice(w)
			continue
		}
		if tables = append(tables, t); t != nil {
			tables = append(tables, a.view.WithPartitions(t)[1:]...)
		}
	}
	if st.AnalyzeOnly {
		return tag, s.analyzeTables(ctx, tables, len(st.Tables) == 0)
	}
	expire := tables
	if len(st.Tables) == 0 {
		expire = a.view.Tables()
	}
	for _, t := range expire {
		if t == nil || !a.superuser && !privilege.Owns(a.view, a.current.ID, t.Owner) {
			continue
		}
		if _, err := s.engine.DB.DropUnwrittenShards(ctx, t); err != nil && !errors.Is(err, txn.ErrBusy) {
			return "", s.translate(err)
		}
		if t.RetentionSuspended() {
			s.notice(ddl.SuspendedRetention(t))
			continue
		}
		if t.Retention == 0 || policy.RetentionPaused(t) { // a routine VACUUM must not drop what the user means to keep
			continue
		}
		now, err := s.engine.ConfirmedClock()
		if err != nil {
			s.notice(warning(sqlerr.Code(err), "old rows of \""+t.Name+"\" stay for now --- no other node confirms the time"))
			continue
		}
		_, err = s.engine.DB.Expire(ctx, t.ID, s.engine.Catalog.Table, now)
		switch {
		case errors.Is(err, txn.ErrBusy):
			w := sqlerr.New(sqlerr.LockNotAvailable, "old rows of \"%s\" stay for now --- it is being written", t.Name)
			w.Severity = "WARNING"
			s.notice(w)
		case err != nil:
			return "", s.translate(err)
		}
	}
	if _, err := s.engine.DB.Collect(ctx); err != nil {
		return "", s.translate(err)
	}
	storages := []schema.TableID{0} // all
	if len(st.Tables) > 0 {
		storages = storages[:0]
		for _, t := range tables {
			if t != nil { // no system table
				storages = append(storages, t.Storage())
			}
		}
	}
	for _, id := range storages {
		err := s.engine.DB.Seal(ctx, id)
		if err == nil && slices.Contains(st.Options, "full") {
			err = s.engine.DB.Compact(ctx, id)
		}
		if err != nil {
			return "", s.translate(err)
		}
	}
	if slices.Contains(st.Options, "analyze") {
		return tag, s.analyzeTables(ctx, tables, len(st.Tables) == 0)
	}
	return tag, nil
}

// renewCounts has the planner know of the rows that are committed. That they cannot be told is no reason to fail.
func (s *Session) renewCounts(ctx context.Context) error {
	if err := s.engine.DB.CatchUp(ctx); err != nil {
		return s.translate(err)
	}
	if err := s.engine.Monitor.Report(ctx); err != nil && ctx.Err() == nil {
		w := sqlerr.New(sqlerr.Warning, "some counts of rows stay as they were").WithDetail("%v", err)
		w.Severity = "WARNING"
		s.notice(w)
	}
	return context.Cause(ctx)
}

// compact is fasti.compact: VACUUM FULL of a table, as a function.
func (s *Session) compact(q *op.Context, args []vector.Datum) (vector.Datum, error) {
	s.configuring.Lock() // workers of a statement may come at once
	defer s.configuring.Unlock()
	t := s.view().TableByID(schema.TableID(args[0].I))
	if t == nil {
		return vector.NullDatum, sqlerr.New(sqlerr.WrongObjectType, "relation with OID %d is not a table", args[0].I)
	}
	_, err := s.vacuum(q.Go, &ast.Vacuum{Options: []string{"full"}, Tables: []ast.Name{{Parts: []string{t.Namespace, t.Name}}}})
	return vector.StringDatum(""), err // void
}

// namedTable returns the table of that name, nil for one of the system's. For a continuous
// aggregate it returns the table of its rows.
func (s *Session) namedTable(n ast.Name) (*schema.Table, error) {
	view := tables{engine: s.engine, view: s.view()}
	var found *schema.Table
	err := s.find(n, func(namespace, name string) bool {
		t, virtual := view.Table(namespace, name)
		if !virtual {
			found = t
		}
		if r := view.view.Object(schema.ViewObject, namespace, name).Rollup(); r != nil {
			found = view.view.TableByID(r.Rows)
		}
		return t != nil || found != nil
	})
	return found, err
}

// find calls has with each place where a name may lie, in order, until it says that it
// lies there.
func (s *Session) find(n ast.Name, has func(namespace, name string) bool) error {
	k := len(n.Parts)
	name, namespaces := n.Parts[k-1], s.path()
	if k > 1 {
		names := resolve.New(resolve.Options{View: s.view(), User: s.userName(), Temporary: s.temporaryOptions()})
		if err := names.CheckSchemaUsage(n); err != nil {
			return err
		}
		namespaces = []string{names.CanonicalNamespace(n.Parts[k-2])}
		if _, ok := s.view().Namespace(namespaces[0]); !ok {
			return sqlerr.New(sqlerr.InvalidSchemaName, "schema \"%s\" does not exist", namespaces[0])
		}
	}
	for _, ns := range namespaces {
		if has(ns, name) {
			return nil
		}
	}
	return sqlerr.New(sqlerr.UndefinedTable, "relation \"%s\" does not exist", strings.Join(n.Parts[max(0, k-2):], "."))
}
