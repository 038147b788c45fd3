package store

import (
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// guardedFS is the file system of a store on a disk. Its directories are guardedDirs. It reads tables
// as checkedTables, and writes them as bufferedTables.
type guardedFS struct {
	FS
	s *Store
}

// OpenDir implements FS.
func (g guardedFS) OpenDir(name string) (vfs.File, error) {
	dir, err := g.FS.OpenDir(name)
	if err != nil {
		return nil, err
	}
	return guardedDir{dir, g.s}, nil
}

// Unwrap implements FS.
func (g guardedFS) Unwrap() FS { return g.FS }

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
