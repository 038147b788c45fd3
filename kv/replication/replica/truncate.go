package replica

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"github.com/dejaq/fasti/kv/replication/raftlog"
)

// truncateBytes is the size from which entries are worth dropping, however few they are.
const truncateBytes = 4 << 20

// truncateLog drops what the last flush of the data store made superfluous, if
// that is worth a record.
func (d *driver) truncateLog(b *raftlog.Batch) error {
	g := d.g
	// The data store has no log of its own, so recovery needs every entry after its last flush.
	to := g.durable.Load()
	g.log.SetFlushed(to)
	// The other replicas can only lower the index, so they are not asked unless it is worth it.
	if to = min(to, d.raft.BasicStatus().Applied); d.worthTruncating(to) && g.followed.Load() {
		to = min(to, d.behindOthers())
	}
	if !d.worthTruncating(to) {
		return nil
	}
	return g.log.Truncate(b, to)
}

// behindOthers returns the index up to which no other replica needs the log. For an absent replica, the
// log keeps Options.LogKeep bytes, or more (lag.go). For a replica that is catching up, perhaps after a
// snapshot, the log is kept as long as it is smaller than another snapshot.
func (d *driver) behindOthers() uint64 {
	g := d.g
	to, most := g.log.Behind(g.h.opts.LogKeep), g.log.Behind(max(g.h.opts.LogKeep, g.size.Load()))
	forAbsent := to
	if g.h.quiet.Load() {
		// Entries stay only for replicas that are known to lack them.
		to = max(to, g.log.Behind(quietLogKeep))
	}
	d.raft.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		switch {
		// Only a leader knows how far the others are.
		case !d.leading:
		case d.heard(id):
			to = min(to, max(p.Match, most))
		default:
			to = min(to, max(p.Match, forAbsent), d.keepFor(p.Match))
		}
	})
	if !d.leading && g.h.opts.Laggards != nil { // this replica may lead when they return
		for _, match := range g.h.opts.Laggards(g.id) {
			to = min(to, d.keepFor(match))
		}
	}
	return to
}

func (d *driver) worthTruncating(to uint64) bool {
	first := d.g.log.First()
	return to >= first+d.g.h.opts.TruncateMin || to >= first && d.g.log.BytesUpTo(to) >= truncateBytes
}
