package statement

import (
	"context"
	"errors"
	"fmt"

	"github.com/cespare/xxhash/v2"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// Every process of an application may run the same CREATE … IF NOT EXISTS at its start. Such a statement
// locks the name until its transaction ends, so that the others wait and then find the object. The lock
// only avoids conflicts: if it is lost, the catalog still refuses the second commit of a name.

// nameToLock returns the lock of the name that a plan is about to take, if its statement has IF NOT EXISTS.
// An index needs none, because its table is locked.
func (r *Runner) nameToLock(stmt ast.Stmt, plan physical.Node) (key txn.AdvisoryKey, ok bool) {
	switch s := stmt.(type) {
	case *ast.CreateTable:
		ok = s.IfNotExists
	case *ast.CreateMaterializedView:
		ok = s.IfNotExists
	case *ast.CreateSequence:
		ok = s.IfNotExists
	case *ast.CreateSchema:
		ok = s.IfNotExists
	case *ast.CreateRole:
		ok = s.IfNotExists
	}
	var namespace, name string
	database := r.databaseID
	switch n := plan.(type) {
	case *physical.CreateTable:
		namespace, name = n.Table.Namespace, n.Table.Name
	case *physical.CreateTableAs:
		namespace, name = n.Table.Namespace, n.Table.Name
	case *physical.Change:
		// The statement's own object has the first of the placeholder IDs.
		for _, t := range n.Change.Tables {
			if schema.ObjectID(t.ID) == schema.NewID {
				namespace, name = t.Namespace, t.Name
			}
		}
		for _, o := range n.Change.Objects {
			if o.ID == schema.NewID {
				if namespace, name = o.Namespace, o.Name; catalog.IsShared(o) {
					database = 0
				}
			}
		}
	}
	if !ok || name == "" || schema.TemporaryNamespace(namespace) {
		return key, false
	}
	// No database has this ID, so the application's own advisory locks have other keys.
	return txn.AdvisoryKey{N: int64(xxhash.Sum64(fmt.Appendf(nil, "%d %q %q", database, namespace, name))), Database: schema.NewID}, true
}

// lockName takes such a lock until the transaction ends.
func (tx *Transaction) lockName(ctx context.Context, t *txn.Txn, key txn.AdvisoryKey) error {
	if tx.names == nil {
		// Unlike the session's advisory locks, these may be lost without ending the session.
		tx.names = tx.runner.Engine.DB.Advisory(replica.SessionID(tx.runner.pid), func() {})
	}
	_, err := tx.names.Lock(ctx, nil, key, false, replica.WaitForLock, t.Timeout)
	if errors.Is(err, txn.ErrLost) || errors.Is(err, replica.ErrLocksLost) {
		return nil
	}
	return err
}

// unlockNames follows the transaction's commit or rollback.
func (tx *Transaction) unlockNames() {
	if tx.names != nil {
		tx.names.Close()
		tx.names = nil
	}
}
