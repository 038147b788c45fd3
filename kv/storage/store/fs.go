package store

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// The file systems a store may lie on. CrashableFS is in memory and can be cloned
// as a crash would leave it: CrashClone(CrashCloneCfg{UnsyncedDataPercent, RNG}).
type (
	FS            = vfs.FS
	File          = vfs.File
	OpenOption    = vfs.OpenOption
	CrashableFS   = vfs.MemFS
	CrashCloneCfg = vfs.CrashCloneCfg
	// DiskUsage is the space of a disk, in bytes.
	DiskUsage = vfs.DiskUsage
)

// DiskFS returns the operating system's files.
func DiskFS() FS { return vfs.Default }

// MemFS returns a new, empty file system in memory.
func MemFS() FS { return vfs.NewMem() }

// InMemory reports whether fs is a file system in memory, or wraps one.
func InMemory(fs FS) bool {
	_, ok := vfs.Root(fs).(*vfs.MemFS)
	return ok
}

// NewCrashableMem returns a new, empty file system in memory that remembers what
// was synced.
func NewCrashableMem() *CrashableFS { return vfs.NewCrashableMem() }

// DiskOperation is a class of operations on a file system.
type DiskOperation uint8

// The classes that Intercept tells apart.
const (
	DiskRead DiskOperation = iota // and whatever else changes no content
	DiskWrite
	DiskSync
	DiskRename
	DiskCreateOrRemove
)

// Intercept returns fs with a hook for tests, which is called before each operation and can fail it.
func Intercept(fs FS, hook func(op DiskOperation, path string) error) FS {
	return errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		switch op.Kind {
		case errorfs.OpFileWrite, errorfs.OpFileWriteAt:
			return hook(DiskWrite, op.Path)
		case errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileSyncTo:
			return hook(DiskSync, op.Path)
		case errorfs.OpRename, errorfs.OpReuseForWrite:
			return hook(DiskRename, op.Path)
		case errorfs.OpCreate, errorfs.OpLink, errorfs.OpMkdirAll, errorfs.OpRemove, errorfs.OpRemoveAll:
			return hook(DiskCreateOrRemove, op.Path)
		default:
			return hook(DiskRead, op.Path)
		}
	}))
}

// FailSyncs returns fs whose syncs of files fail as on a full disk while fail is
// true: for tests of what a node does then.
func FailSyncs(fs FS, fail *atomic.Bool) FS {
	return Intercept(fs, func(op DiskOperation, _ string) error {
		if op == DiskSync && fail.Load() {
			return errNoSpace
		}
		return nil
	})
}

// HoldSyncs returns fs whose syncs of files wait while hold is locked: for tests of what
// happens meanwhile.
func HoldSyncs(fs FS, hold *sync.RWMutex) FS {
	return Intercept(fs, func(op DiskOperation, _ string) error {
		if op == DiskSync {
			hold.RLock()
			defer hold.RUnlock()
		}
		return nil
	})
}

var errNoSpace = errors.New("no space left on device")
