package statement

import (
	"context"

	"github.com/dejaq/fasti/executor/lock"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/vector"
)

// keyLock is what a plan keeps if it locks one row by its key. Such a statement does not restart when
// that row has changed; see txn.KeyLock.
type keyLock struct {
	plan lock.Keyed
	txn.KeyLock
}

// keyLockOf returns nil unless a plan is lock.Keyed, and is run as it stands.
func (r *Runner) keyLockOf(p *Plan) *keyLock {
	if p.knowsKeyLock {
		return p.keyLock
	}
	p.knowsKeyLock = true
	if !p.Writes && p.Locks == "" || p.Plan == nil || p.needsSession() || p.Copy != nil {
		return nil
	}
	if k, ok := lock.ByKey(p.Plan); ok {
		catalog, definitions := r.Engine.Catalog, p.definitions
		p.keyLock = &keyLock{k, txn.KeyLock{
			Table: k.Scan.Table, Strength: k.Strength, IsWritten: k.IsWritten,
			IsPlanCurrent: func() bool { return catalog.View().DefinitionsRev() == definitions },
		}}
	}
	return p.keyLock
}

// mayLockAsRead reports whether the scan of a statement may replace the statement's snapshot. Only a
// statement that could restart at a snapshot of its own allows that.
func mayLockAsRead(req Request, how *Opening) bool {
	isOwnStatement := req.Origin&(FromClient|FromFunction) != 0 && req.Plan == nil && !req.KeepsSnapshot
	return isOwnStatement && how.Lifetime == WithinRun && how.ReplaceTxn == nil
}

// keyToLockAhead returns the key of the row that a statement may lock while it takes its snapshot, or nil.
func (r *Runner) keyToLockAhead(t *txn.Txn, p *Plan) []vector.Datum {
	f := &r.tx.frame
	// Other nodes know nothing of the tables that this transaction has created or changed.
	if !f.mayLockAhead || !t.Early || !f.runsToEnd(p) || r.tx.catalog != nil || !r.Engine.DB.AllowsLockAhead() {
		return nil
	}
	// Run repeats these checks with the catalog of the snapshot. If they fail only then, the error releases the lock.
	k := r.keyLockOf(p)
	if k == nil || r.KeepsSnapshot() || r.IsReadOnly() || r.Authorize(p.Prepared) != nil {
		return nil
	}
	return k.plan.Key(f.params, r.ValuesNow().Zone)
}

// nextPlanned is nextStatement for a statement with a plan.
func (r *Runner) nextPlanned(ctx context.Context, t *txn.Txn, p *Plan) error {
	key := r.keyToLockAhead(t, p)
	if key == nil {
		return r.nextStatement(ctx, t)
	}
	if err := r.host.FinishScans(ctx); err != nil {
		return err
	}
	err := t.StatementByKey(ctx, &p.keyLock.KeyLock, key)
	r.advanceExpiry()
	return err
}
