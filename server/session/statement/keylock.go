package statement

import (
	"context"

	"github.com/dejaq/fasti/executor/operator/lock"
	"github.com/dejaq/fasti/kv/txn"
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

// keyLockFacts returns which of locksOneRow and mayLockAhead hold for a plan.
func (r *Runner) keyLockFacts(p *Plan) facts {
	if r.keyLockOf(p) == nil {
		return 0
	}
	// Other nodes know nothing of the tables that this transaction has created or changed.
	isKnown := r.tx.frame.isFromClient && r.tx.catalog == nil && r.Engine.DB.AllowsLockAhead()
	// Run repeats these checks with the catalog of the snapshot. If they fail only then, the error releases the lock.
	return locksOneRow | mayLockAhead.when(isKnown && !r.KeepsSnapshot() && !r.IsReadOnly() && r.Authorize(p.Prepared) == nil)
}

// nextStatementByKey is nextStatement for the mode snapshotWithLock.
func (r *Runner) nextStatementByKey(ctx context.Context, t *txn.Txn, p *Plan) error {
	key := p.keyLock.plan.Key(r.tx.frame.params, r.ValuesNow().Zone)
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
