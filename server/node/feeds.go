package node

import (
	"cmp"
	"context"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/cluster/feed"
)

// tightSlotBytes is what a slot may keep on a nearly full disk. A consumer that keeps up needs less, so only
// the slots whose loss frees space are lost.
const tightSlotBytes = 32 << 20

// startFeeds serves the records of change feeds, and deletes those that no slot needs.
func (n *Node) startFeeds() {
	n.feeds = feed.New(feed.Options{
		Host: n.host, Router: n.routing.router, Oracle: n.routing.oracle, Meta: n.meta, Cluster: n.cluster, Registry: n.registry,
		HasDatabase: n.catalog.HasDatabase, Limit: n.slotLimit, Logger: n.log,
	})
	n.onClose(func(context.Context) error { n.feeds.Close(); return nil })
	if n.opts.inspect != nil {
		return
	}
	n.startJobs(&n.closers, periodic("change_records", admission.Vital, feed.MaintainEvery, n.feeds.Maintain))
}

// slotLimit returns how many bytes a replication slot may keep on this node now.
func (n *Node) slotLimit() int64 {
	watcher := n.health.disk.Load()
	_, total := watcher.Space()
	limit := cmp.Or(n.opts.Config.MaxSlotBytes, int64(total/10), n.opts.Config.Cache) // the last is for a node in memory
	if watcher.Room() != nil {
		return min(limit, tightSlotBytes)
	}
	return limit
}

// eachSlot is metrics.Options.Slots.
func (n *Node) eachSlot(yield func(feed.Slot, feed.Usage) bool) {
	for _, slot := range n.feeds.Known() {
		if !yield(slot, n.feeds.LocalUsage(slot)) {
			return
		}
	}
}
