package replica

import (
	"math"
)

// This file deals with replicas that are absent or slow. A short absence should cost the entries that
// were missed, and not a snapshot of the whole group, so the logs grow meanwhile.

const (
	// For absent replicas, all logs together may take 1/logDiskShare of the spare disk space. They take
	// at most maxKeptLogBytes, because a restart reads them.
	logDiskShare, maxKeptLogBytes = 10, 4 << 30
	// The position of an entry takes 24 bytes of memory. This limits them to an eighth of the cache's size.
	cacheBytesPerEntry = 8 * 24
)

// measureLogRoom updates Host.hasLogRoom.
func (h *Host) measureLogRoom() {
	if h.opts.SpareBytes == nil {
		return
	}
	bytes, entries := min(h.opts.SpareBytes()/logDiskShare, maxKeptLogBytes), h.opts.Data.CacheBytes()/cacheBytesPerEntry
	for _, g := range h.list() {
		bytes -= g.log.Bytes()
		entries -= int64(g.log.Last() + 1 - g.log.First())
	}
	h.hasLogRoom.Store(bytes > 0 && entries > 0)
}

// keepFor returns the index after which the log stays for a replica that has the entries up to match.
// It returns math.MaxUint64 if the replica should get a snapshot instead. The worker calls it.
func (g *Group) keepFor(match uint64) uint64 {
	if match == 0 { // a new leader does not know
		match = g.log.First() - 1
	}
	if !g.h.hasLogRoom.Load() || match < g.log.Behind(g.size.Load()) {
		return math.MaxUint64
	}
	return match
}

// isBehind computes ReplicaInfo.IsBehind. It goes by time, because an entry may have any size. The worker calls it.
func (g *Group) isBehind(replica, match uint64) bool {
	return replica != g.log.Replica && match < max(g.pastCommits[0], 1)
}
