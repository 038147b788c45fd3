package place

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync/atomic"
)

// pinned is a directory that fails once its path leads to another directory than it did at first. Storage that
// is unmounted leaves an empty mount point, which would take further files and hide them at the next mount.
type pinned struct {
	directory
	// first is nil until the directory has been seen to exist.
	first atomic.Pointer[fs.FileInfo]
}

func (p *pinned) check() error {
	now, err := os.Stat(string(p.directory))
	if err == nil {
		p.first.CompareAndSwap(nil, &now)
	}
	if first := p.first.Load(); first != nil && (errors.Is(err, fs.ErrNotExist) || err == nil && !os.SameFile(*first, now)) {
		return fmt.Errorf("%s was unmounted or replaced while it was in use", p.directory)
	}
	return nil // the call itself reports any other error
}

// guard checks before a call, so that it creates no folder, and afterwards, so that its result counts.
func (p *pinned) guard(call func() error) error {
	if err := p.check(); err != nil {
		return err
	}
	err := call()
	if moved := p.check(); moved != nil {
		return moved
	}
	return err
}

func (p *pinned) Put(ctx context.Context, name string, data []byte) error {
	return p.guard(func() error { return p.directory.Put(ctx, name, data) })
}

func (p *pinned) Delete(ctx context.Context, name string) error {
	return p.guard(func() error { return p.directory.Delete(ctx, name) })
}

func (p *pinned) Get(ctx context.Context, name string, limit int64) (data []byte, err error) {
	err = p.guard(func() error {
		data, err = p.directory.Get(ctx, name, limit)
		return err
	})
	return data, err
}

func (p *pinned) GetRange(ctx context.Context, name string, offset int64, data []byte) error {
	return p.guard(func() error { return p.directory.GetRange(ctx, name, offset, data) })
}

func (p *pinned) List(ctx context.Context, folder string) (files map[string]Info, err error) {
	err = p.guard(func() error {
		files, err = p.directory.List(ctx, folder)
		return err
	})
	return files, err
}
