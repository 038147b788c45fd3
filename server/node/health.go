package node

import (
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/placement"
	"github.com/dejaq/fasti/server/disk"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// health knows what may be wrong with a node that runs; its parts come as the node starts.
type health struct {
	disk    atomic.Pointer[disk.Watcher]    // nil in memory
	cluster atomic.Pointer[cluster.Cluster] // nil while the node starts

	mu     sync.Mutex
	stores []*store.Store // those that are open
}

// troubles says what an operator should look at, a line each.
func (h *health) troubles() (lines []string) {
	if err := h.disk.Load().Room(); err != nil {
		lines = append(lines, "the disk is nearly full: writes that make data grow are refused")
	}
	if c := h.cluster.Load(); c != nil {
		view := c.View()
		lines = append(lines, placement.Warnings(view.Nodes(), view.Groups())...)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, s := range h.stores {
		if s.Stalled() {
			lines = append(lines, "the disk stalls: the "+s.Kind().String()+" store waits for it")
		}
		for _, d := range s.Damaged() {
			lines = append(lines, d.Error())
		}
	}
	return lines
}

// room returns nil while data may grow, here and on the nodes that follow, else the error that a
// statement gets which would let it.
func (h *health) room() error {
	if err := h.disk.Load().Room(); err != nil {
		return err
	}
	for _, n := range h.cluster.Load().View().Nodes() {
		if n.Full && n.Data && n.State != cluster.NodeDead {
			return sqlerr.New(sqlerr.DiskFull, "the disk of node %d is nearly full", n.ID).WithHint("%s", disk.Hint)
		}
	}
	return nil
}

// setStores says which stores are open; those of before may be closed then.
func (h *health) setStores(stores ...*store.Store) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stores = stores
}

// reclaim has the stores give back space: what was deleted goes from the disk, and logs can
// be cut, behind a flush alone.
func (h *health) reclaim(log *slog.Logger) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, s := range h.stores {
		if _, err := s.FlushAsync(); err != nil {
			log.Warn("no flush", slog.Any("store", s.Kind()), slog.Any("error", err))
		}
	}
}
