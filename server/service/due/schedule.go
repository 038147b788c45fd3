package due

import (
	"container/heap"
	"maps"
	"math"
	"slices"
	"sort"

	"github.com/dejaq/fasti/meta/schema"
)

// maxSpans bounds the spans of a timer beyond the first one of each shard. Each takes about 100 bytes.
const maxSpans = 1 << 15

// span is the entries of a shard whose encoded due_by values are in [from, to). An empty bound is open. In
// an index that begins with the due time, a shard is a single span.
type span struct {
	shard    schema.ShardID
	from, to string
}

// alarm says that a span has no unannounced entry that is due before a time.
type alarm struct {
	span
	at int64
}

// slot is the state of a span. It ends where the next slot of its shard begins.
type slot struct {
	shard schema.ShardID
	from  string
	at    int64
	// announced is the highest due time up to which the span has had an announcement.
	announced int64
	position  int // in the heap, unless at is never
}

// schedule divides shards into spans, and keeps a min-heap of their alarms.
type schedule struct {
	shards map[schema.ShardID][]*slot // ascending; the first one begins with ""
	heap   slotHeap
	// splits is the number of slots beyond the first one of each shard.
	splits int
	// coarseness says that a span is split only after 2^coarseness values.
	coarseness int
}

// find returns the slots of a shard, and the position of the one that has a value.
func (s *schedule) find(shard schema.ShardID, by string) (slots []*slot, i int) {
	if slots = s.shards[shard]; slots == nil {
		if s.shards == nil {
			s.shards = map[schema.ShardID][]*slot{}
		}
		slots = []*slot{{shard: shard, at: never, announced: math.MinInt64}}
		s.shards[shard] = slots
	}
	return slots, sort.Search(len(slots), func(i int) bool { return slots[i].from > by }) - 1
}

// lower makes sure that the span of a value has an alarm at a time or earlier.
func (s *schedule) lower(shard schema.ShardID, by string, at int64) {
	if at != never {
		slots, i := s.find(shard, by)
		s.lowerSlot(slots[i], at)
	}
}

func (s *schedule) lowerSlot(x *slot, at int64) {
	switch before := x.at; {
	case at >= before:
	case before == never:
		x.at = at
		heap.Push(&s.heap, x)
	default:
		x.at = at
		heap.Fix(&s.heap, x.position)
	}
}

// noteAnnounced records that a value was announced for its entries up to a due time.
func (s *schedule) noteAnnounced(shard schema.ShardID, by string, reached int64) {
	slots, i := s.find(shard, by)
	slots[i].announced = max(slots[i].announced, reached)
}

// announcedSince returns the spans that have had an announcement for a due time or a later one.
func (s *schedule) announcedSince(from int64) (spans []span) {
	for _, slots := range s.shards {
		for i, x := range slots {
			if x.announced >= from {
				spans = append(spans, spanAt(slots, i))
			}
		}
	}
	return spans
}

func spanAt(slots []*slot, i int) span {
	if i+1 == len(slots) {
		return span{slots[i].shard, slots[i].from, ""}
	}
	return span{slots[i].shard, slots[i].from, slots[i+1].from}
}

// valuesPerSpan returns after how many values a span should be split.
func (s *schedule) valuesPerSpan() int { return 1 << s.coarseness }

// split begins a new span at a value. Both parts keep the alarm, which may be for either.
func (s *schedule) split(shard schema.ShardID, by string) {
	if s.splits >= maxSpans {
		s.coarsen()
	}
	slots, i := s.find(shard, by)
	if slots[i].from == by {
		return
	}
	x := &slot{shard: shard, from: by, at: never, announced: slots[i].announced}
	s.lowerSlot(x, slots[i].at)
	s.shards[shard], s.splits = slices.Insert(slots, i+1, x), s.splits+1
}

// forgetIdle forgets the shards in which nothing waits, and which no reminder needs. Those of a sliced queue
// would otherwise pile up.
func (s *schedule) forgetIdle(remindsFrom int64) {
	maps.DeleteFunc(s.shards, func(_ schema.ShardID, slots []*slot) bool {
		isIdle := !slices.ContainsFunc(slots, func(x *slot) bool { return x.at != never || x.announced >= remindsFrom })
		if isIdle {
			s.splits -= len(slots) - 1
		}
		return isIdle
	})
}

// coarsen joins each pair of spans.
func (s *schedule) coarsen() {
	for shard, slots := range s.shards {
		var kept []*slot
		for pair := range slices.Chunk(slots, 2) {
			if kept = append(kept, pair[0]); len(pair) == 1 {
				break
			}
			if pair[1].at != never {
				heap.Remove(&s.heap, pair[1].position)
			}
			s.lowerSlot(pair[0], pair[1].at)
			pair[0].announced, s.splits = max(pair[0].announced, pair[1].announced), s.splits-1
		}
		s.shards[shard] = kept
	}
	s.coarseness = min(s.coarseness+1, maxCoarseness)
}

// maxCoarseness bounds the values that a wake-up passes in one span before it divides that again.
const maxCoarseness = 12

// earliest returns the time of the first alarm, or never.
func (s *schedule) earliest() int64 {
	if len(s.heap) == 0 {
		return never
	}
	return s.heap[0].at
}

// takeReached removes and returns the alarms up to and including a time.
func (s *schedule) takeReached(reached int64) (alarms []alarm) {
	for s.earliest() <= reached {
		x := s.heap[0]
		alarms = append(alarms, alarm{spanAt(s.find(x.shard, x.from)), x.at})
		heap.Pop(&s.heap)
		x.at = never
	}
	return alarms
}

// slotHeap implements heap.Interface.
type slotHeap []*slot

func (h slotHeap) Len() int           { return len(h) }
func (h slotHeap) Less(i, j int) bool { return h[i].at < h[j].at }

func (h slotHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].position, h[j].position = i, j
}

func (h *slotHeap) Push(v any) {
	x, _ := v.(*slot)
	x.position, *h = len(*h), append(*h, x)
}

// Pop returns nil, because its callers know the slot already.
func (h *slotHeap) Pop() any {
	last := len(*h) - 1
	(*h)[last], *h = nil, (*h)[:last]
	return nil
}
