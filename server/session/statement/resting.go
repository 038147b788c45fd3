package statement

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/physical"
)

// Closed operators are kept for the next run of their plan. Sessions that share a plan also share its operators, if
// those need nothing of a session. A run takes the ones that were closed last, so a few sets serve any number of
// clients and stay in the processor's cache.
//
// All kept operators share one budget, because a pool of idle connections would otherwise fill the node's memory.

// restingSlot holds the closed operators of one plan. It is safe for concurrent use.
type restingSlot struct {
	// bytes is the size of one set of operators.
	bytes int64
	// isUsed is set by each run, and cleared by the search for operators to evict.
	isUsed atomic.Bool

	mu sync.Mutex
	// idle has the longest idle set first.
	idle []restingSet
	// places is how many sets the budget has charged. A running set keeps its place.
	places int
}

// restingSet is one set of operators, with the session that has run it last.
type restingSet struct {
	operators
	user *Plans
}

func newRestingSlot(n physical.Node) *restingSlot { return &restingSlot{bytes: restingBytes(n)} }

// take removes the set that was closed last. s may be nil.
func (s *restingSlot) take() (o operators, ok bool) {
	if s == nil {
		return o, false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	last := len(s.idle) - 1
	if last < 0 {
		return o, false
	}
	o = s.idle[last].operators
	s.idle = slices.Delete(s.idle, last, last+1)
	return o, true
}

// put adds a set, and reports whether the caller has to charge a new place for it.
func (s *restingSlot) put(set restingSet) (needsPlace bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.idle = append(s.idle, set); len(s.idle) <= s.places {
		s.isUsed.Store(true)
		return false
	}
	s.places++
	return true
}

// evict takes one place away.
func (s *restingSlot) evict() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.places--; len(s.idle) > s.places {
		s.idle = slices.Delete(s.idle, 0, 1)
	}
}

// forget drops the sets that a session has run last, because they still refer to it and to its parameters.
func (s *restingSlot) forget(user *Plans) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.idle = slices.DeleteFunc(s.idle, func(set restingSet) bool { return set.user == user }); len(s.idle) == 0 {
		s.isUsed.Store(false)
	}
}

// restingBudget has the places of a node, in the order in which they are considered for eviction.
type restingBudget struct {
	mu sync.Mutex
	// places lists a slot once for each of its places.
	places []*restingSlot
	bytes  int64
}

// add charges a place, and evicts those that have not been used lately until all fit into limit.
func (b *restingBudget) add(s *restingSlot, limit int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.places, b.bytes = append(b.places, s), b.bytes+s.bytes
	for spared := len(b.places); b.bytes > limit; spared-- {
		oldest := b.places[0]
		b.places[0], b.places = nil, b.places[1:]
		if oldest.isUsed.Swap(false) && spared > 0 {
			b.places = append(b.places, oldest)
			continue
		}
		oldest.evict()
		b.bytes -= oldest.bytes
	}
}

// slotOf returns the slot in which the session keeps the operators of a plan, or nil if it has none yet.
func (ps *Plans) slotOf(p *Plan) *restingSlot {
	if p.commonSlot != nil {
		return p.commonSlot
	}
	return ps.resting[p.Prepared]
}

// rest keeps the operators of a plan.
func (ps *Plans) rest(p *Plan, o operators) {
	s := ps.resting[p.Prepared]
	if s == nil {
		for old := range ps.resting {
			if len(ps.resting) < idleMost {
				break
			}
			ps.forgetOperators(old)
		}
		if s = p.commonSlot; s == nil {
			s = newRestingSlot(p.Plan)
		}
		if ps.resting == nil {
			ps.resting = map[*planner.Prepared]*restingSlot{}
		}
		ps.resting[p.Prepared] = s
	}
	if e := ps.runner.Engine; s.put(restingSet{o, ps}) {
		e.resting.add(s, e.PlanMemory.Limit()/2)
	}
}

func (ps *Plans) forgetOperators(p *planner.Prepared) {
	if s := ps.resting[p]; s != nil {
		s.forget(ps)
		delete(ps.resting, p)
	}
}

func (ps *Plans) forgetAllOperators() {
	for p := range ps.resting {
		ps.forgetOperators(p)
	}
}

// needsNoSession reports whether the operators of a plan reach their session only through the op.Context and the
// transaction, which each run replaces.
func (r *Runner) needsNoSession(p *Plan) bool {
	if p.Plan == nil || p.needsSession() || p.ChangesSettings || p.Copy != nil {
		return false
	}
	if !p.Writes {
		return !physical.ReadsVirtual(p.Plan)
	}
	// Triggers, foreign keys, continuous aggregates and loads keep state in the session.
	x := p.footprint()
	return x != nil && x.Referring == nil && p.WrittenRollups == nil && newQueryLoad(r, p) == nil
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
