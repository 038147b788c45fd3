// Package executor runs physical plans. Build creates an operator for each node of a plan, and Run
// pulls batches from the top operator.
//
// In a cluster, part of a plan can run on the nodes that lead the shards that it scans. Build puts
// a pushdown operator above each such part. When that operator is opened, it decides whether to
// send the part to those nodes or to run it here; see package fragment.
//
// # Shortcuts of joins and writes
//
//   - A join reads its right side first. If that has few keys, the left side looks them up by
//     primary key or index. For example, DELETE … WHERE id IN (SELECT … LIMIT 10) touches ten rows.
//   - If that subquery locks rows of the target itself, there is no join: a Fetch operator reads
//     the locked rows by their locators. An UPDATE or DELETE with LIMIT likewise fetches only the
//     rows that the entries of an index have selected.
//
// # A new plan node
//
// Follow physical.GapFill: git grep -w GapFill finds its places.
//
//  1. If the binder produces it, define it in planner/logical too, where the rules must be able to
//     copy and print it (rewrite.go and format.go there). List its expressions in set.go.
//  2. Define it in planner/physical as plain data, and state its traits (traits.go), by which the
//     executor treats it. Add it to nodeKinds in planner/physical/encode.go, and to the random
//     plans of planner/physical/encode_test.go. If it keeps an order of its input, say so in
//     Ordering (ordering.go). If it has expressions, list them in OwnEffect (effect.go).
//  3. Produce it in planner/lower. Show it in planner/explain.go and planner/deparse.go, and
//     estimate its rows in planner/estimate.
//  4. Write its operator in a subpackage of executor, by the contract of executor/base/op, and create it
//     in executor/build.go.
//  5. It runs on the coordinator, unless you let executor/fragment send it to other nodes.
//  6. Add a golden plan to planner/testdata/plans, and a logic test, which also runs with batches
//     of three rows and with spilling.
//
// # Concurrency
//
// The operators of a plan run on one goroutine. The exception is the part below a Gather, of which
// each worker runs its own copy.
//
// # Packages in this folder
//
// The code in this folder may touch plans and other nodes.
//
//   - sqlfunc: runs functions in LANGUAGE sql that the planner has not inlined.
//   - plpgsql: the interpreter of PL/pgSQL.
//   - fragment: runs parts of a plan on the nodes that lead the shards.
//   - footprint: finds the plans that are certain to be short, and the rows that they can touch.
package executor
