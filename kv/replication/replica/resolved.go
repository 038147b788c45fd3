package replica

// This file keeps a participant from applying a two-phase commit twice. A late duplicate of the prepare
// request would pass if its writes need no check, so the participant has to remember the commit.

// resolvedPerGeneration bounds a resolvedSet, which has up to twice as many transactions.
const resolvedPerGeneration = 1 << 14

// resolvedSet has the commits that a replica has lately resolved without storing a record, as the leaders
// of earlier releases may ask. It is only in memory, and so misses the commits that came with a snapshot.
type resolvedSet struct{ newer, older map[TxnID]struct{} }

func (s *resolvedSet) add(txn TxnID) {
	if s.newer == nil || len(s.newer) == resolvedPerGeneration {
		s.newer, s.older = map[TxnID]struct{}{}, s.newer
	}
	s.newer[txn] = struct{}{}
}

// wasResolved reports whether the group is known to have applied a two-phase commit.
func (cm *Committer) wasResolved(txn TxnID) bool {
	g := cm.g
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	_, isNewer := g.m.resolved.newer[txn]
	_, isOlder := g.m.resolved.older[txn]
	return isNewer || isOlder
}
