package session

import (
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/tablelock"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/privilege"
)

// tablesOf returns the table that a plan names in a, with its partitions. It is empty for other relations.
func tablesOf(view *catalog.View, a *privilege.Access) []*schema.Table {
	if t := view.TableByID(schema.TableID(a.Relation)); t != nil {
		return view.WithPartitions(t)
	}
	return nil
}

// storedAmong returns one of tablesOf that has one of the storages, or nil.
func storedAmong(view *catalog.View, a *privilege.Access, storages []schema.TableID) *schema.Table {
	for _, t := range tablesOf(view, a) {
		if slices.Contains(storages, t.Storage()) {
			return t
		}
	}
	return nil
}

// holdPartitions makes new partitions of the tables in a plan wait until a serializable transaction
// ends, as in PostgreSQL. Its commit validates only the partitions that it has read, and would miss
// the rows of a later one. The catalog may have changed if hasLocked is true.
func holdPartitions(ctx context.Context, s *Session, p *plan) (hasLocked bool, err error) {
	if s.tx.isolationName(s) != "serializable" || p.DDL {
		return false, nil
	}
	for _, a := range p.Access {
		for _, t := range tablesOf(s.view(), a) {
			if t.Partitioning == nil {
				continue
			}
			x, err := s.transaction()
			if err == nil {
				hasLocked, err = true, x.LockTable(ctx, t.Storage(), tablelock.AccessShare, true)
			}
			if err != nil && !errors.Is(err, txn.ErrTableGone) {
				return false, s.translate(err)
			}
		}
	}
	if !hasLocked {
		return false, nil
	}
	if err := s.engine.DB.Sync(ctx); err != nil {
		return false, s.translate(err)
	}
	return true, s.refresh(ctx)
}
