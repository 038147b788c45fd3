package replica

import (
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// These limits keep the change logs of a group below one MiB.
const (
	maxLoggedChanges = 32   // for each shard
	maxLoggedShards  = 1024 // for each group
)

// AllTimes is the span of a change whose times are unknown.
var AllTimes = mvcc.TimeSpan{First: math.MinInt64, Last: math.MaxInt64}

// ShardChange says that commits up to Newest may have changed the rows of a shard in Times.
type ShardChange struct {
	Shard  schema.ShardID
	Times  mvcc.TimeSpan
	Newest schema.Timestamp
}

// Changes appends what commits above since may have changed in the shards of a table. The caller
// passes a read barrier first. The result depends on what this replica remembers, but it always
// covers every applied change.
func (g *Group) Changes(dst []ShardChange, table schema.TableID, since schema.Timestamp) []ShardChange {
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	g.m.shards.eachAfter(table, since, func(s *shardState, used *shard) {
		log := &changeLog{unknownTS: s.lastTS}
		if used != nil && used.changes != nil {
			log = used.changes
		}
		if log.unknownTS > since {
			dst = append(dst, ShardChange{s.id, AllTimes, log.unknownTS})
		}
		for _, c := range log.entries {
			if c.newest > max(since, log.unknownTS) {
				dst = append(dst, ShardChange{s.id, c.times, c.newest})
			}
		}
	})
	return dst
}

// changeLog records which times the commits to a shard have affected. It exists only in memory. In
// a shard without a log, every commit may have affected every time.
type changeLog struct {
	// unknownTS is the newest commit that may have affected times which no entry has.
	unknownTS schema.Timestamp
	entries   []loggedChange // in the order in which they were applied
}

// loggedChange covers one or more commits. The zero value covers none.
type loggedChange struct {
	times  mvcc.TimeSpan
	newest schema.Timestamp
}

func (c loggedChange) merge(o loggedChange) loggedChange {
	if c.newest == 0 {
		return o
	}
	return loggedChange{c.times.Union(o.times), max(c.newest, o.newest)}
}

// add appends an entry. In a full log it first merges the two neighbours whose combined span is the
// smallest relative to their age. Recent commits thus stay precise, and so does a late row that is
// far from the rows committed around it.
func (l *changeLog) add(c loggedChange) {
	if len(l.entries) == maxLoggedChanges {
		const second = 1000 << schema.LogicalBits
		best, least := 0, math.Inf(1)
		for i := range len(l.entries) - 1 {
			m := l.entries[i].merge(l.entries[i+1])
			width, age := uint64(m.times.Last-m.times.First), c.newest-min(c.newest, m.newest)
			if cost := float64(width) / float64(age+second); cost < least {
				best, least = i, cost
			}
		}
		l.entries[best] = l.entries[best].merge(l.entries[best+1])
		l.entries = slices.Delete(l.entries, best+1, best+2)
	}
	l.entries = append(l.entries, c)
}

// noteTimes notes the times of the iterator's current write, until the entry is published.
func (s *shard) noteTimes(it *mvcc.Writes, ts schema.Timestamp) {
	if !it.Write.ChangesRow() {
		return
	}
	if times, ok := it.Times(); ok {
		s.addChange = s.addChange.merge(loggedChange{times, ts})
	} else {
		s.addUnknownTS = max(s.addUnknownTS, ts)
	}
}

// loggedShards lists the shards of a group that have a change log. When it is full, the shard that
// has been listed longest loses its log.
type loggedShards struct {
	ring []*shard
	next int
}

// publish moves what noteTimes has noted into the shard's log. The shard's lastTS must not include
// the entry yet.
func (l *loggedShards) publish(s *shard) {
	// A commit of index entries needs the log too. Otherwise it would pass for a change of all rows.
	if s.changes == nil && (s.addChange.newest != 0 || s.addTS != 0 && s.addUnknownTS == 0) {
		s.changes = &changeLog{unknownTS: s.lastTS}
		if len(l.ring) < maxLoggedShards {
			l.ring = append(l.ring, s)
		} else {
			l.ring[l.next].changes = nil
			l.ring[l.next], l.next = s, (l.next+1)%maxLoggedShards
		}
	}
	if s.changes != nil {
		s.changes.unknownTS = max(s.changes.unknownTS, s.addUnknownTS)
		if s.addChange.newest != 0 {
			s.changes.add(s.addChange)
		}
	}
	s.addChange, s.addUnknownTS = loggedChange{}, 0
}
