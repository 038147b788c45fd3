package lock

import (
	"slices"

	"github.com/dejaq/fasti/executor/base/shortcut"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// Keyed describes a plan that reads only the row of one primary key, and is certain to lock that row if
// it exists. Its scan can therefore take the lock; see txn.KeyLock.
type Keyed struct {
	Scan     *physical.Scan
	Strength replica.Strength
	// IsWritten is false for SELECT … FOR UPDATE.
	IsWritten bool
}

// ByKey reports whether a whole plan is Keyed. It is not if it has another condition, a CHECK constraint, a
// trigger or a function with side effects. Those could keep PostgreSQL from waiting for the row, or have an
// effect before that wait. Errors in computing the new values are allowed to come after it.
func ByKey(plan physical.Node) (k Keyed, ok bool) {
	var table *schema.Table
	var input physical.Node
	switch n := belowProjects(plan).(type) {
	case *physical.Update:
		table, input, k = n.Table, n.Input, Keyed{Strength: replica.NoKeyUpdate, IsWritten: true}
		ok = n.Triggers == nil && n.Routing == nil && len(n.Checks) == 0 && keepsKeys(n)
	case *physical.Delete:
		table, input, k = n.Table, n.Input, Keyed{Strength: replica.Update, IsWritten: true}
		ok = n.Triggers == nil && n.Routing == nil
	case *physical.Lock:
		r := n.Rows[0]
		table, input, k = r.Table, n.Input, Keyed{Strength: replica.Strength(r.Strength)}
		ok = len(n.Rows) == 1 && n.Count == nil && n.Offset == nil && r.Wait == physical.WaitForLock && r.Strength >= physical.NoKeyUpdate
	}
	if !ok {
		return k, false
	}
	if k.Scan, ok = belowProjects(input).(*physical.Scan); !ok || k.Scan.Table.Storage() != table.Storage() || !hasOnlyKey(k.Scan) {
		return k, false
	}
	physical.EachExpr(plan, func(e expr.Expr) { ok = ok && expr.EffectOf(e) < expr.Raises })
	return k, ok
}

func belowProjects(n physical.Node) physical.Node {
	if p, ok := n.(*physical.Project); ok {
		return belowProjects(p.Input)
	}
	return n
}

// hasOnlyKey reports whether a scan fixes the whole primary key, and has no other condition.
func hasOnlyKey(n *physical.Scan) bool {
	columns := len(n.Table.Key)
	if n.Sample != nil || n.Index != 0 || len(n.KeySpans) != 1 || !shortcut.LockAsRead.Allows(n.Table) {
		return false
	}
	conds := n.KeySpans[0]
	for i, c := range conds {
		if c.Key != i || c.Op != physical.KeyEqual || c.Cond < 0 || c.IsInexact || c.IsFed {
			return false
		}
	}
	return len(conds) == columns && len(n.Filter) == columns
}

// keepsKeys reports whether an Update leaves the columns alone whose change needs the strongest lock. A
// statement that took the weaker lock first could deadlock with a holder of FOR KEY SHARE.
func keepsKeys(n *physical.Update) bool {
	t := n.Table
	columns := slices.Concat(t.Key, t.PartitionBy)
	if t.Sliced() {
		columns = append(columns, t.Time)
	}
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Referable() {
			for _, k := range x.Keys {
				columns = append(columns, k.Column)
			}
		}
	}
	// The input has the locator, and then the new value of each column.
	return !slices.ContainsFunc(columns, func(c int) bool { return !isStored(n.Input, 1+c, c) })
}

// isStored reports whether an output column of n is the unchanged value of the table's column with an ordinal.
func isStored(n physical.Node, position, ordinal int) bool {
	switch n := n.(type) {
	case *physical.Scan:
		return n.Columns[position] == ordinal
	case *physical.Project:
		c, ok := n.Exprs[position].(expr.Column)
		return ok && isStored(n.Input, c.Index, ordinal)
	}
	return false
}
