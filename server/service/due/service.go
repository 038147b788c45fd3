package due

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// supervisorJob is the name of the supervisor's background job.
	supervisorJob = "due_timers"
	// superviseEvery is how often a node checks which groups it leads, and whether the catalog has
	// changed. The cost of that does not depend on the number of tables.
	superviseEvery = 50 * time.Millisecond
	// pausePerTable spaces the passes over the catalog, so that a stream of DDL costs the same CPU time
	// with any number of tables. A timer that starts late catches up.
	pausePerTable = 50 * time.Microsecond
	// failurePause delays the replacement of a timer that has failed for an unexpected reason.
	failurePause = time.Second
	// minClockStep is the least jump of the system clock after which all timers are set again.
	minClockStep = 50 * time.Millisecond
)

// Options are the parts of a node that a Service uses. All are required.
type Options struct {
	Host    *replica.Host
	Data    *store.Store
	Oracle  replica.Oracle
	Catalog *catalog.Catalog
	// Clock returns the time that now() returns on this node. ClockRange returns the earliest and the
	// latest such time of all nodes, because the consumers of a row may be on any node.
	Clock      func() time.Time
	ClockRange func() (slowest, fastest time.Time)
	// HasListener reports whether a session on any node listens on a channel.
	HasListener func(channel string) bool
	// Publish sends one notification for each payload to the channel's listeners on all nodes.
	Publish func(channel string, payloads []string) error
	// OnAnnounced receives the delay between a due time and its notifications, once for each wake-up.
	OnAnnounced func(delay time.Duration)
	Logger      *slog.Logger
}

// fastestClock returns the time by which rows are announced first.
func (o *Options) fastestClock() time.Time {
	_, fastest := o.ClockRange()
	return fastest
}

// Service starts and stops the timers of a node.
type Service struct {
	opts   Options
	cancel context.CancelFunc
	wg     sync.WaitGroup
	wake   chan struct{}

	// indexes maps the IDs of all due and TTL indexes to their state. The appliers read the map, so
	// the supervisor replaces it as a whole. The same holds for byChannel and byStorage, which have
	// the due indexes.
	indexes   atomic.Pointer[map[schema.TableID]*trackedIndex]
	byChannel atomic.Pointer[map[string][]*trackedIndex]
	byStorage atomic.Pointer[map[schema.TableID]*trackedIndex]

	mu sync.Mutex
	// changed holds the channels whose listeners have changed since the supervisor last looked.
	changed map[string]bool
	// led is modified only by the supervisor, which therefore reads it without mu.
	led map[*replica.Group]*leadership
}

// trackedIndex is a due or TTL index of the catalog. It is replaced when its dueIndex changes.
type trackedIndex struct {
	dueIndex
	// wanted is set while the index must be watched: a due index needs a listener for that.
	wanted atomic.Bool
}

// Start starts a Service. The caller closes it before anything in the options.
func Start(o Options) *Service {
	ctx, cancel := context.WithCancel(context.Background())
	s := &Service{opts: o, wake: make(chan struct{}, 1), changed: map[string]bool{}, led: map[*replica.Group]*leadership{}}
	s.byChannel.Store(new(map[string][]*trackedIndex))
	s.indexes.Store(new(map[schema.TableID]*trackedIndex))
	s.byStorage.Store(new(map[schema.TableID]*trackedIndex))
	stop := o.Host.Background().Start(ctx, background.Job{
		Name: supervisorJob, Class: admission.Vital, Every: superviseEvery, Wake: s.wake, Run: background.Do(s.newSupervisor()),
	})
	s.cancel = func() {
		cancel()
		stop()
		s.followLeaders(ctx) // stops all timers, because ctx has ended
	}
	return s
}

// Close stops all timers and waits for them.
func (s *Service) Close() {
	s.cancel()
	s.wg.Wait()
}

// ListenersChanged tells the Service that a channel has lost its last listener, or that a session on
// any node has begun to listen on it and Publish reaches that session now. It returns at once.
func (s *Service) ListenersChanged(channel string) {
	s.mu.Lock()
	s.changed[channel] = true
	s.mu.Unlock()
	s.wakeUp()
}

func (s *Service) wakeUp() { background.Signal(s.wake) }

// Announces reports whether a channel is that of a table with a due_column. It does not block.
func (s *Service) Announces(channel string) bool {
	return (*s.byChannel.Load())[strings.TrimSuffix(channel, EastSuffix)] != nil
}

// newSupervisor returns the job that keeps the timers in line with the leaders, the listeners and the catalog.
func (s *Service) newSupervisor() func(context.Context) {
	var clocks clockWatch
	var notBefore time.Time
	rev := int64(-1)
	return func(ctx context.Context) {
		s.followLeaders(ctx)
		if s.followListeners() {
			rev = -1
		}
		for _, l := range s.led {
			l.followMoves()
		}
		if v := s.opts.Catalog.View(); v.TablesRev() != rev && (time.Now().After(notBefore) || background.IsAwaited(ctx)) {
			rev, notBefore = v.TablesRev(), time.Now().Add(time.Duration(len(v.Tables()))*pausePerTable)
			s.followCatalog(v)
		}
		s.followClocks(&clocks)
	}
}

// clockWatch has the cluster's slowest and fastest clock as of the last jump, and the time of that.
type clockWatch struct{ slowest, fastest, slowestAt, fastestAt time.Time }

// followClocks tells the timers when a clock has jumped. Timers sleep by the monotonic clock, and
// rows fall due by the wall clocks, which Round(0) selects.
func (s *Service) followClocks(w *clockWatch) {
	slowest, fastest := s.opts.ClockRange()
	slowest, fastest, now := slowest.Round(0), fastest.Round(0), time.Now()
	if w.slowestAt.IsZero() {
		*w = clockWatch{slowest, fastest, now, now}
	}
	if step := fastest.Sub(w.fastest) - now.Sub(w.fastestAt); step.Abs() > minClockStep {
		w.fastest, w.fastestAt = fastest, now
		for _, l := range s.led {
			l.eachTimer(func(t *timer) {
				t.trigger(&t.firing)
				t.trigger(&t.zoning)
			})
		}
	}
	if step := slowest.Sub(w.slowest) - now.Sub(w.slowestAt); step.Abs() > minClockStep {
		w.slowest, w.slowestAt = slowest, now
		for _, l := range s.led {
			if step < 0 {
				l.eachTimer((*timer).slowestClockFell)
			}
		}
	}
}

// followLeaders keeps one leadership for each data group that this node leads.
func (s *Service) followLeaders(ctx context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for g, l := range s.led {
		if g.Serving() != l.term || ctx.Err() != nil {
			l.stop()
			delete(s.led, g)
		}
	}
	for _, g := range s.opts.Host.Groups() {
		if term := g.Serving(); term != 0 && g.ID() != schema.SystemGroup && s.led[g] == nil && ctx.Err() == nil {
			s.led[g] = startLeadership(ctx, s, g, term)
		}
	}
}

// followListeners starts, stops or catches up the timers of the channels that have changed. It reports
// whether a timer may need another clock, which followCatalog gives it.
func (s *Service) followListeners() (zonesChanged bool) {
	s.mu.Lock()
	changed := s.changed
	s.changed = map[string]bool{}
	s.mu.Unlock()
	for channel := range changed {
		for _, x := range (*s.byChannel.Load())[channel] {
			s.setWanted(x, s.opts.HasListener(channel))
		}
		if name, isEast := strings.CutSuffix(channel, EastSuffix); isEast {
			zonesChanged = zonesChanged || slices.ContainsFunc((*s.byChannel.Load())[name], func(x *trackedIndex) bool { return x.lacksZone })
		}
	}
	return zonesChanged
}

// followCatalog tracks the indexes of a view. It leaves the timers of unchanged indexes alone.
func (s *Service) followCatalog(view *catalog.View) {
	old := *s.indexes.Load()
	indexes := make(map[schema.TableID]*trackedIndex, len(old))
	byChannel := make(map[string][]*trackedIndex, len(*s.byChannel.Load()))
	byStorage := make(map[schema.TableID]*trackedIndex, len(*s.byStorage.Load()))
	var added []*trackedIndex
	for _, t := range view.Tables() {
		for _, purpose := range []schema.IndexPurpose{schema.DueIndex, schema.TTLIndex} {
			index, ok := indexOf(t, purpose)
			if !ok || purpose == schema.TTLIndex && t.Temporary != 0 {
				continue
			}
			if purpose == schema.DueIndex && index.lacksZone && s.opts.HasListener(index.channel+EastSuffix) {
				index.clock.Zone = easternmostZone
			}
			x := old[index.id]
			if x == nil || x.dueIndex != index {
				x = &trackedIndex{dueIndex: index}
				added = append(added, x)
			}
			if indexes[x.id] = x; purpose == schema.DueIndex {
				byChannel[x.channel], byStorage[x.storage] = append(byChannel[x.channel], x), x
			}
		}
	}
	s.indexes.Store(&indexes)
	s.byChannel.Store(&byChannel)
	s.byStorage.Store(&byStorage)
	for id, x := range old {
		if indexes[id] != x {
			s.setWanted(x, false)
		}
	}
	for _, x := range added {
		s.setWanted(x, x.purpose == schema.TTLIndex || s.opts.HasListener(x.channel))
	}
}

// setWanted starts or stops watching an index in all groups. The flag is set before the groups are
// searched for shards, so the first entry of a shard that the search misses finds the flag set.
func (s *Service) setWanted(x *trackedIndex, wanted bool) {
	x.wanted.Store(wanted)
	for _, l := range s.led {
		l.update(x)
	}
}
