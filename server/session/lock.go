package session

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/tablelock"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/sqlerr"
)

var tableModes = map[string]tablelock.Mode{
	"ACCESS SHARE": tablelock.AccessShare, "ROW SHARE": tablelock.RowShare, "ROW EXCLUSIVE": tablelock.RowExclusive,
	"SHARE UPDATE EXCLUSIVE": tablelock.ShareUpdateExclusive, "SHARE": tablelock.Share, "SHARE ROW EXCLUSIVE": tablelock.ShareRowExclusive,
	"EXCLUSIVE": tablelock.Exclusive, "ACCESS EXCLUSIVE": tablelock.AccessExclusive,
}

// lock runs LOCK TABLE. A view's tables are locked with it; tables of the system need no
// lock. Queries take none, so that they go on beside the strongest.
func (s *Session) lock(ctx context.Context, st *ast.LockTable) error {
	if s.tx.status != txBlock && !s.several {
		return sqlerr.New(sqlerr.NoActiveSQLTransaction, "LOCK TABLE can only be used in transaction blocks")
	}
	t, err := s.transaction()
	if err != nil {
		return err
	}
	for _, name := range st.Names {
		for {
			storages, err := s.lockable(name, tableModes[st.Mode])
			if err != nil {
				return err
			}
			for _, id := range storages {
				if err = t.LockTable(ctx, id, tableModes[st.Mode], !st.NoWait); err != nil {
					break
				}
			}
			if err == nil {
				break
			}
			if st.NoWait && errors.Is(err, replica.ErrLockTimeout) {
				return sqlerr.New(sqlerr.LockNotAvailable, "could not obtain lock on relation \"%s\"", name.Parts[len(name.Parts)-1])
			}
			if !errors.Is(err, txn.ErrTableGone) {
				return s.translate(err)
			}
			// The name stands for another table by now, or for none.
			if err := s.refresh(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// lockable returns the storages behind a name that the session may lock in a mode.
func (s *Session) lockable(name ast.Name, m tablelock.Mode) (storages []schema.TableID, err error) {
	a, err := s.authority()
	if err != nil {
		return nil, err
	}
	need := schema.Update | schema.Delete | schema.Truncate
	switch m {
	case tablelock.AccessShare:
		need = schema.Select
	case tablelock.RowExclusive:
		need |= schema.Insert
	}
	var wrong error
	var seen []schema.ObjectID
	var add func(id, as schema.ObjectID) error
	add = func(id, as schema.ObjectID) error {
		if slices.Contains(seen, id) {
			return nil
		}
		seen = append(seen, id)
		access := privilege.Access{Kind: "table", Relation: id, As: as, Need: need, Any: true}
		if t := a.view.TableByID(schema.TableID(id)); t != nil {
			if t.Materialized != nil {
				return nil // as in PostgreSQL, locking a view leaves out the materialized views below it
			}
			access.Name = t.Name
			for _, each := range a.view.WithPartitions(t) {
				storages = append(storages, each.Storage())
			}
			return privilege.Check(a.view, a.current.ID, []*privilege.Access{&access})
		}
		o := a.view.ObjectByID(id)
		if o == nil || o.View == nil {
			return nil
		}
		access.Kind, access.Name = "view", o.Name
		if err := privilege.Check(a.view, a.current.ID, []*privilege.Access{&access}); err != nil {
			return err
		}
		for _, r := range o.View.Refs {
			if err := add(r.ID, bind.ViewRole(o)); err != nil {
				return err
			}
		}
		return nil
	}
	err = s.find(name, func(ns, last string) bool {
		if s.engine.System.Table(ns, last) != nil {
			return true
		}
		id := a.view.Relation(ns, last)
		if id == 0 {
			return false
		}
		kind := ""
		if o := a.view.ObjectByID(id); o != nil && o.Sequence != nil {
			kind = "sequences"
		} else if t := a.view.TableByID(schema.TableID(id)); t != nil && t.Materialized != nil {
			kind = "materialized views"
		} else if _, x := a.view.Index(ns, last); x != nil {
			kind = "indexes"
		}
		if kind != "" {
			wrong = sqlerr.New(sqlerr.WrongObjectType, "cannot lock relation \"%s\"", last).WithDetail("This operation is not supported for %s.", kind)
		} else {
			wrong = add(id, 0)
		}
		return true
	})
	return storages, cmp.Or(err, wrong)
}
