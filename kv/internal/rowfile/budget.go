package rowfile

import (
	"sync/atomic"

	"github.com/dejaq/fasti/kv/store"
)

// maxCaches bounds the Caches of a Budget, and thereby their open files.
const maxCaches = 128

// Budget limits all Caches of a node together.
type Budget struct {
	// MaxMemory bounds the bytes of the hash tables, and MaxDisk those of the files.
	MaxMemory, MaxDisk int64
	// NewFile creates a file that disappears when it is closed.
	NewFile func() (store.File, error)
	// HasSpace reports whether the disk has space that nothing else will need soon.
	HasSpace func() bool

	memory, disk, caches atomic.Int64
}

// Memory returns the bytes of all hash tables.
func (b *Budget) Memory() int64 { return b.memory.Load() }

// Disk returns the bytes of all files.
func (b *Budget) Disk() int64 { return b.disk.Load() }

// take adds an amount to a counter, unless the sum would exceed a limit.
func take(counter *atomic.Int64, amount, limit int64) bool {
	if counter.Add(amount) > limit {
		counter.Add(-amount)
		return false
	}
	return true
}
