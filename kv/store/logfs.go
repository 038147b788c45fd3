package store

import (
	"errors"
	"fmt"
	"syscall"
	"unsafe"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	// logBlock is what a disk writes at once; some take nothing smaller.
	logBlock = 4 << 10
	// logStep is by how much a file of the write-ahead log grows at once: little enough that the
	// sync which writes so many zeros takes hardly longer than others.
	logStep = 64 << 10
	// logBuffer is how much is written at once when nobody waits for less: about an entry of a load.
	logBuffer = 1 << 20
	// logReserve bounds how far a log file is allocated ahead, which keeps it contiguous. Below that
	// size its allocation doubles, so that the files of an idle store stay small.
	logReserve = 4 << 20
)

// logFS is the file system of a store on a disk. It keeps errors of the write-ahead log and of
// directories from Pebble, which would panic. And it writes the files of that log as a
// logFile does, with zeros ahead of what is written: a sync that has neither a new length nor new blocks
// to note writes once where others write twice, and takes three quarters of the time. Behind the last
// record then stand zeros, or what a file held before it was used again. Pebble takes either for
// the end of the log, since no later record says that more had been synced.
type logFS struct {
	FS
	s *Store
}

// Create implements FS.
func (l logFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return l.open(name, c, func() (vfs.File, error) { return l.FS.Create(name, c) })
}

// ReuseForWrite implements FS.
func (l logFS) ReuseForWrite(from, to string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return l.open(to, c, func() (vfs.File, error) {
		if !l.s.shrinking.Load() {
			return l.FS.ReuseForWrite(from, to, c)
		}
		if err := l.Remove(from); err != nil {
			return nil, err
		}
		return l.FS.Create(to, c)
	})
}

// OpenDir implements FS.
func (l logFS) OpenDir(name string) (vfs.File, error) {
	dir, err := l.FS.OpenDir(name)
	if err != nil {
		return nil, err
	}
	return guardedDir{dir, l.s}, nil
}

// Unwrap implements FS.
func (l logFS) Unwrap() FS { return l.FS }

// open calls create, and wraps the file if it belongs to the write-ahead log.
func (l logFS) open(name string, c vfs.DiskWriteCategory, create func() (vfs.File, error)) (vfs.File, error) {
	if c != walCategory {
		return create()
	}
	// A failed store starts no new log file. Recovery accepts a torn end only in the last one.
	if l.s.Failed() == nil {
		f, err := create()
		if err == nil {
			f, err = ahead(f, c)
		}
		if err == nil {
			return guardedLog{f, l.s}, nil
		}
		l.s.fail(fmt.Errorf("create %s: %w", name, err))
	}
	placeholder, err := vfs.NewMem().Create("discarded", c)
	return guardedLog{placeholder, l.s}, err
}

// ahead returns f, if it is one of the log, as a logFile.
func ahead(f vfs.File, category vfs.DiskWriteCategory) (vfs.File, error) {
	if category != walCategory {
		return f, nil
	}
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	direct(f.Fd(), true)
	return &logFile{File: f, buf: aligned(logBuffer), size: info.Size()}, nil
}

// walCategory is what Pebble calls the files of its write-ahead log.
const walCategory = "pebble-wal"

// logFile is a file that is written from its beginning to its end. It passes the page cache by where
// the file system lets it, so that a sync need not look there for what to write, which takes a
// fifth off it. For that it writes whole blocks, the last one again with what comes behind. What was not
// synced is gone with the process.
type logFile struct {
	vfs.File
	buf      []byte // aligned to blocks
	used     int    // bytes of buf
	from     int64  // where in the file buf begins: with a block
	size     int64  // of the file
	reserved int64  // up to where blocks have been allocated
}

// Preallocate implements vfs.File and does nothing. Pebble asks for more than a whole memtable at
// once, even for a file that stays almost empty. The method write allocates smaller steps instead.
func (*logFile) Preallocate(_, _ int64) error { return nil }

// Write implements vfs.File.
func (f *logFile) Write(p []byte) (n int, err error) {
	for n < len(p) {
		if f.used == len(f.buf) {
			if err := f.put(); err != nil {
				return n, err
			}
		}
		m := copy(f.buf[f.used:], p[n:])
		f.used += m
		n += m
	}
	return n, nil
}

// SyncData implements vfs.File.
func (f *logFile) SyncData() error {
	if err := f.put(); err != nil {
		return err
	}
	return f.File.SyncData()
}

// Sync implements vfs.File.
func (f *logFile) Sync() error { return f.SyncData() }

// put writes buf into the file, and keeps of it what is in a block that is not full.
func (f *logFile) put() error {
	end := (f.used + logBlock - 1) &^ (logBlock - 1)
	ahead := end
	if f.from+int64(end) > f.size {
		ahead = min(end+logStep, len(f.buf))
	}
	clear(f.buf[f.used:ahead])
	err := f.write(ahead)
	if err != nil && ahead > end { // the disk may have room for this alone
		err = f.write(end)
	}
	if err != nil {
		return err
	}
	full := f.used &^ (logBlock - 1)
	f.from += int64(full)
	f.used = copy(f.buf, f.buf[full:f.used])
	return nil
}

// write writes the first n bytes of buf, whole blocks.
func (f *logFile) write(n int) error {
	if end := f.from + int64(n); end > max(f.size, f.reserved) {
		f.reserved = end + min(end, logReserve)
		_ = f.File.Preallocate(f.from, f.reserved-f.from) // the write reports a full disk
	}
	_, err := f.WriteAt(f.buf[:n], f.from)
	if errors.Is(err, syscall.EINVAL) { // blocks of this disk are larger
		direct(f.Fd(), false)
		_, err = f.WriteAt(f.buf[:n], f.from)
	}
	if err == nil {
		f.size = max(f.size, f.from+int64(n))
	}
	return err
}

// aligned returns a buffer that begins with a block.
func aligned(n int) []byte {
	b := make([]byte, n+logBlock)
	skip := -uintptr(unsafe.Pointer(unsafe.SliceData(b))) % logBlock
	return b[skip : int(skip)+n : int(skip)+n]
}
