package store

import (
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// guardedLog is a file of the write-ahead log that reports its errors to the store instead of to
// Pebble. Pebble panics when it switches to the next log file after such an error, and that would
// end a program that embeds the node. Once the store has failed, nothing more is written, so the
// file looks as it would after a crash. No lost write is acknowledged, because every writer checks
// Store.Failed after its sync.
type guardedLog struct {
	vfs.File
	s *Store
}

// do runs an operation unless the store has failed, and fails the store if the operation fails.
func (f guardedLog) do(name string, operation func() error) error {
	if f.s.Failed() == nil {
		if err := operation(); err != nil {
			f.s.fail(fmt.Errorf("%s the write-ahead log: %w", name, err))
		}
	}
	return nil
}

// Write implements vfs.File.
func (f guardedLog) Write(p []byte) (int, error) {
	return len(p), f.do("write", func() error { _, err := f.File.Write(p); return err })
}

// Sync implements vfs.File.
func (f guardedLog) Sync() error { return f.do("sync", f.File.Sync) }

// SyncData implements vfs.File.
func (f guardedLog) SyncData() error { return f.do("sync", f.File.SyncData) }

// SyncTo implements vfs.File.
func (f guardedLog) SyncTo(length int64) (fullSync bool, err error) {
	err = f.do("sync", func() (err error) { fullSync, err = f.File.SyncTo(length); return err })
	return fullSync, err
}

// Close implements vfs.File.
func (f guardedLog) Close() error {
	err := f.File.Close()
	return f.do("close", func() error { return err })
}

// guardedDir is a directory whose failed sync aborts the store before Pebble can panic.
type guardedDir struct {
	vfs.File
	s *Store
}

// Sync implements vfs.File.
func (d guardedDir) Sync() error {
	err := d.File.Sync()
	if err != nil {
		d.s.abort(fmt.Errorf("sync the directory: %w", err))
	}
	return err
}
