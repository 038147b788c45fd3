package wal

import (
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/dejaq/fasti/kv/storage/store"
)

// Reader reads single records. It belongs to one goroutine, and keeps one file open until Close.
type Reader struct {
	log    *Log
	file   store.File
	number uint32
}

// NewReader returns a Reader.
func (l *Log) NewReader() *Reader { return &Reader{log: l} }

// Read verifies the record at a position and returns a copy of its payload, which has size bytes.
func (r *Reader) Read(at Position, size int) ([]byte, error) {
	if err := r.log.Sync(at + 1); err != nil { // the record may still be queued
		return nil, err
	}
	return r.read(at, size)
}

func (r *Reader) read(at Position, size int) ([]byte, error) {
	if r.file == nil || r.number != at.File() {
		r.Close()
		f, err := r.log.openForReading(r.log.path(at.File()))
		if err != nil {
			return nil, err
		}
		r.file, r.number = f, at.File()
	}
	buf := make([]byte, headerSize+size)
	n, err := r.file.ReadAt(buf, int64(at.offset()))
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	payload, _, ok := r.log.salt.decodeRecord(buf[:n], at)
	if !ok || len(payload) != size {
		return nil, r.log.corruptAt(at)
	}
	return payload, nil
}

// Close closes the open file.
func (r *Reader) Close() {
	if r.file != nil {
		_ = r.file.Close() // it was only read
		r.file = nil
	}
}

func (l *Log) openForReading(path string) (store.File, error) {
	f, err := l.opts.FS.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, &store.DamageError{Path: path, Reason: "the file is missing"}
	}
	return f, err
}

func (l *Log) corruptAt(at Position) error {
	return &store.DamageError{Path: l.path(at.File()), Reason: fmt.Sprintf("checksum mismatch in the records from byte %d on", at.offset())}
}
