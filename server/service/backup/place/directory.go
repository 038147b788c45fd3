package place

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// directory is a place on the local file system. Only its owner can read the files, because they
// contain all rows and the verifiers of passwords.
type directory string

// temporaryPrefix begins the names of files that are being written. No valid name has it.
const temporaryPrefix = ".tmp-"

func (d directory) path(name string) (string, error) {
	return filepath.Join(string(d), filepath.FromSlash(name)), checkName(name)
}

func (d directory) Put(_ context.Context, name string, data []byte) error {
	path, err := d.path(name)
	if err != nil {
		return err
	}
	folder := filepath.Dir(path)
	if err := createFolder(folder); err != nil {
		return err
	}
	f, err := os.CreateTemp(folder, temporaryPrefix)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return syncFolder(folder)
}

// createFolder creates a folder and its parents so that they survive a power loss.
func createFolder(path string) error {
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) || filepath.Dir(path) == path {
		return err
	}
	if err := createFolder(filepath.Dir(path)); err != nil {
		return err
	}
	if err := os.Mkdir(path, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return syncFolder(filepath.Dir(path))
}

func syncFolder(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// open opens a file for reading.
func (d directory) open(ctx context.Context, name string) (*os.File, error) {
	path, err := d.path(name)
	if err := errors.Join(err, ctx.Err()); err != nil {
		return nil, err
	}
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() { // opening a named pipe would block
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	return os.Open(path)
}

func (d directory) GetRange(ctx context.Context, name string, offset int64, data []byte) error {
	f, err := d.open(ctx, name)
	if err != nil {
		return err
	}
	_, err = f.ReadAt(data, offset)
	return errors.Join(err, f.Close())
}

func (d directory) Get(ctx context.Context, name string, limit int64) (data []byte, err error) {
	f, err := d.open(ctx, name)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	return readAll(f, name, info.Size(), limit)
}

func (d directory) List(_ context.Context, folder string) (map[string]Info, error) {
	return d.list(folder, false)
}

// list returns either the temporary files of a folder or the others.
func (d directory) list(folder string, temporary bool) (map[string]Info, error) {
	entries, err := os.ReadDir(filepath.Join(string(d), folder))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	files := map[string]Info{}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), temporaryPrefix) != temporary || temporary && e.IsDir() {
			continue
		}
		// A prune would delete the data of a manifest that the listing omits.
		if info, err := e.Info(); err == nil {
			files[e.Name()] = Info{Size: info.Size(), Modified: info.ModTime()}
		} else if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	return files, nil
}

func (d directory) Delete(ctx context.Context, name string) error {
	path, err := d.path(name)
	if err := errors.Join(err, ctx.Err()); err != nil {
		return err
	}
	return remove(path)
}

func remove(path string) error {
	err := os.Remove(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return syncFolder(filepath.Dir(path))
}

func (d directory) Tidy(_ context.Context, folder string, before time.Time) error {
	files, err := d.list(folder, true)
	for name, info := range files {
		isOurs := strings.TrimRight(name, "0123456789") == temporaryPrefix // as os.CreateTemp names them
		if err == nil && isOurs && info.Modified.Before(before) {
			err = remove(filepath.Join(string(d), folder, name))
		}
	}
	return err
}

func (directory) KeepsVersions(context.Context) bool { return false }

func (directory) Close() {}
