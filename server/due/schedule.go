package due

import (
	"container/heap"

	"github.com/dejaq/fasti/meta/schema"
)

// alarm says that a shard has no unannounced entry that is due before a time.
type alarm struct {
	shard schema.ShardID
	at    int64
}

// schedule is a min-heap with at most one alarm for each shard.
type schedule struct {
	alarms   []alarm
	position map[schema.ShardID]int
}

// lower makes sure that a shard has an alarm at a time or earlier.
func (s *schedule) lower(shard schema.ShardID, at int64) {
	if i, ok := s.position[shard]; !ok && at != never {
		heap.Push(s, alarm{shard, at})
	} else if ok && at < s.alarms[i].at {
		s.alarms[i].at = at
		heap.Fix(s, i)
	}
}

// earliest returns the time of the first alarm, or never.
func (s *schedule) earliest() int64 {
	if len(s.alarms) == 0 {
		return never
	}
	return s.alarms[0].at
}

// takeReached removes and returns the alarms up to and including a time.
func (s *schedule) takeReached(reached int64) (alarms []alarm) {
	for s.earliest() <= reached {
		alarms = append(alarms, s.alarms[0])
		heap.Pop(s)
	}
	return alarms
}

// Len implements heap.Interface.
func (s *schedule) Len() int { return len(s.alarms) }

// Less implements heap.Interface.
func (s *schedule) Less(i, j int) bool { return s.alarms[i].at < s.alarms[j].at }

// Swap implements heap.Interface.
func (s *schedule) Swap(i, j int) {
	s.alarms[i], s.alarms[j] = s.alarms[j], s.alarms[i]
	s.position[s.alarms[i].shard], s.position[s.alarms[j].shard] = i, j
}

// Push implements heap.Interface.
func (s *schedule) Push(x any) {
	a, _ := x.(alarm)
	if s.position == nil {
		s.position = map[schema.ShardID]int{}
	}
	s.position[a.shard] = len(s.alarms)
	s.alarms = append(s.alarms, a)
}

// Pop implements heap.Interface. It returns nil, because takeReached has read the alarm already.
func (s *schedule) Pop() any {
	last := len(s.alarms) - 1
	delete(s.position, s.alarms[last].shard)
	s.alarms = s.alarms[:last]
	return nil
}
