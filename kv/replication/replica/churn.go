package replica

import (
	"github.com/dejaq/fasti/meta/schema"
)

// This file counts the writes to a shard, from which the sealer judges whether a new segment is worth
// writing. The counts are only in memory.

// publishChurn runs under the machine's mu, before the shard's lastTS advances.
func (s *shard) publishChurn() {
	if s.churn == 0 {
		s.churnSince = s.lastTS
	}
	s.churn, s.addChurn = s.churn+s.addChurn, 0
}

// Churn returns at most how many rows and index entries of a changed shard have been written after a
// commit. ok is false if that is unknown. A packed part counts as one row.
func (g *Group) Churn(id schema.ShardID, after schema.Timestamp) (writes int64, ok bool) {
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	if s := g.m.shards.inUse[id]; s != nil && s.churn > 0 && s.churnSince <= after {
		return s.churn, true
	}
	return 0, false
}

// ResetChurn restarts a shard's count, if commit is still its newest one.
func (g *Group) ResetChurn(id schema.ShardID, commit schema.Timestamp) {
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	if s := g.m.shards.inUse[id]; s != nil && s.lastTS == commit {
		s.churn = 0
	}
}
