package etcd

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/dejaq/fasti/meta/tick"
)

const (
	// probeInterval is how often a shared store checks the member that it sends requests to.
	probeInterval = 500 * time.Millisecond
	// probePatience is how long that member may take before the others are probed too.
	probePatience = 400 * time.Millisecond
	// probeGrace is how much longer it may take once another has answered. After an election all
	// members answer at about the same time, which is no reason to change.
	probeGrace = 100 * time.Millisecond
)

// endpoint is a member that can take requests.
type endpoint struct {
	client *clientv3.Client
	// address is empty for this node's own member, which is reached by function calls.
	address string
}

// route is the endpoint that takes all requests and watches for the time being.
type route struct {
	endpoint
	// abandoned ends after another route has taken over. Requests and watches end with it.
	abandoned context.Context
	abandon   context.CancelFunc
}

// client returns the client of the member that takes requests now. Callers ask again for each
// request, because the answer changes when a member fails.
func (s *Store) client() *clientv3.Client { return s.route.Load().client }

// useEndpoint sends all further requests to e. The requests on the old route get the time drain
// to finish.
func (s *Store) useEndpoint(e endpoint, drain time.Duration) {
	r := &route{endpoint: e}
	r.abandoned, r.abandon = context.WithCancel(s.closing)
	if old := s.route.Swap(r); old != nil {
		time.AfterFunc(drain, old.abandon)
	}
}

// maintainRoute keeps the route on a member that works, until the store closes.
func (s *Store) maintainRoute() {
	for {
		select {
		case <-s.closing.Done():
			return
		case <-tick.After(probeInterval):
		case <-s.suspect:
		}
		s.reachable.Store(s.chooseRoute(s.closing))
	}
}

// suspectRoute has the route checked at once, after a request has failed.
func (s *Store) suspectRoute() {
	select {
	case s.suspect <- struct{}{}:
	default:
	}
}

// Reachable reports whether the last probe reached a member that has a majority behind it. A store
// that is not shared is always reachable.
func (s *Store) Reachable() bool { return s.reachable.Load() }

// awaitRoute waits for the first member that answers, however long that takes.
func (s *Store) awaitRoute(ctx context.Context) error {
	var stoppedAt time.Time
	for !s.chooseRoute(ctx) {
		// A member that was removed while the node was down stops, and the others take its
		// requests. If nobody does, it has stopped for another reason.
		switch r := s.local.Load(); {
		case r == nil || !r.stopped():
		case stoppedAt.IsZero():
			stoppedAt = time.Now()
		case time.Since(stoppedAt) > s.opts.RetryFor:
			return errors.New("etcd: the store in " + s.opts.Dir + " stopped while it started")
		}
		if err := s.sleep(ctx, probeGrace); err != nil {
			return err
		}
	}
	return nil
}

// chooseRoute probes members and routes requests to the best one that answers. It prefers the
// node's own member, then the present route, then any other. It reports whether any answered.
//
// A probe is a linearizable read. So it fails alike on a member that is dead or frozen, has no
// leader, or cannot reach its leader in one direction.
func (s *Store) chooseRoute(ctx context.Context) bool {
	old := s.route.Load()
	candidates, preferred := s.candidates(old)
	best, answers := s.probeInOrder(ctx, candidates, preferred)
	if best < 0 {
		return false
	}
	if e := candidates[best]; old == nil || e != old.endpoint {
		var drain time.Duration
		if old != nil && e.address == "" && old.address != "" {
			drain = s.opts.RequestTimeout // the old member has not failed; ours is back
		}
		s.useEndpoint(e, drain)
		if old != nil {
			s.opts.Logger.Info("metadata requests go to another member", slog.String("member", e.String()))
		}
	}
	s.remotes.follow(answers[best].members, s.route.Load().address)
	return true
}

func (e endpoint) String() string {
	if e.address == "" {
		return "local"
	}
	return e.address
}

// candidates returns all endpoints in the order of preference. The first few of them, whose number
// it returns too, are probed in every round.
func (s *Store) candidates(current *route) (all []endpoint, preferred int) {
	var more []string
	if r := s.local.Load(); r != nil && !r.stopped() {
		all = append(all, endpoint{client: r.client})
		more = r.memberAddresses() // it may know of a member that joined after the last probe
	}
	remotes := s.remotes.endpoints(more...)
	if current != nil {
		if i := slices.Index(remotes, current.endpoint); i >= 0 {
			all = append(all, remotes[i])
			remotes = slices.Delete(remotes, i, i+1)
		}
	}
	return append(all, remotes...), len(all)
}

// probeResult is the answer of the candidate with the given index.
type probeResult struct {
	index   int
	members []Member
	err     error
}

// probeInOrder returns the index of the first candidate that answers in time, or -1, and the
// results so far by index. It probes the preferred candidates at once, and the rest only when those
// have failed or are slow.
func (s *Store) probeInOrder(ctx context.Context, candidates []endpoint, preferred int) (int, []*probeResult) {
	var probes sync.WaitGroup
	defer probes.Wait()
	ctx, cancel := context.WithTimeout(ctx, s.opts.RequestTimeout)
	defer cancel()
	incoming, results := make(chan *probeResult, len(candidates)), make([]*probeResult, len(candidates))
	started, finished := 0, 0
	startUpTo := func(n int) {
		for ; started < n; started++ {
			i := started
			probes.Go(func() {
				members, err := listMembers(ctx, candidates[i].client)
				incoming <- &probeResult{i, members, err}
			})
		}
	}
	startUpTo(preferred)
	timer := time.NewTimer(probePatience)
	defer timer.Stop()
	for best := -1; ; {
		if finished == started {
			startUpTo(len(candidates))
		}
		if finished == len(candidates) {
			return best, results
		}
		select {
		case r := <-incoming:
			results[r.index] = r
			finished++
			if r.err == nil && best < 0 && started > preferred {
				timer.Reset(probeGrace)
			}
			if r.err == nil && (best < 0 || r.index < best) {
				best = r.index
			}
			if best >= 0 && !slices.Contains(results[:min(best, preferred)], nil) {
				return best, results // no answer that is still missing would be preferred
			}
		case <-timer.C:
			if best >= 0 {
				return best, results
			}
			startUpTo(len(candidates))
		}
	}
}
