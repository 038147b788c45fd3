package store

import (
	"errors"
	"io"
	"io/fs"
	"maps"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// overlay is a file system that shows what base has and keeps what is written in memory.
type overlay struct {
	base FS
	mem  *vfs.MemFS

	mu sync.Mutex
	// gone has the files of base that were removed or replaced.
	gone map[string]bool
}

// Overlay returns base as it is, for whoever must not change it: all that is written, renamed
// or removed is so in memory alone. A store on it compacts nothing, so that it takes as much
// memory as is written to it.
func Overlay(base FS) FS {
	return &overlay{base: base, mem: vfs.NewMem(), gone: map[string]bool{}}
}

// seen returns where the file of a name is now: in memory, in base, or nowhere (nil).
func (o *overlay) seen(name string) FS {
	if _, err := o.mem.Stat(name); err == nil {
		return o.mem
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if _, err := o.base.Stat(name); err == nil && !o.gone[name] {
		return o.base
	}
	return nil
}

// hide makes sure that the file in base is seen no more.
func (o *overlay) hide(name string) {
	o.mu.Lock()
	o.gone[name] = true
	o.mu.Unlock()
}

func missing(op, name string) error { return &fs.PathError{Op: op, Path: name, Err: fs.ErrNotExist} }

// Create implements FS.
func (o *overlay) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if err := o.mem.MkdirAll(o.PathDir(name), 0o755); err != nil {
		return nil, err
	}
	o.hide(name)
	return o.mem.Create(name, c)
}

// Open implements FS.
func (o *overlay) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f := o.seen(name)
	if f == nil {
		return nil, missing("open", name)
	}
	return f.Open(name, opts...)
}

// copyUp brings the file of a name into memory.
func (o *overlay) copyUp(name string) error {
	switch o.seen(name) {
	case o.mem:
		return nil
	case nil:
		return missing("open", name)
	}
	from, err := o.base.Open(name)
	if err != nil {
		return err
	}
	to, err := o.Create(name, "overlay")
	if err != nil {
		return errors.Join(err, from.Close())
	}
	_, err = io.Copy(to, from)
	return errors.Join(err, to.Close(), from.Close())
}

// OpenReadWrite implements FS.
func (o *overlay) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	if err := o.copyUp(name); errors.Is(err, fs.ErrNotExist) {
		return o.Create(name, c)
	} else if err != nil {
		return nil, err
	}
	return o.mem.OpenReadWrite(name, c, opts...)
}

// OpenDir implements FS.
func (o *overlay) OpenDir(name string) (vfs.File, error) {
	if err := o.mem.MkdirAll(name, 0o755); err != nil {
		return nil, err
	}
	return o.mem.OpenDir(name)
}

// Link implements FS.
func (o *overlay) Link(from, to string) error {
	if err := errors.Join(o.copyUp(from), o.mem.MkdirAll(o.PathDir(to), 0o755)); err != nil {
		return err
	}
	o.hide(to)
	return o.mem.Link(from, to)
}

// Remove implements FS.
func (o *overlay) Remove(name string) error {
	f := o.seen(name)
	o.hide(name)
	switch f {
	case nil:
		return missing("remove", name)
	case o.mem:
		return o.mem.Remove(name)
	}
	return nil
}

// RemoveAll implements FS.
func (o *overlay) RemoveAll(name string) error {
	below, _ := o.List(name) // of a file none
	for _, n := range below {
		if err := o.RemoveAll(o.PathJoin(name, n)); err != nil {
			return err
		}
	}
	o.hide(name)
	return o.mem.RemoveAll(name)
}

// Rename implements FS.
func (o *overlay) Rename(from, to string) error {
	if err := errors.Join(o.copyUp(from), o.mem.MkdirAll(o.PathDir(to), 0o755)); err != nil {
		return err
	}
	o.hide(to)
	return o.mem.Rename(from, to)
}

// ReuseForWrite implements FS.
func (o *overlay) ReuseForWrite(from, to string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if err := o.Remove(from); err != nil {
		return nil, err
	}
	return o.Create(to, c)
}

// MkdirAll implements FS.
func (o *overlay) MkdirAll(dir string, perm fs.FileMode) error { return o.mem.MkdirAll(dir, perm) }

// Lock implements FS: it keeps nobody out who uses base.
func (o *overlay) Lock(name string) (io.Closer, error) {
	if err := o.mem.MkdirAll(o.PathDir(name), 0o755); err != nil {
		return nil, err
	}
	return o.mem.Lock(name)
}

// List implements FS.
func (o *overlay) List(dir string) ([]string, error) {
	if o.seen(dir) == nil {
		return nil, missing("open", dir)
	}
	all := map[string]bool{}
	names, _ := o.base.List(dir)
	for _, n := range names {
		if o.seen(o.PathJoin(dir, n)) != nil {
			all[n] = true
		}
	}
	names, _ = o.mem.List(dir)
	for _, n := range names {
		all[n] = true
	}
	return slices.Sorted(maps.Keys(all)), nil
}

// Stat implements FS.
func (o *overlay) Stat(name string) (vfs.FileInfo, error) {
	f := o.seen(name)
	if f == nil {
		return nil, missing("stat", name)
	}
	return f.Stat(name)
}

// PathBase, PathJoin, PathDir, GetDiskUsage and Unwrap implement FS.
func (o *overlay) PathBase(path string) string                 { return o.base.PathBase(path) }
func (o *overlay) PathJoin(elem ...string) string              { return o.base.PathJoin(elem...) }
func (o *overlay) PathDir(path string) string                  { return o.base.PathDir(path) }
func (o *overlay) GetDiskUsage(path string) (DiskUsage, error) { return o.base.GetDiskUsage(path) }
func (o *overlay) Unwrap() FS                                  { return nil }
