package due

import (
	"context"
	"time"

	"github.com/dejaq/fasti/meta/types"
)

// The timer reads a timestamp without time zone as UTC. West of UTC, a consumer that compares the column
// with now() finds such a row due only some hours later. The timer does not know the consumers' zones. So it
// announces a row that is still there again at each offset that a zone can have.

const (
	// Every zone's offset is a multiple of zoneStep, and none is further west than maxZoneOffset. Both are in µs.
	zoneStep      = int64(15 * time.Minute / time.Microsecond)
	maxZoneOffset = int64(12 * time.Hour / time.Microsecond)
	// A pass visits all overdue values, so it rests for zonePauseFactor times its own duration, up to maxZonePause.
	zonePauseFactor = 50
	maxZonePause    = 10 * time.Second
)

// zonePasses is the state of those announcements. The timer's mutex guards it.
type zonePasses struct {
	// reached is the time of the last pass by the slowest clock. It is 0 while no row awaits another offset.
	reached int64
	// isWanted says that rows were announced since the last pass began.
	isWanted  bool
	notBefore time.Time
	wakeUp    *time.Timer // nil before the first pass
}

// followZones schedules a pass, because rows were announced. The caller holds mu.
func (t *timer) followZones() {
	if t.index.timeType.ID != types.Timestamp || t.zones.isWanted {
		return
	}
	if t.zones.isWanted = true; t.zones.reached == 0 {
		t.zones.reached = t.firstUnsettled(remindEvery)
	}
	t.scheduleZonePass(remindEvery)
}

// scheduleZonePass sets the time of the next pass. The caller holds mu.
func (t *timer) scheduleZonePass(wait time.Duration) {
	switch wait = max(wait, time.Until(t.zones.notBefore)); {
	case t.ctx.Err() != nil:
	case t.zones.wakeUp == nil:
		t.zones.wakeUp = time.AfterFunc(wait, func() { t.trigger(&t.zoning) })
	default:
		t.zones.wakeUp.Reset(wait)
	}
}

// announceInZones announces the rows that have fallen due in some zone west of UTC since the last pass.
func (t *timer) announceInZones(ctx context.Context) error {
	began, now := time.Now(), t.firstUnsettled(0)-1
	t.mu.Lock()
	last := t.zones.reached
	t.zones.isWanted = false
	t.mu.Unlock()
	if last == 0 {
		return nil
	}
	next := int64(never)
	err := t.read(ctx, func(s *snapshot) error {
		began = time.Now() // the wait for the snapshot costs nothing
		out := t.newAnnouncer()
		for _, shard := range t.group.OwnShards(t.index.storage) {
			err := s.eachRun(span{shard: shard.ID}, func(r run, earliest int64) (bool, error) {
				at, err := t.announceRunInZones(ctx, s, out, r, earliest, min(last, now), now)
				next = min(next, at)
				return true, err
			})
			if err != nil {
				return err
			}
		}
		return out.flush(ctx)
	})
	t.mu.Lock()
	defer t.mu.Unlock()
	t.zones.reached, t.zones.notBefore = now, time.Now().Add(min(max(remindEvery, zonePauseFactor*time.Since(began)), maxZonePause))
	switch {
	case t.zones.isWanted:
		t.scheduleZonePass(0)
	case next != never:
		t.scheduleZonePass(time.Duration(next-now) * time.Microsecond)
	default:
		t.zones.reached = 0
	}
	return err
}

// announceRunInZones announces the entries of a run that some offset moves into (last, now]. earliest is
// as in eachRun. It returns the first later time to which an offset moves an entry that is due in UTC, or never.
func (t *timer) announceRunInZones(ctx context.Context, s *snapshot, out *announcer, r run, earliest, last, now int64) (next int64, err error) {
	next = never
	reached := max(now, t.now())
	// From the largest offset to the smallest, at is the first entry that the offset moves beyond last.
	for offset, at := maxZoneOffset, earliest; offset > 0 && at <= reached; offset -= zoneStep {
		if at <= last-offset {
			if at, err = s.first(r, last-offset+1, reached+1); err != nil {
				return 0, err
			}
		}
		following := at
		if at <= now-offset {
			if s.index.isByFirst {
				err = out.add(ctx, []byte(r.by))
			} else {
				err = s.eachValueByTime(r, at, now-offset+1, func(by []byte) (bool, error) { return t.index.hasBy, out.add(ctx, by) })
			}
			if err == nil {
				following, err = s.first(r, now-offset+1, reached+1)
			}
			if err != nil {
				return 0, err
			}
		}
		if following != never {
			next = min(next, following+offset)
		}
	}
	return next, nil
}
