package bucket

import (
	"cmp"
	"slices"
	"sync/atomic"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
)

const (
	// A task has at most so many rows and bytes, unless it is a single bucket. Its operator then
	// works in the processor's cache.
	taskRows, taskBytes = 32 << 10, 1 << 20
	// overhead is about how many times the size of its rows an operator needs to sort or hash them.
	overhead = 3
	// valuesOverhead replaces it for the packed values of percentiles, which may double when they are unpacked.
	valuesOverhead = 2*overhead + 1
	// leastMemory is the share of work_mem below which a worker does not go, unless work_mem is smaller.
	leastMemory = 256 << 10
	// forcedTasks is the number of tasks for Options.IsForced.
	forcedTasks = 5
)

// Task is a range of buckets.
type Task struct {
	from, to int
	size     size
	// Before is the number of rows in all earlier buckets, and Total that in all buckets.
	Before, Total int64
}

// Options say how a Queue forms and runs its tasks.
type Options struct {
	// IsOrdered makes a worker return the rows of a task only after those of all earlier tasks.
	IsOrdered bool
	// IsForced divides even a few rows into several tasks, for tests.
	IsForced bool
	// HasValues says that the rows are partial states with lists of values.
	HasValues bool
	// Streamed, if not nil, has further rows for each task, which its operator does not keep in memory.
	Streamed *Store
}

// Queue hands the tasks of a Store to workers.
type Queue struct {
	tasks   []Task
	done    []chan struct{} // by task; nil unless the tasks are ordered
	workers int
	workMem int64 // of each worker

	next, admitted atomic.Int64
}

// Init fills an empty Queue with the tasks of a finished Store.
func (u *Queue) Init(q *op.Context, s *Store, o Options) {
	free := q.OperatorMemory() - s.account.Used()
	if o.Streamed != nil {
		free -= o.Streamed.account.Used()
	}
	free = max(min(free, q.Memory.Room()), 2*leastMemory)
	factor := int64(overhead)
	if o.HasValues {
		factor = valuesOverhead
	}
	u.tasks = formTasks(s, o, min(max(free/int64(q.Workers), leastMemory)/factor, taskBytes))
	largest := int64(leastMemory)
	for _, t := range u.tasks {
		largest = max(largest, factor*t.size.bytes)
	}
	u.workers = max(min(q.Workers, len(u.tasks), int(free/largest)), 1)
	u.workMem = min(free/int64(u.workers), q.OperatorMemory())
	if !o.IsOrdered { // a large task at the end would leave the other workers idle
		slices.SortStableFunc(u.tasks, func(a, b Task) int { return cmp.Compare(b.size.bytes, a.size.bytes) })
		return
	}
	for range u.tasks {
		u.done = append(u.done, make(chan struct{}))
	}
}

// formTasks combines neighbouring buckets, up to a number of bytes.
func formTasks(s *Store, o Options, mostBytes int64) (tasks []Task) {
	total, before, mostRows := s.sizeOf(0, buckets).rows, int64(0), int64(taskRows)
	if o.IsForced {
		mostRows = min(mostRows, total/forcedTasks)
	}
	for i, one := range s.sizes {
		if o.Streamed != nil {
			one.rows = max(one.rows, o.Streamed.sizes[i].rows)
		}
		if one.rows == 0 {
			continue
		}
		if n := len(tasks); n == 0 || tasks[n-1].size.rows+one.rows > mostRows || tasks[n-1].size.bytes+one.bytes > mostBytes {
			tasks = append(tasks, Task{from: i, Before: before, Total: total})
		}
		last := &tasks[len(tasks)-1]
		last.size.add(one)
		last.to, before = i+1, before+s.sizes[i].rows
	}
	return tasks
}

// Workers returns for how many workers there are tasks and memory.
func (u *Queue) Workers() int { return u.workers }

// Body returns the operator that computes the result of a task, or nil if that is known to be empty
// and the tasks are not ordered.
type Body func(Task) (op.Operator, error)

// Worker returns an operator that takes tasks from u until none is left, and returns their results.
// If enough such operators have been opened already, it takes none.
func (u *Queue) Worker(body Body) op.Operator { return &worker{queue: u, body: body} }

type worker struct {
	queue *Queue
	body  Body

	q       *op.Context // nil if the worker is not needed
	task    int
	running op.Operator // of that task; nil between two tasks
}

func (w *worker) Open(q *op.Context) error {
	if w.queue.admitted.Add(1) <= int64(w.queue.workers) {
		w.q = q.Child(q.Go)
		w.q.WorkMem, w.q.Workers = w.queue.workMem, 1
	}
	return nil
}

func (w *worker) Next() (*vector.Batch, error) {
	for w.q != nil {
		if w.running == nil {
			if err := w.beginTask(); w.running == nil || err != nil {
				return nil, err
			}
		}
		b, err := w.running.Next()
		if err == nil {
			err = w.awaitTurn()
		}
		switch {
		case err != nil:
			return nil, err
		case b != nil:
			return b, nil
		}
		if err := w.Close(); err != nil {
			return nil, err
		}
		// The consumer has asked for more, so it has passed on the last batch of the task.
		if w.queue.done != nil {
			close(w.queue.done[w.task])
		}
	}
	return nil, nil
}

// beginTask opens the operator of the next task, if there is one.
func (w *worker) beginTask() (err error) {
	for w.running == nil {
		if w.task = int(w.queue.next.Add(1)) - 1; w.task >= len(w.queue.tasks) {
			return nil
		}
		if w.running, err = w.body(w.queue.tasks[w.task]); err != nil {
			return err
		}
	}
	return w.running.Open(w.q)
}

// awaitTurn waits for the end of the previous task, if the tasks are ordered. A running worker has that
// task, because tasks are taken in order.
func (w *worker) awaitTurn() error {
	if w.queue.done == nil || w.task == 0 {
		return nil
	}
	select {
	case <-w.queue.done[w.task-1]:
		return nil
	case <-w.q.Go.Done():
		return w.q.Cause()
	}
}

// Close ends the current task.
func (w *worker) Close() error {
	running := w.running
	if w.running = nil; running == nil {
		return nil
	}
	defer w.q.Close()
	return running.Close()
}
