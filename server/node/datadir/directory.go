package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/etcd/etcdserver"
)

const (
	formatFile    = "FASTI"
	lockFile      = "LOCK"
	formatVersion = 3
)

// Dir is a locked data directory.
type Dir struct {
	path      string
	lock      *os.File
	temporary bool // removed on close
	format    int  // as its format file says
}

// OpenExisting is Open for a directory that must not be created.
func OpenExisting(path string) (*Dir, error) {
	if _, err := os.Stat(filepath.Join(path, formatFile)); err != nil {
		return nil, fmt.Errorf("%s is not a Fasti data directory: %w", path, err)
	}
	return Open(path)
}

// Open creates or checks the directory, and locks it.
func Open(path string) (*Dir, error) {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	lock, err := os.OpenFile(filepath.Join(path, lockFile), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	d := &Dir{path: path, lock: lock}
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		_ = lock.Close()
		if errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, fmt.Errorf("data directory %s is in use by another process", path)
		}
		return nil, fmt.Errorf("lock data directory %s: %w", path, err)
	}
	if err := d.checkFormat(); err != nil {
		_ = lock.Close()
		return nil, err
	}
	return d, nil
}

// Protect closes the directory's folders to other users. The directory itself may be a mount point that
// belongs to somebody else, and the stores create their files with the default mode.
func (d *Dir) Protect() error {
	entries, err := os.ReadDir(d.path)
	if err != nil {
		return err
	}
	for _, e := range entries {
		info, err := os.Stat(d.Sub(e.Name()))
		if err != nil || !info.IsDir() || info.Mode().Perm()&0o077 == 0 || e.Name() == "lost+found" {
			continue
		}
		// A node that reaches its volume through a group cannot change the mode, and need not.
		if err := os.Chmod(d.Sub(e.Name()), info.Mode()&^0o077); err != nil && info.Mode().Perm()&0o007 != 0 {
			return fmt.Errorf("all users can read the data, and the node cannot prevent it: %w", err)
		}
	}
	return nil
}

// OpenTemporary creates the directory of a node in memory, which needs one for the files of etcd.
func OpenTemporary() (*Dir, error) {
	sweepTemporary()
	path, err := os.MkdirTemp("", temporaryPrefix)
	if err != nil {
		return nil, err
	}
	d, err := Open(path)
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(path))
	}
	d.temporary = true
	return d, nil
}

// OpenInspected is for a node that must not change the directory at path. It returns a temporary
// directory with a copy of the metadata, and a file system for the stores that writes into memory.
func OpenInspected(path string) (*Dir, store.FS, error) {
	d, err := OpenTemporary()
	if err != nil {
		return nil, nil, err
	}
	i, err := ReadIdentity(path)
	if err == nil {
		err = i.write(d.path)
	} else if errors.Is(err, os.ErrNotExist) {
		err = nil // the node makes one
	}
	if err = errors.Join(err, os.CopyFS(d.Sub("etcd"), os.DirFS(filepath.Join(path, "etcd")))); err != nil {
		return nil, nil, errors.Join(fmt.Errorf("copy the metadata: %w", err), d.Close())
	}
	return d, store.Overlay(store.DiskFS()), nil
}

// temporaryPrefix begins the names of temporary directories.
const temporaryPrefix = "fasti-memory-"

// sweepTemporary removes the temporary directories of processes that were killed:
// those whose lock nobody holds. One that is just being made has no lock file yet.
func sweepTemporary() {
	paths, _ := filepath.Glob(filepath.Join(os.TempDir(), temporaryPrefix+"*"))
	for _, path := range paths {
		lock, err := os.Open(filepath.Join(path, lockFile))
		if err != nil {
			continue
		}
		if syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) == nil {
			if _, err := os.Stat(filepath.Join(path, formatFile)); err == nil {
				_ = os.RemoveAll(path)
			}
		}
		_ = lock.Close()
	}
}

// checkFormat reads the format file, or writes it into a directory that is new.
func (d *Dir) checkFormat() error {
	name := filepath.Join(d.path, formatFile)
	content, err := os.ReadFile(name)
	if errors.Is(err, os.ErrNotExist) {
		entries, err := os.ReadDir(d.path)
		if err != nil {
			return err
		}
		for _, e := range entries {
			// mkfs puts lost+found into the root of a new volume.
			if e.Name() != lockFile && e.Name() != formatFile+".tmp" && e.Name() != "lost+found" {
				return fmt.Errorf("data directory %s contains %q but no %s file, so it is not Fasti's; choose an empty directory with --data", d.path, e.Name(), formatFile)
			}
		}
		return d.Upgrade()
	}
	if err != nil {
		return err
	}
	text, ok := strings.CutPrefix(strings.TrimSpace(string(content)), "fasti ")
	version, err := strconv.Atoi(text)
	switch {
	case !ok || err != nil || version < 1:
		return fmt.Errorf("data directory %s is damaged: its %s file says %q", d.path, formatFile, content)
	case version > formatVersion:
		return fmt.Errorf("data directory %s has format %d, but this version of Fasti reads formats up to %d; use a newer version", d.path, version, formatVersion)
	}
	d.format = version
	return nil
}

// NeedsUpgrade reports whether the directory has the format of an earlier release.
func (d *Dir) NeedsUpgrade() bool { return d.format != formatVersion }

// Upgrade marks the directory as having the current format, so that older releases refuse it. It
// must be called before anything else is written.
func (d *Dir) Upgrade() error {
	if !d.NeedsUpgrade() {
		return nil
	}
	d.format = formatVersion
	return writeSynced(d.path, formatFile, fmt.Sprintf("fasti %d\n", formatVersion))
}

// CheckStores refuses a directory that has lost its logs or rows, because a node that has forgotten
// its votes must not vote again. The stores must exist if hadStores is set, or if the metadata
// exists, which is created after them.
func (d *Dir) CheckStores(hadStores bool) error {
	if _, err := os.Stat(d.Sub("etcd")); err != nil && !hadStores || d.temporary {
		return nil // its first start was cut off, or its stores are elsewhere
	}
	for _, name := range []string{"raft", "data"} {
		if _, err := os.Stat(d.Sub(name)); errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("data directory %s has lost its folder %s; in a cluster, --join with --replace and a new directory takes the node's place", d.path, name)
		}
	}
	return nil
}

// CheckMetadata refuses a directory that has logs or rows but has lost its metadata. etcd would
// start empty, and new tables would get the ids, and so the rows, of the old ones. The stores exist
// before the metadata does, so empty ones only mean that the first start was interrupted.
func (d *Dir) CheckMetadata(log *raftlog.Store, data *store.Store) error {
	if (etcdserver.Program{}).Exists(d.Sub("etcd")) {
		return nil
	}
	it, err := data.NewIter(nil)
	if err != nil {
		return err
	}
	used := it.First() || len(log.Groups()) > 0
	if err := it.Close(); err != nil {
		return err
	}
	if used {
		return fmt.Errorf("data directory %s has lost its folder etcd: restore the directory from a backup; in a cluster, --join with --replace and a new directory takes the node's place", d.path)
	}
	return nil
}

// Path returns the path of the directory.
func (d *Dir) Path() string { return d.path }

// Sub returns the path of a part of the directory.
func (d *Dir) Sub(name string) string { return filepath.Join(d.path, name) }

// Close releases the lock, and removes a temporary directory.
func (d *Dir) Close() error {
	err := d.lock.Close()
	if d.temporary {
		err = errors.Join(err, os.RemoveAll(d.path))
	}
	return err
}

// writeSynced writes a file so that after a crash it is whole or not there.
func writeSynced(dir, name, content string) error {
	tmp := filepath.Join(dir, name+".tmp")
	f, err := os.OpenFile(tmp, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(content)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(tmp, filepath.Join(dir, name)); err != nil {
		return err
	}
	parent, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(parent.Sync(), parent.Close())
}
