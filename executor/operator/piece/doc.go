// Package piece runs a window such as lag(v) OVER (PARTITION BY device ORDER BY ts) in the workers and
// on the nodes that scan the rows.
//
// A piece has all rows of a range of times (read.PieceScan). A worker sorts one piece after the other, and
// runs the ordinary window over it. Suppose that the calls look b rows behind and a rows ahead:
//
//   - A row with b predecessors and a successors in its piece is finished. It goes on to the steps above
//     the window, such as a filter and a partial aggregate.
//   - The first and last a + b rows of each partition are edge rows. They include the unfinished rows, and
//     every row that an unfinished row of any piece looks at. The coordinator runs the window again over all
//     edge rows, and keeps the unfinished ones.
//
// A row that belongs to no piece is an unfinished edge row, which is always correct. That covers NULL times,
// huge slices, slices that several sites share, and scans that cannot be cut. A worker also treats all
// further rows like that once its pieces have had too many edge rows.
//
// # Memory
//
// The sorts of all workers share one work_mem, and spill beyond that. Edge rows collect while
// the steps read the finished rows. At 1 MiB of them, the worker ends the input of the steps, returns their
// results and the edge rows, and begins another round with new steps.
package piece
