// Package operator is the folder of the operators, in one package for each family.
//
// The code in this folder may touch plans and transactions, never sessions.
//
//   - scan, filter, project, agg, join, sort, window, gapfill, limit, lock, values, write, ddl,
//     exchange: one family of operators each. executor.Build creates them from a plan.
//   - bucket: divides rows by hash or by range, so that workers can sort, group and join them.
//   - piece: runs windows such as lag over ranges of time, in the workers and on the nodes that
//     scan the rows.
//   - chunk: runs a part of a plan for growing chunks of its input, for lookup joins and for groups
//     under a LIMIT.
//   - demand: finds the operators whose side effects must wait until a LIMIT, an EXISTS or a cursor
//     asks for their rows.
//   - trigger: fires triggers: calls BEFORE triggers from the write operators, and queues AFTER
//     events.
package operator
