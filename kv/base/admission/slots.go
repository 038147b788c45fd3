package admission

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxExtraSlots bounds the slots that are added to a limit.
	maxExtraSlots = 256
	// One slot in lowerLaneEvery goes to a lower lane, so that no lane starves (A5).
	lowerLaneEvery = 8
	// A statement that has waited for maxOvertaken is served next even among impatient clients (A5).
	maxOvertaken = time.Second
)

// A lane is a queue of waiting statements, in the order of their arrival.
type lane uint8

const (
	underwayLane lane = iota
	// rareLane has the statements that found no other of their kind waiting. A crowd thus does not delay
	// the programs that have nothing to do with it.
	rareLane
	commonLane
	lanes
)

// slotClaim is a task's place in a set of slots. It changes only under the mutex of those.
type slotClaim struct {
	hasSlot, isQueued atomic.Bool
	// granted gets a token when the wait is over. It is nil until the task first waits.
	granted chan struct{}
	lane    lane
	kind    uint64
	// since is when the task began to wait, or got its slot.
	since time.Duration
}

// slots bounds how many statements do something at once, and orders those that wait.
type slots struct {
	controller *Controller
	// limit is the usual number of slots. With fillsIdleCores, poll adds extra ones.
	limit          int
	fillsIdleCores bool
	// lasts is how long a claim keeps its slot while others wait.
	lasts time.Duration

	mu    sync.Mutex
	extra int
	// fastest estimates how long a lease keeps its slot without load. It is 0 until one has waited for another node.
	fastest time.Duration
	holders []*slotClaim // oldest first
	// The lanes have at most one entry for each session and each forwarded statement.
	lanes   [lanes][]*slotClaim
	kinds   map[uint64]int // counts the waiters outside underwayLane
	grants  uint
	wasRare bool // the last waiter from a lower lane came from rareLane
	polling bool // a call of poll is scheduled
	stats   SlotStats
}

// waitForSlot returns when a claim has a slot, or with the cause if ctx ends first.
func (s *slots) waitForSlot(ctx context.Context, w *slotClaim) error {
	select {
	case <-w.granted:
		if ctx.Err() == nil {
			return nil
		}
		s.release(w)
		return context.Cause(ctx)
	case <-ctx.Done():
	}
	if !s.abandon(w) { // it has got a slot meanwhile
		<-w.granted
		s.release(w)
	}
	return context.Cause(ctx)
}

// takeOrQueue reports whether a claim has got a slot at once. Otherwise the caller calls waitForSlot.
func (s *slots) takeOrQueue(w *slotClaim, ticket Ticket) bool {
	now := s.controller.now()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.hasRoom() && s.stats.Waiting == 0 {
		s.give(w, now)
		return true
	}
	if w.granted == nil {
		w.granted = make(chan struct{}, 1)
	}
	if s.kinds == nil {
		s.kinds = map[uint64]int{}
	}
	w.isQueued.Store(true)
	w.lane, w.kind, w.since = underwayLane, ticket.Kind, now
	if !ticket.IsUnderway {
		if s.kinds[w.kind]++; s.kinds[w.kind] == 1 {
			w.lane = rareLane
		} else {
			w.lane = commonLane
		}
	}
	s.lanes[w.lane] = append(s.lanes[w.lane], w)
	s.stats.Waiting++
	if !s.polling {
		s.polling = true
		time.AfterFunc(pollEvery, s.poll)
	}
	return false
}

// release passes the slot of a claim on, if it has one.
func (s *slots) release(w *slotClaim) {
	if !w.hasSlot.Load() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.Index(s.holders, w); i >= 0 {
		s.free(i)
	}
	if s.stats.Waiting > 0 {
		s.dispatch(s.controller.now())
	}
}

// abandon takes a claim out of its queue, and reports whether it was still there.
func (s *slots) abandon(w *slotClaim) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !w.isQueued.Load() {
		return false
	}
	s.dequeue(w.lane, slices.Index(s.lanes[w.lane], w), s.controller.now())
	s.stats.Abandoned++
	s.controller.NoteAbandoned()
	return true
}

func (s *slots) hasRoom() bool { return len(s.holders) < s.limit+s.extra }

func (s *slots) give(w *slotClaim, now time.Duration) {
	w.since = now
	w.hasSlot.Store(true)
	s.holders = append(s.holders, w)
}

func (s *slots) free(i int) {
	s.holders[i].hasSlot.Store(false)
	s.holders = slices.Delete(s.holders, i, i+1)
}

// dispatch gives the free slots to waiting statements.
func (s *slots) dispatch(now time.Duration) {
	for s.stats.Waiting > 0 && s.hasRoom() {
		from, i := s.nextLane(), 0
		// If the queue is longer than the clients' patience, each of them gives up just before its turn, and
		// no work gets done. The newest statements still have the time to succeed.
		if queue := s.lanes[from]; from != underwayLane && now-queue[0].since < maxOvertaken && s.controller.impatience.lasts(now) {
			i = len(queue) - 1
		}
		w := s.dequeue(from, i, now)
		s.give(w, now)
		w.granted <- struct{}{}
	}
}

// nextLane chooses a lane that is not empty. The two lower lanes alternate.
func (s *slots) nextLane() lane {
	lower := rareLane
	if len(s.lanes[rareLane]) == 0 || s.wasRare && len(s.lanes[commonLane]) > 0 {
		lower = commonLane
	}
	s.grants++
	if len(s.lanes[underwayLane]) > 0 && (s.grants%lowerLaneEvery != 0 || len(s.lanes[lower]) == 0) {
		return underwayLane
	}
	s.wasRare = lower == rareLane
	return lower
}

func (s *slots) dequeue(from lane, i int, now time.Duration) *slotClaim {
	queue := s.lanes[from]
	w := queue[i]
	if i == 0 {
		queue[0], s.lanes[from] = nil, queue[1:]
	} else {
		s.lanes[from] = slices.Delete(queue, i, i+1)
	}
	if from != underwayLane {
		if s.kinds[w.kind]--; s.kinds[w.kind] == 0 {
			delete(s.kinds, w.kind)
		}
	}
	w.isQueued.Store(false)
	s.stats.Waiting--
	s.stats.Waits++
	s.stats.Waited += now - w.since
	return w
}

// poll upholds A4 and A6 while statements wait, because not every statement that blocks steps aside.
// A read from the disk, for one, cannot know that it will miss all caches.
func (s *slots) poll() {
	idleCores := 0
	if s.fillsIdleCores {
		idleCores = s.controller.idleCores()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.controller.now()
	if idleCores > 0 && s.stats.Waiting > 0 {
		s.extra = min(s.extra+max(idleCores, s.extra/4), maxExtraSlots)
	} else if s.fillsIdleCores {
		s.extra -= (s.extra + 3) / 4
	}
	for len(s.holders) > 0 && now-s.holders[0].since >= s.lasts {
		s.free(0)
	}
	s.dispatch(now)
	if s.polling = s.stats.Waiting > 0 || s.fillsIdleCores && s.extra > 0; s.polling {
		time.AfterFunc(pollEvery, s.poll)
	}
}
