package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"
)

const (
	controlName = "CONTROL"
	// newControlName is the name of CONTROL until Establish is called.
	newControlName = "CONTROL.new"
	fileSuffix     = ".wal"
	writeCategory  = "wal"
	// maxSpares bounds the released files that are kept for reuse. Overwriting a file is faster than
	// growing a new one.
	maxSpares = 16
)

func (l *Log) path(file uint32) string {
	return l.opts.FS.PathJoin(l.opts.Dir, fmt.Sprintf("%010d%s", file, fileSuffix))
}

func parseFileName(name string) (file uint32, ok bool) {
	digits, ok := strings.CutSuffix(name, fileSuffix)
	n, err := strconv.ParseUint(digits, 10, 32)
	return uint32(n), ok && err == nil
}

// FileSize returns Options.FileSize or its default.
func (l *Log) FileSize() int64 { return int64(l.opts.FileSize) }

// Files returns the numbers of the oldest file and of the one that records are appended to.
func (l *Log) Files() (first, last uint32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.first, l.end.File()
}

// DiskBytes returns the size of the log's files, including the spare ones.
func (l *Log) DiskBytes() (total int64, err error) {
	names, err := l.opts.FS.List(l.opts.Dir)
	for _, name := range names {
		if info, err := l.opts.FS.Stat(l.opts.FS.PathJoin(l.opts.Dir, name)); err == nil { // it may be gone by now
			total += info.Size()
		}
	}
	return total, err
}

// Rotate starts a new file, so that the current one can be released.
func (l *Log) Rotate() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.end = positionOf(l.end.File()+1, fileStart)
	return l.syncMarker()
}

// Release drops the files before first, which no Reader may use any more. All appended records
// become durable before that, because they may be what supersedes the dropped ones.
func (l *Log) Release(first uint32) error {
	l.mu.Lock()
	from := l.first
	first = min(max(first, from), l.end.File())
	l.first = first
	err := l.syncMarker() // W5
	for file := from; err == nil && file < first; file++ {
		l.spares = append(l.spares, file)
	}
	l.mu.Unlock()
	if err != nil {
		return err
	}
	return l.trimSpares(maxSpares)
}

// DeleteSpares gives the space of the released files back.
func (l *Log) DeleteSpares() error { return l.trimSpares(0) }

func (l *Log) trimSpares(keep int) error {
	for file, ok := l.takeSpare(keep); ok; file, ok = l.takeSpare(keep) {
		if err := l.opts.FS.Remove(l.path(file)); err != nil {
			return err
		}
	}
	return nil
}

// takeSpare returns a spare file if there are more than keep.
func (l *Log) takeSpare(keep int) (file uint32, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.spares) <= keep {
		return 0, false
	}
	file, l.spares = l.spares[0], l.spares[1:]
	return file, true
}

// openForWriting points the writer at a spare file or a new one.
func (l *Log) openForWriting(path string) error {
	if spare, ok := l.takeSpare(0); ok {
		if err := l.opts.FS.Rename(l.path(spare), path); err != nil {
			return err
		}
	}
	f, err := l.opts.FS.OpenReadWrite(path, writeCategory)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err != nil {
		return errors.Join(err, f.Close())
	}
	direct(f.Fd(), true)
	previous := l.writer.file
	l.writer = blockWriter{file: f, path: path, buf: l.writer.buf, size: info.Size()}
	if previous == nil {
		return nil
	}
	return previous.Close()
}

func (l *Log) syncDir(path string) error {
	return l.do("sync", path, func() error {
		dir, err := l.opts.FS.OpenDir(path)
		if err != nil {
			return err
		}
		return errors.Join(dir.Sync(), dir.Close())
	})
}

// makeDir durably creates a directory and its missing parents.
func (l *Log) makeDir(path string) error {
	parent := l.opts.FS.PathDir(path)
	if _, err := l.opts.FS.Stat(parent); errors.Is(err, fs.ErrNotExist) && parent != path {
		if err := l.makeDir(parent); err != nil {
			return err
		}
	}
	if err := l.opts.FS.MkdirAll(path, 0o755); err != nil {
		return err
	}
	return l.syncDir(parent)
}
