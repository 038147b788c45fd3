// Package bucket divides rows so that serial operators can sort, group and join them on all cores.
//
// The work has two phases. First, the workers that produce the rows write them to a Store, which has
// 256 buckets. A row's bucket follows from the hash of its keys, or from the range in which its first
// sort key lies. Then a Queue combines neighbouring buckets into tasks that fit the processor's cache.
// Each worker takes one task after the other, and runs an ordinary operator over its rows.
//
// Repartition runs both phases for a physical.Repartition. Package join uses a Store for each side.
//
// # Memory
//
// Each Writer collects up to 2 MiB of rows, orders them by bucket, and adds them to the Store as a
// block. Once the Store has used its part of work_mem, or half of the memory that the statement and the
// node can spare, further blocks go to the Writer's temporary file. So there is one file for each worker,
// and not one for each bucket. A block in a file keeps 3 KiB of offsets in memory.
//
// The operators of the tasks share the rest of work_mem. If the tasks are too large for that, fewer
// workers run. One huge key makes one huge task, whose operator spills as it would without buckets.
//
// # Concurrency
//
// A Store and a Queue are shared by workers. A Writer and an operator belong to one goroutine.
// Admission control may hold a worker back, so no worker waits for another that has not started.
package bucket
