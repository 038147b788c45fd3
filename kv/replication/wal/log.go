package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"sync"

	"github.com/dejaq/fasti/kv/storage/store"
)

// maxBatch bounds the bytes of a batch, so that offsets fit into 32 bits.
const maxBatch = 1 << 30

// Log is an open write-ahead log. It is safe for concurrent use.
type Log struct {
	opts  Options
	salt  salt
	isNew bool
	stall stallWatch

	mu sync.Mutex
	// changed is signalled when a flush ends or the log fails.
	changed sync.Cond
	// queue has the records that no flush has taken yet. The callers bound it by calling Sync.
	queue queue
	// end follows the last appended record, synced the last durable one, and marked the last marker
	// that was appended when all records were durable.
	end, synced, marked Position
	// first is the oldest file that is needed. The next flush stores it.
	first    uint32
	spares   []uint32 // released files, at most maxSpares
	flushing bool
	err      error // why the log accepts nothing more

	// These belong to the goroutine that has set flushing.
	taken       queue
	writer      blockWriter
	control     control
	controlFile store.File
}

// Record is a record to append. Its payload is Prefix followed by Data, and must not be empty.
type Record struct {
	// Prefix is copied. Data is not, so it must never change.
	Prefix, Data []byte
	// At is set by Append.
	At Position
}

type queue struct {
	records  []queuedRecord
	prefixes []byte
}

type queuedRecord struct {
	Record
	continues bool
}

// Append queues a batch, which survives a crash as a whole or not at all. It does no I/O. It returns
// the position to pass to Sync.
func (l *Log) Append(batch []Record) (Position, error) {
	size := 0
	for i := range batch {
		size += headerSize + len(batch[i].Prefix) + len(batch[i].Data)
	}
	if size > maxBatch {
		return 0, fmt.Errorf("wal: a batch of %d bytes is too large", size)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil {
		return 0, l.err
	}
	// A batch never spans files. One that is larger than a file gets a longer file.
	if used := int(l.end.offset()); size > 0 && used > fileStart && used+size > l.opts.FileSize {
		l.end = positionOf(l.end.File()+1, fileStart)
	}
	for i := range batch {
		batch[i].At = l.end
		l.enqueue(batch[i].Prefix, batch[i].Data, i < len(batch)-1)
	}
	return l.end, nil
}

// enqueue adds a record at the end. The caller holds mu.
func (l *Log) enqueue(prefix, data []byte, continues bool) {
	q := &l.queue
	q.prefixes = append(q.prefixes, prefix...)
	q.records = append(q.records, queuedRecord{Record{q.prefixes[len(q.prefixes)-len(prefix):], data, l.end}, continues})
	l.end += Position(headerSize + len(prefix) + len(data))
}

// End returns the position after the last appended record.
func (l *Log) End() Position {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.end
}

// Sync returns when all records before a position are durable.
func (l *Log) Sync(upTo Position) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.syncLocked(upTo)
}

// syncLocked is Sync for a caller that holds mu. It releases mu while it waits.
func (l *Log) syncLocked(upTo Position) error {
	for l.err == nil && l.synced < upTo {
		if l.flushing {
			l.changed.Wait()
		} else {
			l.flushQueue()
		}
	}
	return l.err
}

// flushQueue makes the queued records durable or fails the log. It releases mu meanwhile.
func (l *Log) flushQueue() {
	l.flushing = true
	l.queue, l.taken = l.taken, l.queue
	end, first := l.end, l.first
	func() {
		l.mu.Unlock()
		defer l.mu.Lock() // also after a panic, which the caller's Unlock would otherwise hide
		if err := l.flush(first); err != nil {
			l.Fail(err)
		}
	}()
	if l.err == nil {
		l.synced = end
	}
	l.flushing = false
	l.changed.Broadcast()
}

// syncMarker appends a marker and syncs it, which forces a new flush. The caller holds mu.
func (l *Log) syncMarker() error {
	if l.err == nil {
		l.enqueue(nil, nil, false)
	}
	return l.syncLocked(l.end)
}

// MarkSynced syncs the log and then records that it has done so. From then on, corruption of the
// last records cannot be mistaken for a torn write (W3). It does nothing if nothing was appended
// since its last call.
func (l *Log) MarkSynced() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	end := l.end
	if err := l.syncLocked(end); err != nil || l.marked == end {
		return err
	}
	l.marked = end + headerSize
	return l.syncMarker()
}

// flush writes and syncs the taken records, and then stores first as the oldest file.
func (l *Log) flush(first uint32) error {
	synced := l.writer.length()
	for i := range l.taken.records {
		r := &l.taken.records[i]
		if r.At.File() != l.control.last {
			if l.writer.length() > synced {
				if err := l.syncFile(); err != nil { // W4
					return err
				}
			}
			if err := l.startFile(l.writer.length()); err != nil {
				return err
			}
			synced = fileStart
		}
		if err := l.writeRecord(r, synced); err != nil {
			return err
		}
	}
	clear(l.taken.records)
	l.taken = queue{l.taken.records[:0], l.taken.prefixes[:0]}
	if err := l.syncFile(); err != nil || first == l.control.first {
		return err
	}
	l.control.first = first
	return l.writeControl()
}

func (l *Log) writeRecord(r *queuedRecord, synced uint32) error {
	h := l.salt.encodeHeader(header{
		synced: synced, length: uint32(len(r.Prefix) + len(r.Data)), continues: r.continues,
		checksum: crc32.Update(crc32.Checksum(r.Prefix, castagnoli), castagnoli, r.Data),
	}, r.At)
	for _, p := range [...][]byte{h[:], r.Prefix, r.Data} {
		for p = l.writer.fill(p); len(p) > 0; p = l.writer.fill(p) {
			if err := l.do("write", l.writer.path, l.writer.flush); err != nil {
				return err
			}
		}
	}
	return nil
}

func (l *Log) syncFile() error {
	if err := l.do("write", l.writer.path, l.writer.flush); err != nil {
		return err
	}
	return l.do("sync", l.writer.path, l.writer.file.SyncData)
}

// startFile durably adds a file to the log. The previous one must be durable up to previousLength.
func (l *Log) startFile(previousLength uint32) error {
	number := l.control.last + 1
	path := l.path(number)
	if err := l.do("creation", path, func() error { return l.openForWriting(path) }); err != nil {
		return err
	}
	first := Record{Data: binary.LittleEndian.AppendUint32(nil, previousLength), At: positionOf(number, 0)}
	if err := l.writeRecord(&queuedRecord{Record: first}, 0); err != nil {
		return err
	}
	if err := l.syncFile(); err != nil {
		return err
	}
	if err := l.syncDir(l.opts.Dir); err != nil {
		return err
	}
	l.control.last = number
	return l.writeControl()
}

func (l *Log) writeControl() error {
	return l.do("write", l.opts.FS.PathJoin(l.opts.Dir, controlName), func() error {
		if _, err := l.controlFile.WriteAt(l.control.encode(), 0); err != nil {
			return err
		}
		return l.controlFile.SyncData()
	})
}

// Fail stops the log for good (W6). Only the first error is reported to OnFatal.
func (l *Log) Fail(err error) {
	err = fmt.Errorf("write-ahead log: %w", err)
	l.mu.Lock()
	isFirst := l.err == nil
	if isFirst {
		l.err = err
	}
	l.mu.Unlock()
	l.changed.Broadcast()
	if isFirst && l.opts.OnFatal != nil {
		l.opts.OnFatal(err)
	}
}

// Err returns why the log accepts no more records, or nil if it does.
func (l *Log) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// Close syncs the log, unless it has failed, and closes it. It deletes a log that was never
// established. A second call does nothing.
func (l *Log) Close() (err error) {
	if l.Err() == nil {
		err = errors.Join(l.MarkSynced(), l.DeleteSpares())
	}
	l.mu.Lock()
	for l.flushing {
		l.changed.Wait()
	}
	wasClosed := errors.Is(l.err, store.ErrClosed)
	l.err = store.ErrClosed
	l.mu.Unlock()
	if wasClosed {
		return nil
	}
	l.stall.stop()
	for _, f := range []store.File{l.writer.file, l.controlFile} {
		if f != nil {
			err = errors.Join(err, f.Close())
		}
	}
	if l.isNew {
		err = errors.Join(err, l.deleteUnestablished())
	}
	return err
}
