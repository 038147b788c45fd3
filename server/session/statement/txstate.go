package statement

import (
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// This file has what other packages may ask and say about the transaction.

// Status returns the state of the transaction.
func (tx *Transaction) Status() Status { return tx.status }

// InBlock reports whether the statement runs in a transaction block. The statements of a function, and
// those of a query string that has several, count as one.
func (tx *Transaction) InBlock() bool { return tx.status == Block || tx.runner.several }

// InScript reports whether the statement is one of several in a query string or a function.
func (r *Runner) InScript() bool { return r.several }

// HasOtherStatements is InBlock, and also true after an earlier statement of a pipeline.
func (tx *Transaction) HasOtherStatements() bool { return tx.InBlock() || tx.statements > 1 }

// IsAutocommit reports whether the statement is alone in its transaction and leaves its locks to the commit.
func (tx *Transaction) IsAutocommit() bool { return tx.alone || tx.hasLateWrites && tx.again }

// HasSavepoints reports whether the transaction has savepoints.
func (tx *Transaction) HasSavepoints() bool { return len(tx.points) > 0 }

// QueryCount returns how many statements of the transaction have read or written data.
func (tx *Transaction) QueryCount() int { return tx.ran }

// CountQuery counts a statement that reads or writes data without going through Retry.
func (tx *Transaction) CountQuery() { tx.ran++ }

// HasChangedCatalog reports whether the transaction has begun to change the catalog.
func (tx *Transaction) HasChangedCatalog() bool { return tx.catalog != nil }

// HasPendingDrops reports whether the commit is to remove slices.
func (tx *Transaction) HasPendingDrops() bool { return len(tx.drops) > 0 }

// CurrentTxn returns the transaction of the storage layer, or nil if no statement has needed one yet.
func (tx *Transaction) CurrentTxn() *txn.Txn { return tx.txn }

// BackupState returns the state of a backup or a restore, which ends with the transaction.
func (tx *Transaction) BackupState() *BackupState { return &tx.backup }

// BeginWrite is for a command that writes without a plan. It refuses the command in a read-only transaction.
func (tx *Transaction) BeginWrite(command string) error {
	if tx.IsReadOnly() {
		return sqlerr.New(sqlerr.ReadOnlySQLTransaction, "cannot execute %s in a read-only transaction", command)
	}
	tx.wrote = true
	return nil
}

// CatalogTx returns the transaction's changes to the catalog of its database.
func (tx *Transaction) CatalogTx() *catalog.Tx {
	if tx.catalog == nil {
		tx.catalog = tx.runner.Engine.Catalog.BeginIn(tx.runner.databaseID)
	}
	return tx.catalog
}

// BeginRestore makes a transaction that has not changed the catalog yet change that of all databases.
func (tx *Transaction) BeginRestore() *catalog.Tx {
	tx.wrote, tx.catalog = true, tx.runner.Engine.Catalog.Begin()
	tx.LockEagerly()
	return tx.catalog
}

// AfterNextCatalogCommit calls f after the next commit that changes the catalog, which may be that of a
// later transaction if this one fails. It replaces an earlier f.
func (tx *Transaction) AfterNextCatalogCommit(f func()) { tx.afterCatalogCommit = f }

// LockEagerly makes the transaction lock rows as it writes them, even in autocommit.
func (tx *Transaction) LockEagerly() { tx.alone, tx.txn.Early = false, true }

// CommitLate notes that the output of an autocommit statement is sent before its commit. A conflict at
// the commit could then no longer restart the statement, so it locks rows as it writes them.
func (tx *Transaction) CommitLate() { tx.alone, tx.again = false, false }

// AuditRollback makes the audit trail record it if the open transaction, if there is one, is rolled back.
func (tx *Transaction) AuditRollback() { tx.isAudited = tx.status != NoTransaction }
