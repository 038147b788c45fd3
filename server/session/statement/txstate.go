package statement

import (
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// This file has what other packages may ask and say about the transaction.

// Status returns the state of the transaction.
func (r *Runner) Status() Status { return r.tx.status }

// InBlock reports whether the statement runs in a transaction block. The statements of a function, and
// those of a query string that has several, count as one.
func (r *Runner) InBlock() bool { return r.tx.status == Block || r.several }

// InScript reports whether the statement is one of several in a query string or a function.
func (r *Runner) InScript() bool { return r.several }

// HasOtherStatements is InBlock, and also true after an earlier statement of a pipeline.
func (r *Runner) HasOtherStatements() bool { return r.InBlock() || r.tx.statements > 1 }

// IsAutocommit reports whether the statement is alone in its transaction and leaves its locks to the commit.
func (r *Runner) IsAutocommit() bool { return r.tx.alone || r.tx.hasLateWrites && r.tx.again }

// IsReadOnly reports whether the transaction must not write.
func (r *Runner) IsReadOnly() bool { return r.tx.isReadOnly(r) }

// KeepsSnapshot reports whether all statements of the transaction read the same snapshot.
func (r *Runner) KeepsSnapshot() bool { return r.tx.keepsSnapshot(r) }

// HasSavepoints reports whether the transaction has savepoints.
func (r *Runner) HasSavepoints() bool { return len(r.tx.points) > 0 }

// QueryCount returns how many statements of the transaction have read or written data.
func (r *Runner) QueryCount() int { return r.tx.ran }

// CountQuery counts a statement that reads or writes data without going through Retry.
func (r *Runner) CountQuery() { r.tx.ran++ }

// HasChangedCatalog reports whether the transaction has begun to change the catalog.
func (r *Runner) HasChangedCatalog() bool { return r.tx.catalog != nil }

// HasPendingDrops reports whether the commit is to remove slices.
func (r *Runner) HasPendingDrops() bool { return len(r.tx.drops) > 0 }

// CurrentTxn returns the transaction of the storage layer, or nil if no statement has needed one yet.
func (r *Runner) CurrentTxn() *txn.Txn { return r.tx.txn }

// BackupState returns the state of a backup or a restore, which ends with the transaction.
func (r *Runner) BackupState() *BackupState { return &r.tx.backup }

// BeginWrite is for a command that writes without a plan. It refuses the command in a read-only transaction.
func (r *Runner) BeginWrite(command string) error {
	if r.IsReadOnly() {
		return sqlerr.New(sqlerr.ReadOnlySQLTransaction, "cannot execute %s in a read-only transaction", command)
	}
	r.tx.wrote = true
	return nil
}

// CatalogTx returns the transaction's changes to the catalog of its database.
func (r *Runner) CatalogTx() *catalog.Tx {
	if r.tx.catalog == nil {
		r.tx.catalog = r.Engine.Catalog.BeginIn(r.databaseID)
	}
	return r.tx.catalog
}

// BeginRestore makes a transaction that has not changed the catalog yet change that of all databases.
func (r *Runner) BeginRestore() *catalog.Tx {
	r.tx.wrote, r.tx.catalog = true, r.Engine.Catalog.Begin()
	r.LockEagerly()
	return r.tx.catalog
}

// AfterNextCatalogCommit calls f after the next commit that changes the catalog, which may be that of a
// later transaction if this one fails. It replaces an earlier f.
func (r *Runner) AfterNextCatalogCommit(f func()) { r.afterCatalogCommit = f }

// LockEagerly makes the transaction lock rows as it writes them, even in autocommit.
func (r *Runner) LockEagerly() { r.tx.alone, r.tx.txn.Early = false, true }

// CommitLate tells an autocommit statement that its rows or its plan's output are sent before the
// commit. That is too late to hear of conflicts, so the statement locks rows as it writes them.
func (r *Runner) CommitLate() { r.tx.alone, r.tx.again = false, false }

// AuditRollback makes the audit trail record it if the open transaction, if there is one, is rolled back.
func (r *Runner) AuditRollback() { r.tx.isAudited = r.tx.status != NoTransaction }
