package replica

// resolvedPerGeneration bounds a resolvedSet, which has up to twice as many transactions.
const resolvedPerGeneration = 1 << 14

// resolvedSet has the two-phase commits that a replica has resolved lately. Only their anchor has a record
// of them. Elsewhere, a late duplicate of a prepare request would pass if its writes need no check, and would
// be applied a second time. Memory suffices, because a restart ends the connections on which it could arrive.
type resolvedSet struct{ newer, older map[TxnID]struct{} }

func (s *resolvedSet) add(txn TxnID) {
	if s.newer == nil || len(s.newer) == resolvedPerGeneration {
		s.newer, s.older = map[TxnID]struct{}{}, s.newer
	}
	s.newer[txn] = struct{}{}
}

// wasResolved reports whether the group is known to have applied a two-phase commit.
func (g *Group) wasResolved(txn TxnID) bool {
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	_, isNewer := g.m.resolved.newer[txn]
	_, isOlder := g.m.resolved.older[txn]
	return isNewer || isOlder
}
