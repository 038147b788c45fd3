package due

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// superviseEvery is how often a node checks which groups it leads, and which tables have a
	// due_column. Both are in memory.
	superviseEvery = 50 * time.Millisecond
	// failurePause delays the replacement of a timer that has failed for an unexpected reason.
	failurePause = time.Second
)

// Options are the parts of a node that a Service uses. All are required.
type Options struct {
	Host    *replica.Host
	Data    *store.Store
	Oracle  replica.Oracle
	Catalog *catalog.Catalog
	// HasListener reports whether a session on any node listens on a channel.
	HasListener func(channel string) bool
	// Publish sends one notification for each payload to the channel's listeners on all nodes.
	Publish func(channel string, payloads []string) error
	// OnAnnounced receives the delay between a due time and its notifications, once for each wake-up.
	OnAnnounced func(delay time.Duration)
	Logger      *slog.Logger
}

// Service starts and stops the timers of a node.
type Service struct {
	opts   Options
	cancel context.CancelFunc
	wg     sync.WaitGroup
	wake   chan struct{}

	mu sync.Mutex
	// listened holds the channels with a LISTEN that the supervisor has not handled yet.
	listened map[string]bool
}

// timerKey identifies a timer. A timer is replaced when any part of its key changes.
type timerKey struct {
	index dueIndex
	group *replica.Group
	term  uint64
}

// running is the supervisor's handle of a timer.
type running struct {
	timer *timer
	stop  context.CancelFunc
	ended chan struct{}
}

// Start starts a Service. The caller closes it before anything in the options.
func Start(o Options) *Service {
	ctx, cancel := context.WithCancel(context.Background())
	s := &Service{opts: o, cancel: cancel, wake: make(chan struct{}, 1), listened: map[string]bool{}}
	s.wg.Go(func() { s.supervise(ctx) })
	return s
}

// Close stops all timers and waits for them.
func (s *Service) Close() {
	s.cancel()
	s.wg.Wait()
}

// Listened tells the Service that a session on any node has begun to listen on a channel, and that
// Publish reaches that session now. It returns at once.
func (s *Service) Listened(channel string) {
	s.mu.Lock()
	s.listened[channel] = true
	s.mu.Unlock()
	signal(s.wake)
}

// signal wakes the goroutine that waits on a channel of capacity 1.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (s *Service) supervise(ctx context.Context) {
	timers := map[timerKey]running{}
	var view *catalog.View
	var indexes []dueIndex
	tick := time.NewTicker(superviseEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		case <-tick.C:
		}
		if v := s.opts.Catalog.View(); view == nil || v.TablesRev() != view.TablesRev() {
			view, indexes = v, indexes[:0]
			for _, t := range v.Tables() {
				if x, ok := dueIndexOf(t); ok {
					indexes = append(indexes, x)
				}
			}
		}
		s.reconcile(ctx, timers, indexes)
	}
}

// reconcile makes timers hold exactly the timers that this node must run.
func (s *Service) reconcile(ctx context.Context, timers map[timerKey]running, indexes []dueIndex) {
	s.mu.Lock()
	listened := s.listened
	s.listened = map[string]bool{}
	s.mu.Unlock()

	wanted := map[timerKey]bool{}
	for _, x := range indexes {
		if !s.opts.HasListener(x.channel) {
			continue
		}
		for _, g := range s.opts.Host.Groups() {
			if term := g.Serving(); term != 0 && g.ID() != schema.SystemGroup {
				wanted[timerKey{x, g, term}] = true
			}
		}
	}
	for key, r := range timers {
		keep := wanted[key]
		select {
		case <-r.ended:
			keep = false
		default:
		}
		if !keep {
			r.stop()
			delete(timers, key)
		} else if listened[key.index.channel] {
			signal(r.timer.catchUpWanted)
		}
	}
	for key := range wanted {
		if _, ok := timers[key]; !ok {
			timers[key] = s.startTimer(ctx, key)
		}
	}
}

func (s *Service) startTimer(ctx context.Context, key timerKey) running {
	ctx, cancel := context.WithCancel(ctx)
	r := running{timer: newTimer(&s.opts, key), stop: cancel, ended: make(chan struct{})}
	s.wg.Go(func() {
		defer close(r.ended)
		err := r.timer.run(ctx)
		if ctx.Err() != nil || errors.Is(err, errTableChanged) || errors.Is(err, replica.ErrNotLeader) {
			return
		}
		s.opts.Logger.Warn("failed to announce due rows; trying again", slog.String("channel", key.index.channel),
			slog.Uint64("group", uint64(key.group.ID())), slog.Any("error", err))
		select {
		case <-ctx.Done():
		case <-time.After(failurePause):
		}
	})
	return r
}
