package store

import (
	"time"
)

// This file keeps compactions in step with the writers.

// maxCompactions returns how many compactions may run at once. Pebble uses more than one only under a backlog.
func maxCompactions(processors int) int { return min(max(processors/2, 2), 16) }

const (
	// backlogRuns is the number of overlapping runs in level 0, four times those that start a compaction,
	// from which bulk writers pause. Every lookup searches each run, so small commits get slower with each.
	backlogRuns = 2 * l0Compact
	// The pause is bounded, because on a full disk only a large DELETE can end the backlog.
	pausePerRun, maxBulkPause = 5 * time.Millisecond, 200 * time.Millisecond
)

// BulkPause returns how long a bulk writer should wait before each MiB, given the number of overlapping
// runs (sublevels) in level 0.
func BulkPause(runs int32) time.Duration {
	return min(time.Duration(max(runs-backlogRuns, 0))*pausePerRun, maxBulkPause)
}
