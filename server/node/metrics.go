package node

import (
	"context"
	"fmt"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/server/http/metrics"
	"github.com/dejaq/fasti/server/service/vitals"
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
func (c *closableCollector) Collect(out chan<- prometheus.Metric) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if !c.closed {
		c.Collector.Collect(out)
	}
}

// registerHealthMetrics registers the metrics that exist from the first moment. A node that starts
// while most of its cluster is down shows only these until the quorum is back.
func (n *Node) registerHealthMetrics(reg *prometheus.Registry) {
	gauge := func(name, help string, labels prometheus.Labels, value func() float64) {
		reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help, ConstLabels: labels}, value))
	}
	oneIf := func(condition func() bool) func() float64 {
		return func() float64 {
			if condition() {
				return 1
			}
			return 0
		}
	}
	gauge("fasti_build_info", "1, with the version as a label.", prometheus.Labels{"version": Version}, func() float64 { return 1 })
	gauge("fasti_troubles", "Number of warnings in /healthz.", nil, func() float64 { return float64(len(n.troubles())) })
	gauge("fasti_retentions_paused", "Number of tables that drop no slices because their retention is paused.", nil,
		func() float64 { return float64(n.pausedRetentions.Load()) })
	gauge("fasti_archives_failing", "Number of tables that drop no slices because their archives fail or make no progress.", nil,
		func() float64 { return float64(n.waitingArchives.Load()) })
	gauge("fasti_ready", "1 while the node takes new SQL clients, as /readyz says.", nil, oneIf(n.takesClients))
	gauge("fasti_quorum", "1 while the node reaches a majority of the nodes that store the metadata.", nil, oneIf(n.hasQuorum))
	for name, state := range map[string]*renewalState{"server": &n.access.serverFiles, "client_ca": &n.access.authorityFile} {
		gauge("fasti_certificate_expiry_timestamp_seconds", "When the certificate in use expires, in seconds since 1970; 0 without its file.",
			prometheus.Labels{"certificate": name}, func() float64 { return float64(state.expires.Load()) })
	}
}

// registerMetrics registers the metrics of the node's layers, which must all have started.
func (n *Node) registerMetrics(reg *prometheus.Registry, raft *raftlog.Store) {
	if n.opts.inspect != nil {
		return
	}
	registerTrafficMetrics(reg, n)
	collector := metrics.New(metrics.Options{
		Counters: n.counters, Host: n.host, Raft: raft, Data: n.data, Metadata: n.meta, Disk: n.health.disk.Load(),
		Statements: n.stats.Totals, Cluster: n.clusterState, Queues: n.dueTimers.Lateness, Clients: n.clients, Backups: n.backupHealth, Slots: n.eachSlot,
	})
	reg.MustRegister(collector)
	n.onClose(func(context.Context) error { collector.Close(); return nil })
}

// recordVitals samples the node for fasti.node_history until the node closes.
func (n *Node) recordVitals() {
	sources := vitals.Sources{Statements: n.stats.Totals, Disk: n.health.disk.Load().Space}
	n.startJobs(&n.closers, n.vitals.Job(sources))
}

func (n *Node) clients() metrics.Clients {
	clients := metrics.Clients{MaxSessions: n.files.Sessions, MaxMemory: n.memory.Statements}
	if c := n.coordinator.Load(); c != nil {
		clients.Sessions, clients.Memory = c.wire.Sessions(), c.engine.Memory.Used()
	}
	return clients
}
