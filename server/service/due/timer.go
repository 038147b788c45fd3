package due

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/dejaq/fasti/meta/schema"
)

const (
	// maxOverdueBytes bounds the keys of entries that were committed already due and wait to be
	// looked up. Beyond it, their spans are read from the earliest such entry on.
	maxOverdueBytes = 256 << 10
	// maxSleep keeps the time until a distant alarm within the range of a time.Duration.
	maxSleep = 24 * time.Hour
	// The search for a run's next entry looks at windows of time that begin with firstWindow and
	// grow eightfold. Beyond lastWindow it looks at all that remains. See nextAlarm.
	firstWindow  = 16 * time.Millisecond
	lastWindow   = time.Hour
	searchBudget = 250 * time.Microsecond
)

// timer announces the due rows of one table in one group, during one term of its leader. It has
// goroutines only while it works.
type timer struct {
	reader
	owner     *leadership
	announced valueSet
	// ctx ends when the timer is stopped or has failed.
	ctx    context.Context
	cancel context.CancelFunc

	mu                            sync.Mutex // guards the following fields, which the group's applier writes too
	firing, catchingUp, reminding task
	zoning                        task
	zones                         zonePasses
	// wakeUp triggers firing at the earliest alarm. It is nil before the first one.
	wakeUp *time.Timer
	// reached is the time up to which the timer has read the index, or is reading it.
	reached  int64
	schedule schedule
	// overdue lists new entries at or before reached. overdueKeys holds their keys.
	overdue     []overdueEntry
	overdueKeys []byte
	// recent and locked say which rows the next reminder has to look at.
	recent recentRows
	locked lockedRows
	// reminder triggers reminding. It is nil unless a reminder is scheduled.
	reminder *time.Timer
}

type overdueEntry struct {
	shard schema.ShardID
	key   []byte
}

// task is one of a timer's activities. The triggers that arrive during a run share the next run.
type task struct {
	run             func(context.Context) error
	wanted, running bool
}

// startTimer starts a timer. The caller must pass it all entries that are reported from now on. Each
// entry is then either passed to the timer or in the store by the time of its first read barrier.
func startTimer(l *leadership, index dueIndex) *timer {
	t := &timer{reader: reader{opts: &l.service.opts, index: index, group: l.group}, owner: l}
	t.ctx, t.cancel = context.WithCancel(l.ctx)
	// Rows that are due by now are left to the first catch-up.
	t.reached, t.recent = t.now(), recentRows{from: never, to: math.MinInt64}
	scheduled := false
	t.firing.run = func(ctx context.Context) error {
		var err error
		if !scheduled {
			scheduled, err = true, l.inTurn(ctx, t.scheduleShards)
		}
		for err == nil && t.dueOrSleep() {
			err = t.fire(ctx)
		}
		return err
	}
	noteEarlierLocks := sync.OnceFunc(t.noteEarlierLocks) // not now, because the applier may be the caller
	t.catchingUp.run = func(ctx context.Context) error {
		noteEarlierLocks()
		return l.inTurn(ctx, t.catchUp)
	}
	t.reminding.run, t.zoning.run = t.remind, t.announceInZones
	t.trigger(&t.firing)
	t.trigger(&t.catchingUp)
	return t
}

// stop ends the timer without waiting for its tasks. No task starts after it has returned.
func (t *timer) stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cancel()
	if t.wakeUp != nil {
		t.wakeUp.Stop()
	}
	if t.reminder != nil {
		t.reminder.Stop()
	}
	if t.zones.wakeUp != nil {
		t.zones.wakeUp.Stop()
	}
}

// trigger makes sure that a run of a task begins after the call.
func (t *timer) trigger(k *task) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.triggerLocked(k)
}

func (t *timer) triggerLocked(k *task) {
	if k.wanted = true; k.running || t.ctx.Err() != nil {
		return
	}
	k.running = true
	t.owner.service.wg.Go(func() {
		for t.takeTrigger(k) {
			if err := k.run(t.ctx); err != nil {
				t.owner.replace(t, err)
				return
			}
		}
	})
}

// takeTrigger reports whether a task has to run again. If not, its goroutine must end.
func (t *timer) takeTrigger(k *task) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	k.running, k.wanted = k.wanted, false
	return k.running
}

// now returns the greatest due time that has been reached on any node.
func (t *timer) now() int64 { return t.index.clock.Reached(t.opts.fastestClock().UnixMicro()) }

// scheduleShards sets the first alarms of each shard that exists. It runs before the first fire.
func (t *timer) scheduleShards(ctx context.Context) error {
	return t.read(ctx, func(s *snapshot) error {
		for _, shard := range t.group.OwnShards(t.index.storage) {
			if err := t.setAlarms(s, span{shard: shard.ID}, t.reached); err != nil {
				return err
			}
		}
		return nil
	})
}

// entryAdded runs in the group's applier.
func (t *timer) entryAdded(shard schema.ShardID, key, by []byte, at int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if at <= t.reached && len(t.overdueKeys) < maxOverdueBytes {
		t.overdueKeys = append(t.overdueKeys, key...)
		t.overdue = append(t.overdue, overdueEntry{shard, t.overdueKeys[len(t.overdueKeys)-len(key):]})
		t.triggerLocked(&t.firing)
		return
	}
	if at < t.schedule.earliest() {
		t.triggerLocked(&t.firing)
	}
	t.schedule.lower(shard, t.index.spanKey(by), at)
}

// dueOrSleep reports whether there is something to announce. If not, it schedules the next wake-up.
func (t *timer) dueOrSleep() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	next := t.schedule.earliest()
	micros := t.index.clock.UnixMicros(next) - t.opts.fastestClock().UnixMicro()
	switch wait := time.Duration(min(micros, maxSleep.Microseconds())) * time.Microsecond; {
	case t.ctx.Err() != nil:
	case len(t.overdue) > 0 || micros <= 0:
		return true
	case next == never:
	case t.wakeUp == nil:
		t.wakeUp = time.AfterFunc(wait, func() { t.trigger(&t.firing) })
	default:
		t.wakeUp.Reset(wait)
	}
	return false
}

// fire announces the entries that have fallen due, and sets the next alarms of their spans.
func (t *timer) fire(ctx context.Context) error {
	t.mu.Lock()
	previous, reached := t.reached, t.now()
	alarms, overdue := t.schedule.takeReached(reached), t.overdue
	t.reached, t.overdue, t.overdueKeys = reached, nil, nil
	t.mu.Unlock()

	unsettled := t.firstUnsettled(0)
	return t.read(ctx, func(s *snapshot) error {
		out := t.newAnnouncer()
		for _, e := range overdue {
			if err := t.announceEntry(ctx, s, out, e, reached); err != nil {
				return err
			}
		}
		addedOverdue := out.added
		for _, a := range alarms {
			err := s.eachValue(a.span, a.at, reached+1, func(by []byte) (bool, error) {
				t.noteAnnounced(a.shard, by, reached)
				return t.index.hasBy, out.add(ctx, by)
			})
			if err != nil {
				return err
			}
		}
		if err := out.flush(ctx); err != nil {
			return err
		}
		if out.added > 0 {
			t.remindOf(unsettled, reached)
		}
		if out.added > addedOverdue {
			t.reportDelay(alarms, previous)
		}
		for _, a := range alarms {
			if err := t.setAlarms(s, a.span, reached); err != nil {
				return err
			}
		}
		return nil
	})
}

// setAlarms sets the alarm for a span's first entry after reached. A span that turns out to have too many
// values is split, and gets an alarm for each part.
func (t *timer) setAlarms(s *snapshot, x span, reached int64) error {
	from, next, values := x.from, int64(never), 0
	err := s.eachRun(x, func(r run, at int64) (_ bool, err error) {
		if at <= reached {
			if at, err = t.nextAlarm(s, r, reached); err != nil {
				return false, err
			}
		}
		t.mu.Lock()
		defer t.mu.Unlock()
		// Each busy value should begin a span; see eachRun. The split comes first, so that the new span does
		// not take over the alarm of the one before it.
		if r.by != from && (values >= t.schedule.valuesPerSpan() || from == "") {
			t.schedule.split(x.shard, r.by)
			t.schedule.lower(x.shard, from, next)
			from, next, values = r.by, never, 0
		}
		next, values = min(next, at), values+1
		return true, nil
	})
	t.setAlarm(x.shard, from, next)
	return err
}

func (t *timer) setAlarm(shard schema.ShardID, spanKey string, at int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.schedule.lower(shard, spanKey, at)
}

// noteAnnounced lets the reminders find the entries of an encoded due_by value that were due at reached.
func (t *timer) noteAnnounced(shard schema.ShardID, by []byte, reached int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.schedule.noteAnnounced(shard, t.index.spanKey(by), reached)
}

// announceEntry announces an entry that was committed already due, if it still exists.
func (t *timer) announceEntry(ctx context.Context, s *snapshot, out *announcer, e overdueEntry, reached int64) error {
	at, by, _, err := t.index.split(e.key)
	if err != nil {
		return err
	}
	if at > reached { // the system clock has been set back
		t.setAlarm(e.shard, t.index.spanKey(by), at)
		return nil
	}
	if t.noteAnnounced(e.shard, by, reached); out.has(by) {
		return nil
	}
	if exists, err := s.has(e.shard, e.key); !exists || err != nil {
		return err
	}
	return out.add(ctx, by)
}

// nextAlarm returns the time of a run's first entry after reached, or an earlier time.
//
// The future of a busy queue is full of removed entries, because each lease adds an entry that the
// acknowledgement removes. Stepping over all of them at every wake-up would take long. The search
// therefore gives up when it has used its budget, and continues when the searched time has passed.
func (t *timer) nextAlarm(s *snapshot, r run, reached int64) (int64, error) {
	began, clock, from := time.Now(), t.opts.fastestClock(), reached+1
	for window := firstWindow; window < lastWindow; window *= 8 {
		to := max(from, t.index.clock.Reached(clock.Add(window).UnixMicro())+1)
		if at, err := s.first(r, from, to); at != never || err != nil {
			return at, err
		}
		if from = to; time.Since(began) > searchBudget {
			return from, nil
		}
	}
	return s.first(r, from, never)
}
