// Package metrics exports the state of a running node to Prometheus. docs/monitoring.md lists the
// metrics.
//
// The other packages keep plain counters, and this package reads them during a scrape. A statement
// therefore pays nothing for the export.
//
// A scrape matters most when something is broken, so it must never hang. Most metrics are read from
// memory. The others come from probes, which may have to wait for a stalled disk or an unreachable
// manager. A scrape waits a second for the probes. It then uses the last results of the late ones,
// and sets fasti_probe_failed.
//
// Every label has a bounded set of values: a fixed list, the nodes of the cluster, or at most
// maxQueues tables.
package metrics
