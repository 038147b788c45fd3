// Package path chooses how a logical plan finds its rows: the key or index of each scan, the order in
// which it reads, and the method of each join. It runs after the rewrite rules, which have ordered the
// inner joins. docs/query-plans.md describes the choices for users.
//
// # Goals and plans
//
// The choice is one recursion from the root. A node is asked for a goal: its rows in some order, of which
// only so many will be read. It answers with a plan: the node with all choices made, its cost for the
// goal, and how much of the order it delivers. A node that can keep its input's order passes the goal on.
// A sort turns its keys into a goal, and disappears if its input meets that goal.
//
// # Probes
//
// A join that has read one side can tell the scans of its other side which rows it has a use for. Those
// conditions are probes (logical.Probe). A scan builds spans from them as from its own conditions. A hash
// join probes the side that streams. A lookup join runs a hash join for each growing chunk of its outer
// rows, and so keeps their order. A nested loop makes the conditions part of the scan's filter instead.
//
// An ASOF join passes ranges of time to its right side in the same way; see asof.go.
//
// # Wrong estimates
//
// Estimates are often wrong, most of all for a queue. So the choices favour plans whose worst case is
// bounded. A scan that names an index counts entries when it opens, and reads all rows if they are many.
// A join gives up probing if it has many rows, and a lookup join then is a hash join in a few passes.
// An estimate of a key's entries has a low and a high value (estimate.Range). Where those favour different
// plans, a physical.Choose looks at the data first: see scan_doubt.go and preview.go. A walk in the
// order of an index gives way to a scan and a sort while it runs, whichever rule has chosen it: see giveway.go.
//
// # Side effects
//
// Those plans read parts of a statement more than once. once.go says which parts allow that.
package path
