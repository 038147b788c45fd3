package statement

import (
	"github.com/dejaq/fasti/executor/operator/lock"
	"github.com/dejaq/fasti/kv/txn"
)

// keyLockOf returns nil unless a plan locks one row by its key, and is run as it stands. Such a statement does
// not restart when that row has changed.
func (r *Runner) keyLockOf(p *Plan) *txn.KeyLock {
	if p.knowsKeyLock {
		return p.keyLock
	}
	p.knowsKeyLock = true
	if !p.Writes && p.Locks == "" || p.Plan == nil || p.needsSession() || p.Copy != nil {
		return nil
	}
	if k, ok := lock.ByKey(p.Plan); ok {
		catalog, definitions := r.Engine.Catalog, p.definitions
		p.keyLock = &txn.KeyLock{
			Table: k.Scan.Table, Strength: k.Strength, IsWritten: k.IsWritten,
			IsPlanCurrent: func() bool { return catalog.View().DefinitionsRev() == definitions },
		}
	}
	return p.keyLock
}
