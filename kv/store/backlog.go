package store

import (
	"context"
	"time"
)

// This file keeps compactions in step with the writers.

// maxCompactions returns how many compactions may run at once. Pebble uses more than one only under a backlog.
func maxCompactions(processors int) int { return min(max(processors/2, 2), 16) }

const (
	// backlogRuns is the number of overlapping runs in level 0 from which bulk writers pause. It is a third more
	// than start a compaction. Every lookup searches each run, so small commits get slower with each.
	backlogRuns = l0Compact * 2 / 3
	// A load leaves compactions behind it, which would take half of a small node from the statements that
	// follow. So while small commits are frequent, a compaction rests restPerWork times as long as it works.
	// Its rests get shorter over the last hurryRuns before urgentRuns, and end there.
	// A load at full speed ends with about four runs more than backlogRuns, which must not shorten the rests yet.
	restPerWork, maxRest  = 7, 40 * time.Millisecond
	urgentRuns, hurryRuns = backlogRuns + 12, 8
	// bytesPerRest is how much a compaction writes between two rests. That takes a few milliseconds at most, for
	// which a commit may have to wait for a core.
	bytesPerRest = 128 << 10
	// hurryFor is longer than the longest pause of a bulk writer.
	hurryFor = 1500 * time.Millisecond
	// The pause is bounded, because on a full disk only a large DELETE can end the backlog.
	pausePerRun, maxBulkPause = 20 * time.Millisecond, 200 * time.Millisecond
)

// BulkPause returns how long a bulk writer should wait before each MiB, given the number of overlapping
// runs (sublevels) in level 0.
func BulkPause(runs int32) time.Duration {
	return min(time.Duration(max(runs-backlogRuns, 0))*pausePerRun, maxBulkPause)
}

// RestAfter pauses a compaction, or similar background work, that has run for some time,
// if small commits need the processors more.
func (s *Store) RestAfter(work time.Duration) {
	if s.opts.IsContended == nil || !s.opts.IsContended() || s.compactions.isAwaited() || s.isHurried() || s.closed.Load() {
		return
	}
	select {
	case <-time.After(compactionRest(work, s.level0Runs.Load())):
	case <-s.closing:
	}
}

// compactionRest returns the length of a rest at so many overlapping runs in level 0.
func compactionRest(work time.Duration, runs int32) time.Duration {
	return min(work*restPerWork, maxRest) * time.Duration(min(max(urgentRuns-runs, 0), hurryRuns)) / hurryRuns
}

// Hurry ends the rests of compactions for a moment, because a bulk writer is waiting for them.
func (s *Store) Hurry() { s.hurriedUntil.Store(new(time.Now().Add(hurryFor))) }

func (s *Store) isHurried() bool {
	until := s.hurriedUntil.Load()
	return until != nil && time.Now().Before(*until)
}

// GiveWay pauses garbage collection after it has run for some time, if small commits need the processors
// more. Unlike RestAfter, it also does so while compactions are behind, to which collecting only adds.
func (s *Store) GiveWay(ctx context.Context, work time.Duration) {
	const restsPerWork, longest = 4, 250 * time.Millisecond
	if s.opts.IsContended == nil || !s.opts.IsContended() || s.compactions.isAwaited() {
		return
	}
	select {
	case <-time.After(min(restsPerWork*work, longest)):
	case <-ctx.Done():
	}
}
