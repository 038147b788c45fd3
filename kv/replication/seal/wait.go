package seal

import (
	"time"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/meta/schema"
)

// This file says which idle shards the background leaves alone, because their rows are waiting to be changed.

// scansForCopy is how often a large regular table must have been scanned before it gets a segment. One scan
// may be only that for its statistics.
const scansForCopy = 2

// awaitsScans reports whether the shards of a regular table in a group are too large to be copied on the
// chance of a scan. That is so beyond the size of the cache, until they have been scanned since they last
// changed. A queue of delayed messages can be idle for hours, and nothing ever scans it.
func (s *Sealer) awaitsScans(g *replica.Group, t *schema.Table, shards []replica.ShardStat, quiet time.Duration) bool {
	// The segment of other tables replaces their rows, and so saves space.
	if t.Sliced() || len(t.Key) == 0 || quiet <= 0 {
		return false
	}
	var rows, bytes int64
	var newest schema.Timestamp
	for _, sh := range shards {
		rows, bytes, newest = rows+sh.Rows, bytes+sh.Bytes, max(newest, sh.LastTS)
	}
	if bytes <= s.opts.Data.CacheBytes() {
		return false
	}
	if newest > s.ago(quiet) {
		g.Rows().ForgetScans(g.ID(), t.Storage())
	}
	return g.Rows().ScannedRows(g.ID(), t.Storage()) < scansForCopy*rows
}

// awaitsItsTime reports whether a shard is a slice of a queue whose rows have yet to fall due. Once packed,
// it could not get a journal, and each of its leases would be slow.
func awaitsItsTime(t *schema.Table, id schema.ShardID) bool {
	if _, isQueue := t.Due(); isQueue {
		return isCurrent(t, id)
	}
	// Without the option, a queue shows by rows of the future that are found by a key without their time.
	return isFuture(t, id.Start) && layout.Of(t).KeyCheck == layout.InKeyShard
}

// stripePatience returns how many times as long a stripe of the current slice must be unchanged to count as
// idle. Neighbouring series are written together, so their shard pauses from one reading to the next.
// Sealing it in each pause would sort the same rows again and again. A full shard gets no further readings,
// and waits only so that sealing does not compete with a burst of writes.
func (s *Sealer) stripePatience(id schema.ShardID) time.Duration {
	const open, full = 30, 7
	if sh, ok := s.node.View().Shard(id); ok && sh.State == schema.ShardFull {
		return full
	}
	return open
}

// isCurrent reports whether the last slice of a shard has not ended yet.
func isCurrent(t *schema.Table, id schema.ShardID) bool {
	return t.Sliced() && isFuture(t, t.ShardEnd(id))
}

// isFuture reports whether an instant of a table's slices is known to lie ahead.
func isFuture(t *schema.Table, instant int64) bool {
	now := time.Now().UnixMicro()
	if t.TimeUnit == 0 { // integers count from 1970, and timestamps from 2000
		now -= vector.EpochUnixMicro
	}
	return t.Sliced() && !t.UnitUnknown && instant > now
}
