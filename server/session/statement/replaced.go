package statement

import (
	"cmp"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// A DDL statement takes the Since of a new storage before it stores its change. A snapshot from between those two
// moments first reads the old storage, and yet passes every check of the new one. The same goes for any snapshot
// when another table takes over a name. So a transaction with one snapshot remembers the catalog that it began with.

// firstCatalog is what such a transaction has seen. The zero value stands for nothing.
type firstCatalog struct {
	// view is the committed catalog at its first statement.
	view *catalog.View
	// read has the tables that its statements have named.
	read map[schema.TableID]bool
}

// checkNotReplaced refuses a plan that reads a table whose rows others have replaced since the transaction's
// first statement.
func (r *Runner) checkNotReplaced(p *Plan) error {
	if r.Tx.txn.Snapshot.FixedTS() == 0 {
		return nil
	}
	first, committed := &r.Tx.first, cmp.Or(r.Tx.frame.shown, r.Engine.Catalog.View().In(r.databaseID))
	if first.view == nil {
		first.view, first.read = committed, map[schema.TableID]bool{}
	}
	for _, a := range p.Access {
		if a.Need&(schema.Select|schema.Update|schema.Delete) == 0 {
			continue
		}
		// The newest catalog may lack a table that the statement still reads, because it was dropped a moment ago.
		for _, t := range tablesOf(r.Tx.statementView(), a) {
			// A table or storage that is not committed is the transaction's own. The scans refuse a later Since themselves.
			now := committed.TableByID(t.ID)
			// Either the name now means another table than the one that was read, or the table has got other rows at once.
			if now != nil && now.Storage() == t.Storage() && (first.hasLostName(now) || now.Since <= r.Tx.txn.Snapshot.FixedTS() && first.hasOtherRows(now)) {
				return sqlerr.New(sqlerr.SerializationFailure, "could not serialize access due to concurrent update").
					WithDetail("The rows of relation \"%s\" have been replaced since the snapshot was taken.", t.Name)
			}
			first.read[t.ID] = true
		}
	}
	return nil
}

// hasLostName reports whether t has the name of another table, which the transaction has read.
func (f *firstCatalog) hasLostName(t *schema.Table) bool {
	old := f.view.Table(t.Namespace, t.Name)
	return old != nil && old.ID != t.ID && f.read[old.ID]
}

// hasOtherRows reports whether t has got other partitions, or a storage that is no exact copy of its earlier one.
func (f *firstCatalog) hasOtherRows(t *schema.Table) bool {
	old := f.view.TableByID(t.ID)
	if old == nil || t.Partitioning != nil {
		return old != nil && old.Since != t.Since
	}
	for copied := t; copied != nil; copied = copied.Former {
		if copied.Storage() == old.Storage() {
			return false
		}
	}
	return true
}
