package node

import (
	"context"
	"fmt"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/store"
)

// withProcessMetrics adds the metrics of the process and the Go runtime to the node's own. They are
// kept apart because a program that embeds the node has them in its registry already.
func withProcessMetrics(own prometheus.Gatherer) prometheus.Gatherer {
	process := prometheus.NewRegistry()
	process.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return prometheus.Gatherers{own, process}
}

// exportMetrics registers the node's own metrics with Options.Registerer until the node closes.
func (n *Node) exportMetrics(own prometheus.Collector) error {
	registerer := n.opts.Registerer
	if registerer == nil {
		return nil
	}
	exported := &closableCollector{Collector: own}
	if err := registerer.Register(exported); err != nil {
		return fmt.Errorf("register metrics: %w", err)
	}
	n.onClose(func(context.Context) error {
		registerer.Unregister(exported)
		exported.mu.Lock()
		defer exported.mu.Unlock()
		exported.closed = true
		return nil
	})
	return nil
}

// closableCollector keeps a scrape that began before Unregister from reading the closed stores.
type closableCollector struct {
	prometheus.Collector
	mu     sync.RWMutex
	closed bool
}

// Collect implements prometheus.Collector.
func (c *closableCollector) Collect(metrics chan<- prometheus.Metric) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if !c.closed {
		c.Collector.Collect(metrics)
	}
}

// registerMetrics registers what the node shows at /metrics.
func registerMetrics(reg *prometheus.Registry, n *Node, host *replica.Host, raft, data *store.Store) {
	gauge := func(name, help string, labels prometheus.Labels, value func() float64) {
		reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help, ConstLabels: labels}, value))
	}
	registerTrafficMetrics(reg, n)
	gauge("fasti_build_info", "1, with the version as a label.", prometheus.Labels{"version": Version}, func() float64 { return 1 })
	gauge("fasti_pgwire_sessions", "Open client sessions.", nil, func() float64 {
		if c := n.coordinator.Load(); c != nil {
			return float64(c.wire.Sessions())
		}
		return 0
	})
	free := func() float64 { f, _ := n.health.disk.Load().Space(); return float64(f) }
	gauge("fasti_disk_free_bytes", "Free bytes of the data directory's disk; 0 in memory.", nil, free)
	gauge("fasti_troubles", "Number of warnings in /healthz: a nearly full disk, a stalled disk or a corrupt file.", nil, func() float64 { return float64(len(n.health.troubles())) })
	gauge("fasti_shard_cache_bytes", "Memory of the shards of regular tables that are cached whole.", nil, func() float64 {
		_, bytes := host.ShardCache().Usage()
		return float64(bytes)
	})
	sum := func(f func(replica.GroupInfo) int64) func() float64 {
		return func() float64 {
			var total int64
			for _, g := range host.Groups() {
				total += f(g.Info())
			}
			return float64(total)
		}
	}
	gauge("fasti_replica_log_bytes", "Bytes of raft log held for all groups.", nil, sum(func(i replica.GroupInfo) int64 { return i.LogBytes }))
	gauge("fasti_replica_prepared", "Transactions prepared and not resolved.", nil, sum(func(i replica.GroupInfo) int64 { return int64(i.Prepared) }))
	gauge("fasti_replica_shards", "Shards held.", nil, sum(func(i replica.GroupInfo) int64 { return int64(i.Shards) }))
	gauge("fasti_replica_groups_led", "Groups that this node leads.", nil, sum(func(i replica.GroupInfo) int64 {
		if i.Leading {
			return 1
		}
		return 0
	}))
	for name, s := range map[string]*store.Store{"raft": raft, "data": data} {
		labels := prometheus.Labels{"store": name}
		gauge("fasti_store_disk_bytes", "Bytes of the store's files.", labels, func() float64 { return float64(s.Metrics().DiskSpaceUsage()) })
		gauge("fasti_store_memtable_bytes", "Bytes of the store's memtables.", labels, func() float64 { return float64(s.Metrics().MemTable.Size) })
		gauge("fasti_store_read_amplification", "Files and memtables that one read may have to search.", labels, func() float64 { return float64(s.Metrics().ReadAmp()) })
		gauge("fasti_store_compaction_debt_bytes", "Bytes that compactions still have to rewrite.", labels, func() float64 { return float64(s.Metrics().Compact.EstimatedDebt) })
	}
}
