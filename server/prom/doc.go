// Package prom is the folder of the Prometheus endpoint's samples, series and queries.
//
// The code in this folder may touch sessions, never routes.
//
//   - sample, store: the Prometheus endpoint, whose routes are in server/http/ingest: the decoders
//     of remote write and OTLP; the tables of series and samples.
//   - seriesindex: the index, in memory, of the series that have samples in a range of time.
//   - readapi, query: the requests of the read routes; their answers and PromQL. The latter wraps
//     Prometheus's engine, and only the commands import it.
package prom
