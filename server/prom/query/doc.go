// Package query serves the read routes of Prometheus's HTTP API. It runs Prometheus's own PromQL
// engine over a store.Reader, and is the only package that imports that engine. The command passes
// it to the node in node.Options, so programs that embed a node do not depend on Prometheus.
//
// A selector finds its series by their labels and its time range. Storage.Precompute then reads their
// samples in batches, and keeps only what the engine needs: the results of range functions, of simple
// aggregations, or the samples that the steps select. If those are few, it goes on with the arithmetic,
// aggregations and subqueries above them. The selectors that it leaves to the engine load
// all samples of their time range. Everything that a request holds counts against its memory budget.
//
// Rejected: another engine, which would have its own copy of each function and still read sample by
// sample; a cache of results, which leaves first queries slow and would have to respect policies.
package query
