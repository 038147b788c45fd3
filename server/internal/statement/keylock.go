package statement

import (
	"github.com/dejaq/fasti/executor/lock"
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

// mayLockAsRead reports whether the scan of a statement may replace the statement's snapshot. Only a
// statement that could restart at a snapshot of its own allows that.
func mayLockAsRead(req Request, how *Opening) bool {
	isOwnStatement := req.Origin&(FromClient|FromFunction) != 0 && req.Plan == nil && !req.KeepsSnapshot
	return isOwnStatement && how.Lifetime == WithinRun && how.ReplaceTxn == nil
}
