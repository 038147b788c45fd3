package replica

import (
	"cmp"
	"slices"
	"sort"

	"github.com/dejaq/fasti/meta/schema"
)

// shardOrder lists the shards of a group in the order of their IDs. Scans and background jobs ask
// about thousands of neighbouring shards. In the map, each of those lookups misses the processor's
// cache once a table has some ten thousand shards, which took half the time of a full scan.
type shardOrder []orderedShard

// orderedShard repeats the fields of a shard that such walks need.
type orderedShard struct {
	id     schema.ShardID
	lastTS schema.Timestamp
	shard  *shard
}

// find returns the position at which a shard is or would be.
func (o shardOrder) find(id schema.ShardID) (at int, ok bool) {
	at = sort.Search(len(o), func(i int) bool { return o[i].id.Compare(id) >= 0 })
	return at, at < len(o) && o[at].id == id
}

// findNear is find for a shard that is probably at a given position.
func (o shardOrder) findNear(id schema.ShardID, guess int) (at int, ok bool) {
	if guess < len(o) && o[guess].id == id {
		return guess, true
	}
	return o.find(id)
}

// ofTable returns the shards of a table.
func (o shardOrder) ofTable(table schema.TableID) shardOrder {
	from, _ := slices.BinarySearchFunc(o, table, func(s orderedShard, t schema.TableID) int { return cmp.Compare(s.id.Table, t) })
	o = o[from:]
	return o[:sort.Search(len(o), func(i int) bool { return o[i].id.Table != table })]
}

// addShards adds shards that the machine does not have yet, and sorts its argument. It merges from
// the end, so shards that sort last cost nothing extra.
func (m *machine) addShards(fresh ...*shard) {
	slices.SortFunc(fresh, func(a, b *shard) int { return a.id.Compare(b.id) })
	old := len(m.order)
	m.order = slices.Grow(m.order, len(fresh))[:old+len(fresh)]
	for i, s := range slices.Backward(fresh) {
		at, _ := m.order[:old].find(s.id)
		copy(m.order[at+i+1:], m.order[at:old])
		m.order[at+i], old = orderedShard{s.id, s.lastTS, s}, at
		m.shards[s.id] = s
	}
}

// removeShards removes shards from the machine's memory.
func (m *machine) removeShards(ids []schema.ShardID) {
	for _, id := range ids {
		if at, ok := m.order.find(id); ok {
			m.order[at].shard = nil
		}
		delete(m.shards, id)
	}
	m.order = slices.DeleteFunc(m.order, func(s orderedShard) bool { return s.shard == nil })
}
