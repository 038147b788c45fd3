package cluster

import (
	"maps"

	"github.com/dejaq/fasti/meta/schema"
)

// tableMap holds the shards of all tables by storage ID. It is immutable, and nil is empty. A changed
// copy shares most buckets with the original, so a table's first shard costs about the same however
// many tables there are.
type tableMap struct {
	// The number of buckets is prime, because tables with indexes get their IDs in even steps.
	buckets [127]map[schema.TableID]*tableShards
}

// get returns the shards of a table, or nil if it has none.
func (m *tableMap) get(id schema.TableID) *tableShards {
	if m == nil {
		return nil
	}
	return m.buckets[uint(id)%uint(len(m.buckets))][id]
}

// ids yields the storage IDs in no particular order.
func (m *tableMap) ids(yield func(schema.TableID) bool) {
	for i := 0; m != nil && i < len(m.buckets); i++ {
		for id := range m.buckets[i] {
			if !yield(id) {
				return
			}
		}
	}
}

// with returns a copy in which some tables have other shards. It leaves out the tables that have none.
func (m *tableMap) with(changed map[schema.TableID]*tableShards) *tableMap {
	next := new(tableMap)
	if m != nil {
		next.buckets = m.buckets
	}
	var isCopied [len(next.buckets)]bool
	for id, t := range changed {
		i := uint(id) % uint(len(next.buckets))
		if !isCopied[i] {
			bucket := make(map[schema.TableID]*tableShards, len(next.buckets[i])+1)
			maps.Copy(bucket, next.buckets[i])
			next.buckets[i], isCopied[i] = bucket, true
		}
		if next.buckets[i][id] = t; t.empty() {
			delete(next.buckets[i], id)
		}
	}
	return next
}

// home returns the group of the first shard of a regular table. It returns 0 for other tables and for nil.
func (t *tableShards) home() schema.GroupID {
	if t == nil || len(t.keyed) == 0 {
		return 0
	}
	return t.keyed[0].firstGroup()
}
