// Package vitals keeps the last hour of a node's statement rate, latency, processor use, memory and
// disk space. The view fasti.node_history shows it, so that the web console has charts without a
// Prometheus server.
//
// A sample reads counters that exist anyway, so statements pay nothing for it. Samples are kept only
// in memory: storing them would make an idle node write to its disk.
package vitals
