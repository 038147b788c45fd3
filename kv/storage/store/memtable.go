package store

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dejaq/fasti/kv/base/admission"
)

// When all memtables are full, Pebble stalls every writer until a flush has ended. This file lets bulk
// writers wait earlier, so that small commits always find room.

const (
	// memTablePoll is how often AwaitMemTable looks.
	memTablePoll = 2 * time.Millisecond
	// maxMemTableWait keeps a stuck flush from making a call between nodes time out.
	maxMemTableWait = time.Second
	// keyOverhead is about what a key takes in a memtable beyond its bytes in a batch.
	keyOverhead = 40
)

// flushWatch estimates how much has been written since the running flush began.
type flushWatch struct {
	isRunning atomic.Bool
	written   atomic.Int64
	// begun and ended count the flushes, which run one at a time.
	begun, ended atomic.Uint64
}

// Flushes returns how many flushes have begun and ended. A write is in a file once more have ended than had begun before it.
func (s *Store) Flushes() (begun, ended uint64) { return s.flush.begun.Load(), s.flush.ended.Load() }

func (f *flushWatch) begin() {
	f.begun.Add(1)
	f.written.Store(0)
	f.isRunning.Store(true)
}

func (f *flushWatch) noteBatch(b *Batch) {
	if f.isRunning.Load() {
		f.written.Add(int64(b.Len()) + keyOverhead*int64(b.Count()))
	}
}

// AwaitMemTable waits while a flush is running and the next memtable is already half full.
func (s *Store) AwaitMemTable(ctx context.Context) {
	for range maxMemTableWait / memTablePoll {
		if !s.isFlushBehind() || ctx.Err() != nil {
			return
		}
		time.Sleep(memTablePoll)
	}
}

func (s *Store) isFlushBehind() bool {
	return s.flush.isRunning.Load() && s.flush.written.Load() >= int64(s.opts.MemTableSize/2)
}

// flushCategory is what Pebble calls the output files of flushes.
const flushCategory = "pebble-memtable-flush"

// flushFile lets commits use the core of a flush, as long as no writer waits for that flush.
type flushFile struct {
	vfs.File
	s    *Store
	task *admission.Task
}

// Write implements vfs.File.
func (f *flushFile) Write(p []byte) (int, error) {
	if !f.s.isFlushBehind() {
		f.task.Yield()
	}
	return f.File.Write(p)
}
