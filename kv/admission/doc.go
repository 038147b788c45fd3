// Package admission makes long work give way to short statements.
//
// Go's scheduler has no priorities. If long work keeps all its processors busy, a small commit waits
// up to 10 ms at each of its hand-overs between goroutines. A Controller therefore bounds the long
// work that runs at once to the number of cores, and to fewer while small commits are arriving.
//
// Each statement and each background job is a Task, and calls Pace wherever it checks for
// cancellation. A task runs freely for its first 10 ms of work. After that it is long, and runs in turns
// of 20 ms. Between two turns it waits behind the other long tasks. If small commits are slow all the
// same, long work rests half of the time (delay.go).
//
// # Invariants
//
//   - A1: a turn ends by the clock, whatever its task does. A task that waits for a lock, a client
//     or the disk therefore never blocks the queue, and admission cannot cause a deadlock.
//   - A2: no task starves. Tasks that have had few turns go first, but only tasks that arrive within
//     maxHandicap can overtake a waiting one.
//   - A3: cores do not stay idle, except for those rests. If the tasks that have turns are blocked, more
//     tasks are admitted.
//
// The package changes no setting of the Go runtime, so it also works in an embedded node.
//
// # Why the server also has spare processors
//
// A goroutine in a short system call, such as a log sync, keeps its processor, which left two cores
// idle for a fifth of the time. A log thread outside the runtime would need cgo, so fasti start
// raises GOMAXPROCS by two. That doubles the rate of small statements during one large scan, and
// costs a tenth when only two connections are active. It does not help against several large
// statements at once. Profile-guided builds gained at most 6 %, and need a build cache of their own.
//
// # Thresholds
//
// This package and its callers together apply these rules:
//
//   - Long statements, backups, index builds, packing, refreshes of continuous aggregates and
//     outgoing Raft snapshots take turns.
//   - While a node applies more than 100 small commits a second, long work leaves a quarter of the
//     cores free, and at least one of two. Index builds then commit in small pieces. The same holds
//     after the groups that the node leads have got ten small one-phase commits with pauses under
//     10 ms, however long each of them took.
//   - Meanwhile, the store's compactions rest up to seven eighths of the time, and less the further
//     they are behind. Scans for garbage and the building of Bloom filters rest too. Compactions
//     do not rest while a bulk writer waits for them.
//   - If those commits still take more than twice as long as the fastest recent ones, plus 1 ms,
//     long work rests half of the time, and loads send only 1 MiB at a time. The margin is 5 ms if
//     there are pauses between the commits.
//   - Once the delay exceeds 8 ms, the chunks and steps of large transactions rest too, for up to four
//     fifths of the time.
//   - Bulk writes may have 4 MiB in flight in each replication group, so a small commit never
//     queues behind more than that.
package admission
