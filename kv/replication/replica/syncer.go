package replica

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/replication/wal"
)

// answer has the messages that a group's Raft wants sent once the log is durable up to a position.
// Most of them go back to the group itself.
type answer struct {
	d     *driver
	msgs  []*pb.Message
	after wal.Position
}

// syncer syncs the log for one worker and delivers the answers that wait for that. Raft needs them
// in order, so only the goroutine that has claimed the syncer does this work. That is the syncer's
// own goroutine, or the caller of a commit that is alone.
type syncer struct {
	h    *Host
	wake chan struct{} // of capacity 1
	// yields says that appends to followers may be waiting for the goroutines that send them.
	yields atomic.Bool

	mu sync.Mutex
	// waiting is bounded by the budgets of proposals and by Raft's limits on messages in flight.
	waiting []answer
	claimed bool

	spare []answer // belongs to the goroutine with the claim
}

// add queues answers until the log is durable up to a position.
func (s *syncer) add(answers []answer, after wal.Position) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range answers {
		a.after = after
		s.waiting = append(s.waiting, a)
	}
	s.wakeIfNeeded()
}

func (s *syncer) wakeIfNeeded() {
	if !s.claimed && len(s.waiting) > 0 {
		background.Signal(s.wake)
	}
}

// claim reports whether the caller has taken over the syncer's work. None of the worker's groups
// makes progress until the caller has done that work, so it must not wait for anything meanwhile.
// In particular it must already have its timestamp, because the oracle may need the log.
func (s *syncer) claim() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	wasFree := !s.claimed
	s.claimed = true
	return wasFree
}

func (s *syncer) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.claimed = false
	s.wakeIfNeeded()
}

// run is the syncer's goroutine.
func (s *syncer) run() {
	for {
		select {
		case <-s.h.ctx.Done():
			return
		case <-s.wake:
		}
		if s.yields.Swap(false) {
			// The runtime runs the goroutine that was woken last, and the sync would keep its processor.
			// The followers' syncs should overlap with this one, so their messages must leave first.
			runtime.Gosched()
		}
		if s.claim() {
			s.serve(briefBytes)
		}
	}
}

// serveAsCaller is serve on the goroutine of a commit. That goroutine has nothing else to do, so it
// applies larger entries than the syncer's own.
func (s *syncer) serveAsCaller() {
	defer func() {
		// A session recovers from panics, but the node must not go on with a half-applied entry.
		if p := recover(); p != nil {
			go panic(fmt.Sprintf("%v\n%s", p, debug.Stack()))
			select {}
		}
	}()
	s.serve(bulkBytes)
}

// serve syncs the log, delivers the waiting answers and releases the claim. If they are all for one
// group, it also applies the commits that have become durable, up to applyBytes.
func (s *syncer) serve(applyBytes int) {
	s.mu.Lock()
	answers := s.waiting
	s.waiting = s.spare
	s.mu.Unlock()

	var driven *Group
	oneGroup := true
	for _, a := range answers {
		oneGroup = oneGroup && a.d == answers[0].d
	}
	for _, a := range answers {
		if err := s.h.opts.Log.Sync(a.after); err != nil {
			s.h.fatal(fmt.Errorf("sync the log: %w", err))
			break // every later sync fails too, so nothing more is ever answered
		}
		own := a.d.sendToOthers(a.msgs)
		switch add := func(in *letters) { in.msgs = append(in.msgs, own...) }; {
		case len(own) == 0:
		case !oneGroup:
			a.d.post(add)
		case a.d.takeTurn(add, true):
			driven = a.d.g
		}
	}
	clear(answers)
	s.spare = answers[:0]
	s.release()
	if driven != nil {
		driven.applyBrief(applyBytes)
	}
}

// sendToOthers sends the messages for other replicas, and returns those for this one.
func (d *driver) sendToOthers(msgs []*pb.Message) (own []*pb.Message) {
	own = msgs[:0]
	for _, m := range msgs {
		if m.GetTo() == d.g.log.Replica {
			own = append(own, m)
		} else {
			d.send(m)
		}
	}
	return own
}
