package store

import (
	"errors"
	"os"
	"strings"
	"sync"
)

// Pebble deletes every file that its manifest does not list. If the manifest has lost its end, those files may
// have the only copy of some rows. The store cannot tell that loss from a write that a crash has torn. Its owner
// can, by comparing the store with the Raft log. So the deletions wait for the owner's verdict.

// keepingFS defers the removal of the files that a directory had at first.
type keepingFS struct {
	FS
	// released is closed by Store.ReleaseFiles.
	released chan struct{}

	mu sync.Mutex
	// found has the paths of those files, with true for each whose removal was asked for. It is nil after release.
	found map[string]bool
	// isRejected is set by Store.Reject.
	isRejected bool
}

func newKeepingFS(files FS, dir string, names []string) *keepingFS {
	k := &keepingFS{FS: files, released: make(chan struct{}), found: map[string]bool{}}
	for _, name := range names {
		k.found[files.PathJoin(dir, name)] = false
	}
	return k
}

// Remove implements FS.
func (k *keepingFS) Remove(path string) error {
	k.mu.Lock()
	_, isKept := k.found[path]
	if isKept {
		k.found[path] = true
	}
	k.mu.Unlock()
	if isKept {
		return nil
	}
	return k.FS.Remove(path)
}

// Unwrap implements FS.
func (k *keepingFS) Unwrap() FS { return k.FS }

// Reject makes Close return the directory to the state in which Open has found it, including the manifest that
// Pebble has replaced. It needs Options.KeepsFiles, and nobody may have relied on a write to the store.
func (s *Store) Reject() {
	if k := s.keeping; k != nil {
		k.mu.Lock()
		defer k.mu.Unlock()
		k.isRejected = k.found != nil
	}
}

// undoIfRejected removes the files that are new in the directory of a closed store. k may be nil.
func (k *keepingFS) undoIfRejected(dir string) error {
	if k == nil {
		return nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.isRejected {
		return nil
	}
	names, err := k.List(dir)
	if err != nil {
		return err
	}
	d, err := k.OpenDir(dir)
	if err != nil {
		return err
	}
	// The markers go first, so that a crash leaves none that names a missing manifest.
	for _, areMarkers := range []bool{true, false} {
		for _, name := range names {
			path := k.PathJoin(dir, name)
			if _, isOld := k.found[path]; err == nil && !isOld && strings.HasPrefix(name, "marker.") == areMarkers {
				err = k.RemoveAll(path)
			}
		}
		err = errors.Join(err, d.Sync())
	}
	return errors.Join(err, d.Close())
}

// ReleaseFiles ends Options.KeepsFiles, and deletes the files that have become obsolete. The caller has found
// that the store lacks nothing.
func (s *Store) ReleaseFiles() (failed error) {
	k := s.keeping
	if k == nil {
		return nil
	}
	k.mu.Lock()
	found := k.found
	k.found = nil
	k.mu.Unlock()
	if found != nil {
		close(k.released)
	}
	for path, isObsolete := range found {
		if !isObsolete {
			continue
		}
		if err := k.FS.Remove(path); !errors.Is(err, os.ErrNotExist) {
			failed = errors.Join(failed, err)
		}
	}
	return failed
}
