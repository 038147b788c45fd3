package foreignkey

import (
	"context"
	"slices"

	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// In a cluster, a short autocommit statement that only adds references leaves their check to its commit
// (txn.Committer.ReferAtCommit). The commit reports any doubt as a conflict. The statement then runs again with
// locks, so that run does all the waiting and reports all errors.

// AllowsCheckAtCommit reports whether a commit can check all foreign keys of a table.
func (f *Enforcer) AllowsCheckAtCommit(db *txn.DB, from *schema.Table) bool {
	for i := range from.ForeignKeys {
		k := &from.ForeignKeys[i]
		to := f.session.View().TableByID(k.Table)
		// The error of MATCH FULL arises while rows are written, and could hide a duplicate key.
		if to == nil || k.Full && len(k.Columns) > 1 || !refersToPrimaryKey(k, from, to) || !db.AllowsReferences(to) {
			return false
		}
	}
	return true
}

// refersToPrimaryKey reports whether the values of a foreign key need no cast or reordering to be a primary
// key of the referenced table, and whether that table has the rows itself.
func refersToPrimaryKey(k *schema.ForeignKey, from, to *schema.Table) bool {
	isSameType := func(own, other int) bool { return from.Columns[own].Type.ID == to.Columns[other].Type.ID }
	return to.Partitioning == nil && to.Temporary == 0 &&
		slices.Equal(to.Ordinals(k.Referenced), to.Key) && slices.EqualFunc(from.Ordinals(k.Columns), to.Key, isSameType)
}

// enforceAtCommit is Enforce for such a statement. It treats deferred foreign keys like the others, because
// nothing happens between the statement and its commit.
func (f *Enforcer) enforceAtCommit(ctx context.Context) error {
	sets := f.now
	f.now = nil
	if isLeft, err := f.leaveToCommit(ctx, sets); isLeft || err != nil {
		return err
	}
	f.session.Txn().Committer.ForgetReferences()
	f.session.LockEagerly()
	for _, set := range sets {
		err := f.checkKeys(ctx, set, false)
		if sqlerr.Code(err) == sqlerr.ForeignKeyViolation {
			// The new rows may also have a duplicate key, which nobody has looked for yet. PostgreSQL reports that first.
			return txn.ErrConflict
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// leaveToCommit passes the keys of some sets to the transaction, and reports whether it has taken all.
func (f *Enforcer) leaveToCommit(ctx context.Context, sets []*keySet) (isLeft bool, err error) {
	for _, set := range sets {
		k, from, to := f.foreignKey(set.of)
		// DDL may have changed the tables since the plan was made.
		if k == nil || to == nil || set.side != referring || !f.isPrimaryKey(set, k, from, to) || f.mayLookUp(to, k.Referenced) != nil {
			return false, nil
		}
		for row := range set.keys.Len() {
			if isLeft, err := f.session.Txn().Committer.ReferAtCommit(ctx, to, rowOf(set.keys.Keys(), row)); !isLeft {
				return false, err
			}
		}
	}
	return true, nil
}
