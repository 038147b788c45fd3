package metrics

import (
	"context"

	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/server/service/disk"
)

func (c *Collector) addDisk(w *disk.Watcher) {
	free := c.gauge("fasti_disk_free_bytes", "Free bytes of the data directory's disk; 0 in memory.")
	size := c.gauge("fasti_disk_size_bytes", "Size of the data directory's disk; 0 in memory.")
	writable := c.gauge("fasti_disk_writable_bytes", "Bytes that are left until writes are refused; 0 in memory.")
	full := c.gauge("fasti_disk_full", "1 while the disk is so full that writes which add data are refused.")
	c.addReader(func(s *samples) {
		freeBytes, sizeBytes := w.Space()
		s.add(free, float64(freeBytes))
		s.add(size, float64(sizeBytes))
		s.add(writable, min(float64(max(0, w.Spare())), float64(freeBytes)))
		s.add(full, oneIf(w.Room() != nil))
	})
}

func (c *Collector) addStores(log *raftlog.Store, data *store.Store) {
	held := c.gauge("fasti_cache_held_bytes", "Memory that each user has taken out of the cache.", "user")
	c.addReader(func(s *samples) {
		for user, budget := range store.Budgets() {
			s.add(held, float64(data.Cache().Held(store.User(user))), budget.Name)
		}
	})
	stalled := c.gauge("fasti_store_stalled", "1 while the store waits for a disk that does not answer.", "store")
	corrupt := c.gauge("fasti_store_corruptions", "Corruptions that reads have found in the store's files.", "store")
	c.addReader(func(s *samples) {
		s.add(stalled, oneIf(data.Stalled()), "data")
		s.add(corrupt, float64(len(data.Damaged())), "data")
		s.add(stalled, oneIf(log.Stalled()), "raft")
		s.add(corrupt, 0, "raft") // corruption of the log stops the node
	})

	files := c.gauge("fasti_store_disk_bytes", "Bytes of the store's files.", "store")
	memtables := c.gauge("fasti_store_memtable_bytes", "Bytes of the store's memtables.", "store")
	amplification := c.gauge("fasti_store_read_amplification", "Files and memtables that one read may have to search.", "store")
	debt := c.gauge("fasti_store_compaction_debt_bytes", "Bytes that compactions still have to rewrite.", "store")
	// Pebble takes locks for its metrics that it also holds while it writes its manifest.
	c.addProbe("stores", func(_ context.Context, s *samples) error {
		m := data.Metrics()
		s.add(files, float64(m.DiskSpaceUsage()), "data")
		s.add(memtables, float64(m.MemTable.Size), "data")
		s.add(amplification, float64(m.ReadAmp()), "data")
		s.add(debt, float64(m.Compact.EstimatedDebt), "data")
		// The log has no memtables or compactions, and knows the file of each entry.
		logBytes, err := log.DiskBytes()
		s.add(files, float64(logBytes), "raft")
		s.add(memtables, 0, "raft")
		s.add(amplification, 1, "raft")
		s.add(debt, 0, "raft")
		return err
	})
}
