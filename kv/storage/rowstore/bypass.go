package rowstore

import (
	"time"

	"github.com/dejaq/fasti/meta/schema"
)

// The versions of a large transaction bypass the journals, so its shards have to leave the directory. The
// writer would evict each journal in one go, which stops the group. So the leader does that beforehand,
// in short steps between the commits.

// bypassFor is how long after the last step of such a transaction its shards are not admitted again.
const bypassFor = time.Second

// bypassedShards are the shards that a large transaction keeps out of the directory. Group.Lock guards it.
type bypassedShards struct {
	shards map[schema.ShardID]bool
	until  time.Time
}

func (b *bypassedShards) add(id schema.ShardID) {
	if b.shards == nil {
		b.shards = map[schema.ShardID]bool{}
	}
	b.shards[id] = true
	b.prolong()
}

func (b *bypassedShards) prolong() { b.until = time.Now().Add(bypassFor) }

func (b *bypassedShards) has(id schema.ShardID) bool {
	if time.Now().After(b.until) {
		b.shards = nil
	}
	return b.shards[id]
}

// MakeWay takes one short step towards removing the shards from the directory that a transaction will
// bypass. size is the sum of JournaledBytes for its chunks. MakeWay reports whether it has to be called
// again, and takes the lock itself.
func (g *Group) MakeWay(size int64, isWritten func(schema.ShardID) bool) (more bool, err error) {
	g.Lock()
	defer g.Unlock()
	bulk := &bulkVersions{g: g, size: size}
	for _, id := range g.s.dir.Shards(g.id) {
		if j := g.journal.Shard(id); j != nil && isWritten(id) && bulk.bypassesJournal(j.JournalBytes()) {
			g.bypassed.add(id)
			if more, err = j.LeaveGradually(); more || err != nil {
				return more, err
			}
		}
	}
	return false, nil
}
