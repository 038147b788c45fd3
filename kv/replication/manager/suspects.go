package manager

import (
	"context"
	"time"

	"github.com/dejaq/fasti/kv/replication/replica"
)

// A reading of all waits serves a node's waiters for freshPerEdge for each of its edges, and at most for
// maxFresh. So a small graph is read for nearly every question, and a large one costs a bounded share of a core.
const freshPerEdge, maxFresh = 100 * time.Microsecond, 250 * time.Millisecond

// suspects knows which sessions may be part of a deadlock. Only those ask the manager, whose search would
// otherwise take n steps for each of n sessions that queue for one row.
type suspects struct {
	gather func(context.Context) []Edge

	turn     chan struct{} // holds a token during a question, and guards the fields below
	sessions map[replica.SessionID]int
	// The reading answers the questions that were asked before freshUntil.
	freshUntil time.Time
}

func (s *suspects) init(gather func(context.Context) []Edge) {
	s.gather, s.turn = gather, make(chan struct{}, 1)
}

// includes reports whether a session may be on a cycle. It returns false if ctx ends.
func (s *suspects) includes(ctx context.Context, waiter replica.SessionID) bool {
	asked := time.Now()
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return false
	}
	if !asked.Before(s.freshUntil) {
		began := time.Now()
		edges := s.gather(ctx)
		if ctx.Err() != nil {
			return false
		}
		s.sessions = behindCycles(edges)
		s.freshUntil = began.Add(min(time.Duration(len(edges))*freshPerEdge, maxFresh))
	}
	return s.sessions[waiter] > 0
}

// behindCycles returns a positive number for each session that is on a cycle, or that a cycle waits for.
// It removes the sessions that nobody waits for, until there is none.
func behindCycles(edges []Edge) (waiters map[replica.SessionID]int) {
	g, waiters := newGraph(edges), map[replica.SessionID]int{}
	for _, e := range edges {
		waiters[e.Blocker]++
	}
	var unawaited []replica.SessionID
	for session := range g.from {
		if waiters[session] == 0 {
			unawaited = append(unawaited, session)
		}
	}
	for ; len(unawaited) > 0; unawaited = unawaited[1:] {
		for _, e := range g.from[unawaited[0]] {
			if waiters[e.Blocker]--; waiters[e.Blocker] == 0 {
				unawaited = append(unawaited, e.Blocker)
			}
		}
	}
	return waiters
}
