package due

import (
	"context"
	"time"
)

const (
	// remindEvery is the pause between two reminders. It bounds how long a row that has become
	// available waits for its notification, and how often a value is repeated.
	remindEvery = 400 * time.Millisecond
	// clockMargin is how long a row must have been due on all nodes for its announcement to be the
	// last one. It covers the clocks' drift, and the jumps that are below minClockStep.
	clockMargin = 200 * time.Millisecond
	// jumpNoticedWithin is how long it can take until ClockRange shows the jump of another node's clock.
	jumpNoticedWithin = 3 * time.Second
)

// recentRows are the due times [from, to] that were announced before all nodes had reached them.
// The range is empty if from is above to. The timer's mutex guards it.
type recentRows struct {
	from, to int64
	// announcedAt is when the range last grew.
	announcedAt time.Time
}

// firstUnsettled returns the earliest due time that some node may not have reached a while ago.
func (t *timer) firstUnsettled(ago time.Duration) int64 {
	slowest, _ := t.opts.ClockRange()
	return t.index.clock.Reached(slowest.Add(-ago-clockMargin).UnixMicro()) + 1
}

// remindOf follows the announcement of rows that were due at reached. unsettled is the result of
// firstUnsettled before that announcement.
func (t *timer) remindOf(unsettled, reached int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.recent = recentRows{min(t.recent.from, unsettled), max(t.recent.to, reached), time.Now()}
	t.scheduleReminder()
	t.followZones()
}

// slowestClockFell repeats the announcements that may have relied on an outdated reading of a clock.
func (t *timer) slowestClockFell() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if time.Since(t.recent.announcedAt) < jumpNoticedWithin {
		t.recent.from = min(t.recent.from, t.firstUnsettled(jumpNoticedWithin))
		t.scheduleReminder()
	}
}

// scheduleReminder makes sure that a reminder begins within remindEvery. The caller holds mu.
func (t *timer) scheduleReminder() {
	if t.reminder != nil || t.ctx.Err() != nil {
		return
	}
	t.reminder = time.AfterFunc(remindEvery, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.reminder = nil
		t.triggerLocked(&t.reminding)
	})
}

// takeRecent returns the due times that a reminder repeats now, and keeps those that need another.
func (t *timer) takeRecent() (from, to int64) {
	// The consumers have not had the time to lease the newest rows. A later reminder covers them.
	oldEnough := t.index.clock.Reached(t.opts.fastestClock().Add(-clockMargin).UnixMicro())
	unsettled := t.firstUnsettled(0)
	t.mu.Lock()
	defer t.mu.Unlock()
	from, to = t.recent.from, min(t.recent.to, oldEnough)
	if t.recent.from = min(unsettled, oldEnough+1); from <= t.recent.to && t.recent.from <= t.recent.to {
		t.scheduleReminder()
	} else {
		t.recent.from = never
	}
	return from, to
}

// remind announces the rows again that a consumer may have failed to lease when it was notified.
func (t *timer) remind(ctx context.Context) error {
	released := t.takeReleased()
	from, to := t.takeRecent()
	if len(released) == 0 && from > to {
		return nil
	}
	reached := t.now()
	return t.read(ctx, func(s *snapshot) error {
		out := t.newAnnouncer()
		if err := t.announceReleased(ctx, s, out, released, reached); err != nil {
			return err
		}
		if from > to {
			return out.flush(ctx)
		}
		t.mu.Lock()
		spans := t.schedule.announcedSince(from)
		t.schedule.forgetIdle(min(from, t.firstUnsettled(jumpNoticedWithin))) // see slowestClockFell
		t.mu.Unlock()
		for _, x := range spans {
			err := s.eachValue(x, from, to+1, func(by []byte) (bool, error) { return t.index.hasBy, out.add(ctx, by) })
			if err != nil {
				return err
			}
		}
		return out.flush(ctx)
	})
}
