package statement

import (
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/sql/sqlerr"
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

// checkPartitions refuses a plan that reads a partitioned table whose partitions have changed since
// the snapshot. The plan scans the present partitions, so it would miss rows or find foreign ones.
// No scan can notice that, because none reads the parent, and pruning may leave no scan at all.
func (r *Runner) checkPartitions(p *Plan) error {
	snapshot := r.Tx.txn.Snapshot.ReadTS()
	for _, a := range p.Access {
		if a.Need == schema.Insert {
			continue // new rows belong in the present partitions
		}
		view := r.Tx.View()
		parent := view.TableByID(schema.TableID(a.Relation))
		if parent == nil || parent.Partitioning == nil {
			continue
		}
		for _, t := range view.WithPartitions(parent) {
			switch {
			case t.Partitioning == nil || snapshot >= t.Since:
			case !r.Tx.asOf.IsZero():
				return &read.PastError{Table: t, Newer: true}
			default:
				return sqlerr.New(sqlerr.SerializationFailure, "could not serialize access due to concurrent update").
					WithDetail("The partitions of relation \"%s\" have changed since the snapshot was taken.", t.Name)
			}
		}
	}
	return nil
}

// holdPartitions makes new partitions of the tables in a plan wait until a serializable transaction
// ends, as in PostgreSQL. Its commit validates only the partitions that it has read, and would miss
// the rows of a later one. The catalog may have changed if hasLocked is true.
func (r *Runner) holdPartitions(ctx context.Context, p *Plan) (hasLocked bool, err error) {
	if r.Tx.isolationName() != "serializable" || p.DDL {
		return false, nil
	}
	for _, a := range p.Access {
		for _, t := range tablesOf(r.Tx.View(), a) {
			if t.Partitioning == nil {
				continue
			}
			hasLocked = true
			err := r.Tx.Txn().LockTable(ctx, t.Storage(), tablelock.AccessShare, true)
			if err != nil && !errors.Is(err, txn.ErrTableGone) {
				return false, r.Translate(err)
			}
		}
	}
	if !hasLocked {
		return false, nil
	}
	if err := r.Engine.DB.Sync(ctx); err != nil {
		return false, r.Translate(err)
	}
	return true, r.Tx.RefreshCatalog(ctx)
}
