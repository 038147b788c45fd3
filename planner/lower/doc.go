// Package lower turns a logical plan into a physical plan, after package path has chosen how scans and
// joins find their rows. It replaces column IDs with positions and turns equalities into join keys. It
// also splits an aggregate in two where parallel workers can compute the first half.
//
// # Column order
//
// This package chooses the order of each physical node's columns and tracks it in the type rel. A
// projection that only renames or reorders columns changes the rel and produces no node. Unused
// columns are dropped before operators that copy rows: sort, join and exchange.
//
// # Parallel workers
//
// A chain is a part of a plan that several workers can run: table scans, the filters, projections
// and left sides of joins above them, and a UNION ALL of chains. Lowering extends a chain upwards
// (rel.chain) until it reaches an operator that must see all rows. There it adds a Gather, which
// merges the workers' output. An aggregate or a top-n is split into a partial step below the Gather
// and a final step above it.
//
// Parallelize then rewrites the plans over large tables. It puts a Repartition below a sort or a final
// aggregate, which begins a new chain, and extends that chain upwards in the same way.
package lower
