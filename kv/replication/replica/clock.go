package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/store"
)

// runClock is the goroutine that ticks the groups and schedules flushes of the data store. The Raft
// logs are that store's write-ahead log, so they can be truncated only up to what is flushed. They must
// not grow beyond what a restart can apply in a few seconds.
func (h *Host) runClock() {
	t := time.NewTicker(h.opts.Tick)
	defer t.Stop()
	f := flushes{h: h, seen: -1}
	folder := newFolder(h)
	defer folder.close()
	for count := 0; ; count++ {
		select {
		case <-h.ctx.Done():
			return
		case <-t.C:
		}
		h.measureLogRoom()
		h.opts.Data.Cache().Rebalance()
		for _, g := range h.list() {
			g.driver.tick(count%heartbeatTicks == 0)
		}
		folder.tick()
		if err := f.check(); err != nil {
			h.fatal(fmt.Errorf("flush: %w", err))
			return
		}
	}
}

// tick advances the group's Raft by one tick. A leader with followers saves its ticks up until the host's
// next heartbeat. All leaders of a node then send their heartbeats at once, and those to one node travel
// together. Otherwise each leader would keep the rhythm that began with its election.
func (d *driver) tick(isHeartbeat bool) {
	d.savedTicks++
	if !isHeartbeat && d.g.Serving() != 0 && d.g.followed.Load() {
		return
	}
	ticks := d.savedTicks
	d.savedTicks = 0
	d.post(func(in *letters) { in.ticks += ticks })
}

// flushes watches the flushes of the data store and asks for more.
type flushes struct {
	h    *Host
	seen int64 // flushes after which the durable indexes were read
	// running is the flush that was asked for, nil when it is done.
	running <-chan struct{}
	// applied sums the applied indexes; idle counts the ticks since it changed.
	applied uint64
	idle    int
}

func (f *flushes) check() error {
	h := f.h
	metrics := h.opts.Data.Metrics()
	if n := metrics.Flush.Count; n != f.seen {
		f.seen = n
		if err := h.readDurable(); err != nil {
			return err
		}
	}
	select {
	case <-f.running:
		f.running = nil
	default:
	}
	var applied, durable uint64
	var bytes int64
	for _, g := range h.list() {
		g.m.mu.Lock()
		applied += g.m.applied
		g.m.mu.Unlock()
		durable += g.durable.Load()
		bytes += g.log.Unflushed()
	}
	f.idle++
	if applied != f.applied {
		f.applied, f.idle = applied, 0
	}
	idle := time.Duration(f.idle)*h.opts.Tick >= h.opts.FlushIdle
	// A flush lets the logs be truncated. It is due when they are long, or when the node has become idle.
	if f.running != nil || applied == durable || (bytes < h.opts.LogBytesMax && !idle) {
		return nil
	}
	done, err := h.opts.Data.FlushAsync()
	if err != nil {
		if errors.Is(err, store.ErrClosed) {
			return nil
		}
		return err
	}
	f.running = done
	return nil
}

// readDurable learns how far each group is applied on disk.
func (h *Host) readDurable() error {
	for _, g := range h.list() {
		if err := h.readDurableOf(g); err != nil && !h.survives(g.id, err) {
			return err
		}
	}
	return nil
}

func (h *Host) readDurableOf(g *Group) error {
	from, to := keys.KindBounds(g.id, keys.KindApplied)
	it, err := h.opts.Data.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to, OnlyReadGuaranteedDurable: true})
	if err != nil {
		return err
	}
	if it.First() {
		v, err := it.ValueAndErr()
		if err != nil {
			return errors.Join(err, it.Close())
		}
		if len(v) == 16 {
			g.durable.Store(binary.LittleEndian.Uint64(v))
		}
	}
	if err := it.Close(); err != nil {
		return err
	}
	if !g.followed.Load() {
		return nil
	}
	size, err := h.opts.Data.DiskUsage(keys.GroupBounds(g.id))
	if err != nil {
		return err
	}
	g.size.Store(int64(size))
	return nil
}
