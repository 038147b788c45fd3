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
	// positionBytes is the memory of the position of an entry.
	positionBytes = 24
)

// measureLogRoom updates Host.hasLogRoom and the logs' shares of the cache.
func (h *Host) measureLogRoom() {
	var bytes, cached, positions int64
	for _, g := range h.list() {
		bytes, cached = bytes+g.log.Bytes(), cached+min(g.log.Bytes(), h.logEntries.Limit()/int64(max(1, len(h.list()))))
		positions += max(0, int64(g.log.Last()+1-g.log.First())) * positionBytes
	}
	h.logEntries.Hold(cached)
	h.logPositions.Hold(positions)
	h.hasLogRoom.Store(h.opts.SpareBytes != nil && bytes < min(h.opts.SpareBytes()/logDiskShare, maxKeptLogBytes) && positions < h.logPositions.Limit())
}

// keepFor returns the index after which the log stays for a replica that has the entries up to match.
// It returns math.MaxUint64 if the replica should get a snapshot instead. The worker calls it.
func (d *driver) keepFor(match uint64) uint64 {
	g := d.g
	if match == 0 { // a new leader does not know
		match = g.log.First() - 1
	}
	if !g.h.hasLogRoom.Load() || match < g.log.Behind(g.size.Load()) {
		return math.MaxUint64
	}
	return match
}

// isBehind computes ReplicaInfo.IsBehind. It goes by time, because an entry may have any size. The worker calls it.
func (d *driver) isBehind(replica, match uint64) bool {
	return replica != d.g.log.Replica && match < max(d.pastCommits[0], 1)
}
