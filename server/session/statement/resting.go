package statement

import (
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/physical"
)

// A session keeps the operators of its plans for their next runs. The operators of all sessions share one budget,
// because a pool of idle connections would otherwise fill the node's memory with them.

// restingSlot holds the operators of one plan of one session. Another session may empty it at any time.
type restingSlot struct {
	mu        sync.Mutex
	operators operators // their root is nil while they run
	isEvicted bool
	// isUsed is set by each run, and cleared by the search for a slot to evict.
	isUsed atomic.Bool
	bytes  int64
}

func (s *restingSlot) evict() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.operators, s.isEvicted = operators{}, true
	s.isUsed.Store(false)
}

// put reports false if the slot has been evicted. s may be nil.
func (s *restingSlot) put(o operators) bool {
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.isEvicted {
		s.operators = o
		s.isUsed.Store(true)
	}
	return !s.isEvicted
}

// restingBudget has the slots of a node, in the order in which they are considered for eviction.
type restingBudget struct {
	mu    sync.Mutex
	slots []*restingSlot
	bytes int64
}

// add charges a slot, and evicts those that have not been used lately until all fit into limit.
func (b *restingBudget) add(s *restingSlot, limit int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.slots, b.bytes = append(b.slots, s), b.bytes+s.bytes
	for spared := len(b.slots); b.bytes > limit; spared-- {
		oldest := b.slots[0]
		b.slots[0], b.slots = nil, b.slots[1:]
		if oldest.isUsed.Swap(false) && spared > 0 {
			b.slots = append(b.slots, oldest)
			continue
		}
		oldest.evict()
		b.bytes -= oldest.bytes
	}
}

// restingOperators are the slots of a session, at most idleMost.
type restingOperators map[*planner.Prepared]*restingSlot

// take removes the operators of a plan from their slot, which stays charged.
func (m restingOperators) take(p *planner.Prepared) (o operators, ok bool) {
	if s := m[p]; s != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		o, s.operators = s.operators, operators{}
	}
	return o, o.root != nil
}

func (m restingOperators) forget(p *planner.Prepared) {
	if s := m[p]; s != nil {
		s.evict()
		delete(m, p)
	}
}

func (m restingOperators) forgetAll() {
	for p := range m {
		m.forget(p)
	}
}

// rest keeps the operators of a plan.
func (ps *Plans) rest(p *planner.Prepared, o operators) {
	if ps.resting[p].put(o) {
		return
	}
	if ps.resting == nil {
		ps.resting = restingOperators{}
	}
	for old := range ps.resting {
		if len(ps.resting) < idleMost {
			break
		}
		ps.resting.forget(old)
	}
	s := &restingSlot{operators: o, bytes: restingBytes(p.Plan)}
	ps.resting[p] = s
	ps.runner.Engine.resting.add(s, ps.runner.Engine.PlanMemory.Limit()/2)
}

// restingBytes estimates the memory of a plan's closed operators, which op.Reusable bounds.
func restingBytes(n physical.Node) int64 {
	bytes := int64(4 << 10)
	switch n.(type) {
	case nil:
		return bytes
	case *physical.Join, *physical.Sort, *physical.Window, *physical.Aggregate:
		bytes = 16 << 10
	}
	for _, in := range n.Inputs() {
		bytes += restingBytes(in)
	}
	return bytes
}
