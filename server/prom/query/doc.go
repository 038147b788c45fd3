// Package query serves the read routes of Prometheus's HTTP API. It runs Prometheus's own PromQL
// engine over a store.Reader, and is the only package that imports that engine. The command passes
// it to the node in node.Options, so programs that embed a node do not depend on Prometheus.
//
// A selector finds its series through the index on their labels, and then loads their samples in the
// selected time range. Everything that a request loads counts against its memory budget.
package query
