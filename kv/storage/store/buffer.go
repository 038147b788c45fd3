package store

import (
	"errors"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Pebble writes its tables a block at a time, through a buffer of 4 KiB. Each of those system calls
// costs far more than copying its bytes, so the store collects them into larger writes.

const tableBufferBytes = 128 << 10

var tableBuffers = sync.Pool{New: func() any { return new([tableBufferBytes]byte) }}

// Create implements FS.
func (g guardedFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := g.FS.Create(name, category)
	if err != nil || !hasBlocks(name) {
		return f, err
	}
	return &bufferedTable{File: f, buffer: tableBuffers.Get().(*[tableBufferBytes]byte)}, nil //nolint:errcheck // the pool holds only these
}

// bufferedTable is a new table's file. Pebble only appends to it, syncs it and closes it.
type bufferedTable struct {
	vfs.File
	buffer *[tableBufferBytes]byte
	length int // of the bytes in buffer
	// err is that of a failed write. Bytes are missing from then on, so no sync may succeed, and File is closed.
	err error
}

// Write implements vfs.File.
func (t *bufferedTable) Write(p []byte) (written int, err error) {
	for written < len(p) && t.err == nil {
		rest := p[written:]
		if t.length == 0 && len(rest) >= tableBufferBytes {
			// Parts and segments have large blocks, which need no copy.
			n, err := t.writeThrough(rest)
			return written + n, err
		}
		n := copy(t.buffer[t.length:], rest)
		if written, t.length = written+n, t.length+n; t.length == tableBufferBytes {
			t.err = t.flush()
		}
	}
	return written, t.err
}

func (t *bufferedTable) flush() error {
	if t.length > 0 && t.err == nil {
		_, t.err = t.writeThrough(t.buffer[:t.length])
		t.length = 0
	}
	return t.err
}

// writeThrough writes to the file, and closes it if that fails. Pebble syncs a file before it closes it, and
// would leave this one open because the sync fails too.
func (t *bufferedTable) writeThrough(p []byte) (int, error) {
	n, err := t.File.Write(p)
	if err != nil {
		t.err = errors.Join(err, t.File.Close())
	}
	return n, t.err
}

// Sync implements vfs.File.
func (t *bufferedTable) Sync() error {
	if err := t.flush(); err != nil {
		return err
	}
	return t.File.Sync()
}

// SyncData implements vfs.File.
func (t *bufferedTable) SyncData() error {
	if err := t.flush(); err != nil {
		return err
	}
	return t.File.SyncData()
}

// SyncTo implements vfs.File.
func (t *bufferedTable) SyncTo(length int64) (fullSync bool, err error) {
	if err := t.flush(); err != nil {
		return false, err
	}
	return t.File.SyncTo(length)
}

// Close implements vfs.File.
func (t *bufferedTable) Close() error {
	err := t.flush()
	if t.buffer != nil {
		tableBuffers.Put(t.buffer)
		t.buffer, t.length = nil, 0
	}
	if err != nil {
		return err
	}
	return t.File.Close()
}
