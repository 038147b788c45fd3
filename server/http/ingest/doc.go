// Package ingest serves the HTTP routes through which metrics agents write points:
//
//	POST /write            InfluxDB 1 line protocol
//	POST /api/v2/write     InfluxDB 2 line protocol
//	POST /api/v3/write_lp  InfluxDB 3 line protocol
//	POST /api/v1/write     Prometheus remote write 1.0
//	GET  /ping, /health    the health checks of InfluxDB's clients
//
// It also serves the Prometheus-compatible endpoint (docs/prometheus.md), with the packages in server/prom:
//
//	POST      /prometheus/api/v1/write            remote write 1.0 and 2.0
//	POST      /prometheus/api/v1/otlp/v1/metrics  OTLP
//	GET, POST /prometheus/api/v1/...              PromQL and the other read routes
//
// It authenticates a request, bounds its memory and chooses its status code. Package point decodes
// the body, and package load stores the points. docs/ingest.md describes what users see.
//
// Each request has its own SQL session. No session outlives a change of its role or of the node's
// coordinator, and an idle sender takes none of the node's connections.
//
// The status code decides whether a sender keeps its points. Every temporary failure is 503, because
// that is the one code on which Telegraf and Prometheus both retry by default. A failure that only
// a change of the sender or the database can end has a status below 500 (permanent.go).
package ingest
