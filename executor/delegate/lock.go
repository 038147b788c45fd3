package delegate

import (
	"errors"
	"slices"

	"github.com/dejaq/fasti/executor"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/limit"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/planner/physical"
)

// leaderLock stands for a Lock with SKIP LOCKED and a LIMIT, in a statement that is not delegated as a whole.
// If another node leads the table, that node searches and locks; see txn.Txn.DelegateLock.
type leaderLock struct {
	node    *physical.Lock
	plan    *Plan
	txn     *executor.Bound
	version string
	wanted  *op.Demand
	local   op.Operator

	q *op.Context
	// rows is local or remote. It is nil until the first Next if the run may be delegated.
	rows   op.Operator
	remote remote
	// isUsed says that an earlier run has closed local.
	isUsed bool
}

// LocksAtLeader returns an executor.Env.LockAtLeader for operators that run in t. version is the release of this node.
func LocksAtLeader(t *executor.Bound, version string) func(*physical.Lock, *op.Demand, op.Operator) op.Operator {
	return func(n *physical.Lock, wanted *op.Demand, local op.Operator) op.Operator {
		if len(n.Rows) != 1 || n.Rows[0].Wait != physical.SkipLocked || n.Count == nil || n.Offset != nil || !isSelfContained(n.Input) {
			return local
		}
		p := Analyze(&physical.Limit{Input: n, Count: n.Count})
		if p == nil || p.staysHere || p.CallsNextval || p.UsesRandom || len(p.Footprint.Storages) != 1 {
			return local
		}
		p.onlyLocks = true
		return &leaderLock{node: n, plan: p, txn: t, version: version, wanted: wanted, local: local}
	}
}

// isSelfContained reports whether a part of a plan needs only parameters from the rest.
func isSelfContained(n physical.Node) bool {
	switch n.(type) {
	case *physical.Scan, *physical.Project, *physical.Filter, *physical.Sort, *physical.Gather, *physical.Append, *physical.Choose:
		return !slices.ContainsFunc(n.Inputs(), func(in physical.Node) bool { return !isSelfContained(in) })
	}
	return false
}

func (l *leaderLock) Open(q *op.Context) error {
	l.q, l.rows = q, nil
	if l.plan.MayDelegate() && l.txn.MayDelegateLock(&l.plan.Footprint) {
		return nil
	}
	return l.openLocal()
}

func (l *leaderLock) openLocal() error {
	l.rows = l.local
	return l.local.Open(l.q)
}

func (l *leaderLock) Next() (*vector.Batch, error) {
	if l.rows == nil {
		if err := l.begin(); err != nil {
			return nil, err
		}
	}
	return l.rows.Next()
}

// begin delegates the run if the consumer is certain to take all rows, which only its first call tells.
func (l *leaderLock) begin() error {
	count, err := limit.Wanted(l.q, l.node.Count, nil)
	if err != nil {
		return err
	}
	if count > vector.MaxRows || int64(l.wanted.Of(int(count))) < count || !l.txn.MayDelegateLock(&l.plan.Footprint) {
		return l.openLocal()
	}
	l.remote = remote{plan: l.plan, txn: l.txn.Txn, version: l.version, q: l.q}
	err = l.remote.run()
	if _, isDeclined := errors.AsType[*txn.DeclinedError](err); isDeclined {
		return l.openLocal()
	}
	l.rows = &l.remote
	return l.q.Explain(err)
}

// Reusable reports whether the local operators are.
func (l *leaderLock) Reusable() bool { return op.CanReuse(l.local) }

func (l *leaderLock) Close() error {
	defer func() { l.rows, l.remote, l.isUsed = nil, remote{}, true }()
	if l.rows != l.local && l.isUsed { // it has not been opened since its last Close
		return l.remote.Close()
	}
	return errors.Join(l.remote.Close(), l.local.Close())
}
