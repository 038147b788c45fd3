package node

import (
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/disk"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// health knows what may be wrong with a node that runs; its parts come as the node starts.
type health struct {
	disk    atomic.Pointer[disk.Watcher]    // nil in memory
	cluster atomic.Pointer[cluster.Cluster] // nil while the node starts

	mu sync.Mutex
	// log and data are nil unless both are open.
	log  *raftlog.Store
	data *store.Store
}

// troubles returns a line for each problem of this node's disk.
func (h *health) troubles() (lines []string) {
	if err := h.disk.Load().Room(); err != nil {
		lines = append(lines, "the disk is nearly full: writes that make data grow are refused, unless a majority of their replicas has room")
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.data == nil {
		return lines
	}
	if h.log.Stalled() {
		lines = append(lines, "the disk stalls: the raftlog store waits for it")
	}
	if h.data.Stalled() {
		lines = append(lines, "the disk stalls: the data store waits for it")
	}
	for _, d := range h.data.Damaged() {
		lines = append(lines, d.Error())
	}
	return lines
}

// room returns nil while a group may grow, else the error for a statement that would add to it.
func (h *health) room(id schema.GroupID) error {
	c := h.cluster.Load()
	// This node knows about its own disk before the manager does.
	var self schema.NodeID
	own := h.disk.Load().Room()
	if own != nil {
		self = c.Node()
	}
	switch full := c.View().BlockingNode(id, self); full {
	case 0:
		return nil
	case self:
		return own
	default:
		return sqlerr.New(sqlerr.DiskFull, "the disk of node %d is nearly full", full).WithHint("%s", disk.Hint)
	}
}

// setStores says which stores are open; those of before may be closed then.
func (h *health) setStores(log *raftlog.Store, data *store.Store) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.log, h.data = log, data
}

// reclaim has the stores give back the space of deleted data.
func (h *health) reclaim() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.data != nil {
		h.log.Shrink()
		h.data.Reclaim()
	}
}
