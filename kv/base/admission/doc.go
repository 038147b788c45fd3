// Package admission decides when statements and background jobs run. It bounds the short statements
// that run at once, and makes long work give way to them.
//
// # Short statements
//
// If hundreds of statements ran at once, each would take its snapshot and then wait for a core. A consumer
// would then find that others have taken all the rows it sees. So a statement first waits for a slot
// (Task.Admit), of which there are two more than cores. It gives the slot up for good (StepAside) when it waits
// for a lock, its commit, its client or another node, and when it becomes long.
//
// Sessions that hold locks or a snapshot go first. Next come statements of a kind that has no other
// waiter, in turns with all others, each in the order of arrival. While clients abandon their waiting
// statements, the newest goes first instead (slots.go), and logins are paced (impatience.go).
//
// While short statements saturate the cores, commits gather in fewer log entries (Controller.Saturation).
//
// In a cluster, a statement with SKIP LOCKED also needs a slot of a second set, which it keeps while it waits
// for other nodes (Task.AdmitLease).
//
// # Long work
//
// Go's scheduler has no priorities. If long work keeps all its processors busy, a small commit waits
// up to 10 ms at each of its hand-overs between goroutines. A Controller therefore bounds the long
// work that runs at once.
//
// Each statement and each background job is a Task, and calls Pace wherever it checks for
// cancellation. A task runs freely for its first 10 ms of work. After that it is long, and runs in turns
// of 20 ms. Between two turns it waits behind the other long tasks. Some periodic jobs also pause between their rounds.
//
// # The share
//
// One number, the share, says how many cores long work may use. It can be a fraction. Ten times a second
// it falls by a quarter or rises by a twentieth of the cores, towards a target that depends on the
// Pressure on small commits (pressure.go). Followers get the pressure from their leaders.
//
//	pressure     small commits                                      target
//	Idle, Busy   are as fast as usual                               all cores
//	Crowded      together lose a third of a second each second      3/4, and one core stays free
//	Delayed      and a third take twice their best time plus 1 ms   1/8
//	Stalled      and lose 15 ms each, or 5 s each second            1/16
//
// The Class of a task says how the share applies to it:
//
//   - Vital work never waits.
//   - Awaited work may use four times the share, up to half of the cores, and goes before background work.
//   - Owed work moves forward in the queue as its debt grows. It may use twice the share at debt 0.5,
//     and no longer waits from 0.875.
//   - Optional work gets the remainder, but at least two turns a second.
//
// Large log entries wait in PaceWrite. While commits are delayed, they go one at a time, and while those
// are stalled, they rest up to three quarters of the time. From a debt of compactions of 0.5, their bytes
// are slowed down until that debt stops growing. A move, whose steps run on several nodes, calls Rest between them.
//
// Within its turns, long work also offers its core to waiting threads (yield.go).
//
// Never call Pace in an applier, under a lock that commits need, or in work that a short statement waits for.
// A lock that long statements share with a job must be a Mutex.
//
// # Invariants
//
//   - A1: a turn ends by the clock, whatever its task does. A task that waits for a lock, a client
//     or the disk therefore never blocks the queue, and admission cannot cause a deadlock.
//   - A2: no task starves. Tasks that have had few turns go first, but only tasks that arrive within
//     twice maxHandicap can overtake a waiting one.
//   - A3: the cores of the share do not stay idle. If the tasks that have turns are blocked, more
//     tasks are admitted.
//   - A4: a slot ends by the clock too, so a missing StepAside costs time but causes no deadlock.
//   - A5: no short statement starves. Each lane gets a part of the slots, and newer statements overtake
//     a waiting one for at most maxOvertaken.
//   - A6: slots are added while statements wait and cores are idle, as when the running ones read from the disk.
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
package admission
