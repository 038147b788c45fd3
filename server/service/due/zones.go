package due

import (
	"context"
	"slices"
	"strings"
	"time"
	"unicode/utf8"
)

// A table may have a timestamp as its due column, but no time_zone. Each consumer then compares the column with
// now() in its own zone, which the timer does not know. So the timer goes by a clock that is behind none of theirs,
// and announces a row that is still there again at each offset that a zone can have. That clock is UTC, unless a
// session east of UTC listens.

// EastSuffix follows the name of a table's channel in a second subscription of a session whose zone is east of UTC.
// It lets the timers on all nodes know of such listeners. No SQL identifier can contain it.
const EastSuffix = "\x00east"

// easternmostZone is 14 hours ahead of UTC.
const easternmostZone = "Etc/GMT-14"

// IsEastOfUTC reports whether a zone, which may be nil, is ahead of UTC in some season.
func IsEastOfUTC(zone *time.Location) bool {
	return zone != nil && slices.ContainsFunc([]time.Month{time.January, time.July}, func(month time.Month) bool {
		_, offset := time.Date(2025, month, 1, 0, 0, 0, 0, zone).Zone()
		return offset > 0
	})
}

// MayBeChannel reports whether Channel can return a name, which it may have cut between two characters.
func MayBeChannel(name string) bool {
	return strings.HasSuffix(name, "_due") || len(name) > maxChannel-utf8.UTFMax
}

const (
	// Every zone's offset is a multiple of zoneStep, and none is further west of UTC than maxZoneOffset,
	// or further east than maxEastOffset. All are in µs.
	maxEastOffset = int64(14 * time.Hour / time.Microsecond)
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
	if !t.index.lacksZone || t.zones.isWanted {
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

// announceInZones announces the rows that have fallen due in some zone west of the timer's since the last pass.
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
// as in eachRun. It returns the first later time to which an offset moves an entry that is due by the timer's clock, or never.
func (t *timer) announceRunInZones(ctx context.Context, s *snapshot, out *announcer, r run, earliest, last, now int64) (next int64, err error) {
	next = never
	reached := max(now, t.now())
	largest := maxZoneOffset
	if t.index.clock.Zone == easternmostZone {
		largest += maxEastOffset
	}
	// From the largest offset to the smallest, at is the first entry that the offset moves beyond last.
	for offset, at := largest, earliest; offset > 0 && at <= reached; offset -= zoneStep {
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
