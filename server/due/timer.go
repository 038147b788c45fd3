package due

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// maxOverdueBytes bounds the keys of entries that were committed already due and wait to be
	// looked up. Beyond it, their shards are read from the earliest such entry on.
	maxOverdueBytes = 256 << 10
	// maxSleep bounds a sleep, so that the timer notices when the system clock is set forward.
	maxSleep = time.Second
	// The search for a shard's next entry looks at windows of time that begin with firstWindow and
	// grow eightfold. Beyond lastWindow it looks at all that remains. See nextAlarm.
	firstWindow  = 16 * time.Millisecond
	lastWindow   = time.Hour
	searchBudget = 250 * time.Microsecond
)

var errTableChanged = errors.New("the table's due index has changed")

// timer announces the due rows of one table in one group, during one term of its leader.
type timer struct {
	opts *Options
	timerKey
	wake, catchUpWanted chan struct{}
	announced           valueSet
	// codec is required by a scanner, although index entries are read without it.
	codec atomic.Pointer[mvcc.Codec]

	mu sync.Mutex // guards the following fields, which the group's applier writes too
	// reached is the time up to which the timer has read the index, or is reading it.
	reached  int64
	schedule schedule
	// overdue lists new entries at or before reached. overdueKeys holds their keys.
	overdue     []overdueEntry
	overdueKeys []byte
}

type overdueEntry struct {
	shard schema.ShardID
	key   []byte
}

func newTimer(o *Options, key timerKey) *timer {
	return &timer{opts: o, timerKey: key, wake: make(chan struct{}, 1), catchUpWanted: make(chan struct{}, 1)}
}

// now returns the greatest due time that has been reached.
func (t *timer) now() int64 { return t.index.clock.Reached(time.Now().UnixMicro()) }

// run works until ctx ends or something fails. It always returns an error.
func (t *timer) run(ctx context.Context) error {
	// Rows due up to start are left to the first catch-up. The watch begins before anything is read,
	// so each entry is either reported or in the store by the time of the first read barrier.
	start := t.now()
	t.reached = start
	defer t.group.WatchIndex(t.index.id, t.entryAdded)()
	all, ctx := errgroup.WithContext(ctx)
	all.Go(func() error { return t.keepCatchingUp(ctx) })
	all.Go(func() error {
		if err := t.scheduleShards(ctx, start); err != nil {
			return err
		}
		for t.sleep(ctx) {
			if err := t.fire(ctx); err != nil {
				return err
			}
		}
		return ctx.Err()
	})
	return all.Wait()
}

// scheduleShards sets an alarm just after start for each shard that exists.
func (t *timer) scheduleShards(ctx context.Context, start int64) error {
	return t.read(ctx, func(*snapshot) error {
		shards := t.group.Shards(t.index.storage)
		t.mu.Lock()
		defer t.mu.Unlock()
		for i := range shards {
			t.schedule.lower(shards[i].ID, start+1)
		}
		return nil
	})
}

// entryAdded runs in the group's applier.
func (t *timer) entryAdded(shard schema.ShardID, key []byte) {
	at, _, err := t.index.dueTime(key)
	if err != nil || shard.Table != t.index.storage {
		return // the table is being rewritten, and its new storage gets a new timer
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if at <= t.reached && len(t.overdueKeys) < maxOverdueBytes {
		t.overdueKeys = append(t.overdueKeys, key...)
		t.overdue = append(t.overdue, overdueEntry{shard, t.overdueKeys[len(t.overdueKeys)-len(key):]})
		signal(t.wake)
		return
	}
	if at < t.schedule.earliest() {
		signal(t.wake)
	}
	t.schedule.lower(shard, at)
}

// sleep waits until there is something to announce, and reports whether ctx is still live.
func (t *timer) sleep(ctx context.Context) bool {
	for ctx.Err() == nil {
		t.mu.Lock()
		next, overdue := t.schedule.earliest(), len(t.overdue) > 0
		t.mu.Unlock()
		micros := t.index.clock.UnixMicros(next) - time.Now().UnixMicro()
		if overdue || micros <= 0 {
			return true
		}
		var alarm <-chan time.Time
		if next != never {
			alarm = time.After(time.Duration(min(micros, maxSleep.Microseconds())) * time.Microsecond)
		}
		select {
		case <-ctx.Done():
		case <-t.wake:
		case <-alarm:
		}
	}
	return false
}

// fire announces the entries that have fallen due, and sets the next alarms of their shards.
func (t *timer) fire(ctx context.Context) error {
	t.mu.Lock()
	previous, reached := t.reached, t.now()
	alarms, overdue := t.schedule.takeReached(reached), t.overdue
	t.reached, t.overdue, t.overdueKeys = reached, nil, nil
	t.mu.Unlock()

	return t.read(ctx, func(s *snapshot) error {
		out := t.newAnnouncer()
		for _, e := range overdue {
			if err := t.announceEntry(ctx, s, out, e, reached); err != nil {
				return err
			}
		}
		addedOverdue := out.added
		for _, a := range alarms {
			err := s.eachValue(a.shard, a.at, reached+1, func(by []byte) (bool, error) { return t.index.hasBy, out.add(ctx, by) })
			if err != nil {
				return err
			}
		}
		if err := out.flush(ctx); err != nil {
			return err
		}
		if out.added > addedOverdue {
			t.reportDelay(alarms, previous)
		}
		for _, a := range alarms {
			next, err := t.nextAlarm(s, a.shard, reached)
			if err != nil {
				return err
			}
			t.setAlarm(a.shard, next)
		}
		return nil
	})
}

func (t *timer) setAlarm(shard schema.ShardID, at int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.schedule.lower(shard, at)
}

// announceEntry announces an entry that was committed already due, if it still exists.
func (t *timer) announceEntry(ctx context.Context, s *snapshot, out *announcer, e overdueEntry, reached int64) error {
	at, by, _, err := t.index.split(e.key)
	if err != nil || out.has(by) {
		return err
	}
	if at > reached { // the system clock has been set back
		t.setAlarm(e.shard, at)
		return nil
	}
	if exists, err := s.has(e.shard, e.key); !exists || err != nil {
		return err
	}
	return out.add(ctx, by)
}

// nextAlarm returns the time of a shard's first entry after reached, or an earlier time.
//
// The future of a busy queue is full of removed entries, because each lease adds an entry that the
// acknowledgement removes. Stepping over all of them at every wake-up would take long. The search
// therefore gives up when it has used its budget, and continues when the searched time has passed.
func (t *timer) nextAlarm(s *snapshot, shard schema.ShardID, reached int64) (int64, error) {
	began, from := time.Now(), reached+1
	for window := firstWindow; window < lastWindow; window *= 8 {
		to := max(from, t.index.clock.Reached(began.Add(window).UnixMicro())+1)
		if at, err := s.first(shard, from, to); at != never || err != nil {
			return at, err
		}
		if from = to; time.Since(began) > searchBudget {
			return from, nil
		}
	}
	return s.first(shard, from, never)
}

// read calls f with a snapshot that has every commit which was acknowledged before the call.
func (t *timer) read(ctx context.Context, f func(*snapshot) error) error {
	for {
		ts, rev, err := t.opts.Oracle.Now(ctx, 1)
		if err != nil {
			return err
		}
		// The rows of a table that was dropped or truncated are removed only later.
		view, err := t.opts.Catalog.WaitRev(ctx, rev)
		if err != nil {
			return err
		}
		table := view.Stored(t.index.storage)
		if x, ok := dueIndexOf(table); !ok || x != t.index {
			return errTableChanged
		}
		if err := t.group.ReadBarrier(ctx, ts); errors.Is(err, replica.ErrTooOld) {
			continue
		} else if err != nil {
			return err
		}
		if t.codec.Load() == nil {
			codec, err := mvcc.NewCodec(table)
			if err != nil {
				return err
			}
			t.codec.Store(codec)
		}
		// No transaction holds the horizon back for the timer. The store's snapshot keeps what is there
		// now, so it is enough that no version at ts has been collected yet. It is lazy because taking
		// it would wait for a busy queue's deferred writes.
		stored := t.opts.Data.Mark().NewLazySnapshot(func(id schema.GroupID) bool { return id == t.group.ID() }, ts)
		if t.group.Horizon() > ts {
			if err := stored.Close(); err != nil {
				return err
			}
			continue
		}
		scanner, err := mvcc.NewCachedScanner(stored, t.opts.Host.ShardCache().View(), t.codec.Load(), ts, false)
		if err != nil {
			return errors.Join(err, stored.Close())
		}
		scanner.StepOver(t.opts.Host.Gaps())
		err = f(&snapshot{index: &t.index, group: t.group.ID(), scanner: scanner})
		return errors.Join(err, scanner.Close(), stored.Close())
	}
}
