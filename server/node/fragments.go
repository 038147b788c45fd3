package node

import (
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/dejaq/fasti/executor"
	"github.com/dejaq/fasti/executor/fragment"
	"github.com/dejaq/fasti/kv/replication/rpc"
	"github.com/dejaq/fasti/server/session"
	"github.com/dejaq/fasti/sql/value"
)

// serveFragments lets all coordinators run plans and parts of them on this node, with the resources of
// its own statements. The returned function ends the running ones and takes no more.
func (n *Node) serveFragments(e *session.Engine) (stop func()) {
	site := &fragment.Site{
		Build: executor.VisitsOf(e.DB).Build, Memory: e.Memory, Spool: e.Spool, Workers: e.Workers, Admission: e.DB.Admission(),
		Zones: value.NewZones(), Version: e.Version, Counters: &n.fragments, Rows: &n.stats.Fragments,
		Logger: n.log.With(slog.String("component", "fragment")),
	}
	stopFragments := n.mux.HandleExchange(fragment.Method, site.Serve)
	stopWorkers := e.ServeForwarded(&n.stats.Fragments, func() { n.forwarded.Add(1) })
	return func() {
		stopWorkers()
		stopFragments()
	}
}

// registerTrafficMetrics registers the metrics of the work that nodes do for each other.
func registerTrafficMetrics(reg *prometheus.Registry, n *Node) {
	counter := func(name, help string, labels prometheus.Labels, value func() int64) {
		opts := prometheus.CounterOpts{Name: name, Help: help, ConstLabels: labels}
		reg.MustRegister(prometheus.NewCounterFunc(opts, func() float64 { return float64(value()) }))
	}
	counter("fasti_fragments_total", "Parts of queries that this node has run for any coordinator.", nil, n.fragments.Total.Load)
	counter("fasti_forwarded_statements_total", "Statements that other nodes have forwarded to this one.", nil, n.forwarded.Load)
	running := prometheus.GaugeOpts{Name: "fasti_fragments_running", Help: "Parts of queries that this node is running."}
	reg.MustRegister(prometheus.NewGaugeFunc(running, func() float64 { return float64(n.fragments.Running.Load()) }))

	traffic := func() rpc.Traffic {
		if n.peers == nil {
			return rpc.Traffic{}
		}
		return n.peers.Traffic()
	}
	const (
		requests, requestsHelp = "fasti_rpc_requests_total", "Calls and streams that this node has started on other nodes."
		bytes, bytesHelp       = "fasti_rpc_bytes_total", "Bytes of those calls and streams, in both directions. Raft and etcd are not included."
	)
	call, stream := prometheus.Labels{"kind": "call"}, prometheus.Labels{"kind": "stream"}
	counter(requests, requestsHelp, call, func() int64 { return traffic().Calls })
	counter(requests, requestsHelp, stream, func() int64 { return traffic().Streams })
	counter(bytes, bytesHelp, call, func() int64 { return traffic().CallBytes })
	counter(bytes, bytesHelp, stream, func() int64 { return traffic().StreamBytes })
}
