package wal

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"

	"github.com/dejaq/fasti/kv/storage/store"
)

// Options opens a Log. Dir is required.
type Options struct {
	// Dir is the log's directory, which is created if it is missing. The caller must keep other
	// processes out of it.
	Dir string
	// FS has Dir. Default: the disk.
	FS store.FS
	// FileSize is the size at which the next file begins. Default: 16 MiB.
	FileSize int
	// Logger receives warnings about a stalled disk. Default: none.
	Logger *slog.Logger
	// OnFatal is called once, from any goroutine, when the log fails (W6). It must not call Close.
	// Default: the callers only get the error.
	OnFatal func(error)
}

// Open calls replay with each record of the log, oldest first, and returns the log ready for
// appending. A payload is valid only during its call. Corruption is a *store.DamageError, and leaves
// the files as they are.
func Open(o Options, replay func(at Position, payload []byte) error) (*Log, error) {
	o.FileSize, o.Logger = cmp.Or(o.FileSize, 16<<20), cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	if o.FS == nil {
		o.FS = store.DiskFS()
	}
	l := &Log{opts: o}
	l.changed.L = &l.mu
	l.writer.buf = alignedBuffer(min(maxWrite, roundToBlocks(o.FileSize)))
	if !store.InMemory(o.FS) {
		l.stall.start(l)
	}
	if err := l.open(replay); err != nil {
		return nil, errors.Join(err, l.Close()) // nothing was appended, so Close writes nothing
	}
	return l, nil
}

func (l *Log) open(replay func(Position, []byte) error) error {
	fs, dir := l.opts.FS, l.opts.Dir
	if err := l.makeDir(dir); err != nil {
		return err
	}
	names, err := fs.List(dir)
	if err != nil {
		return err
	}
	isLogFile := func(name string) bool { _, ok := parseFileName(name); return ok }
	controlPath, length := fs.PathJoin(dir, controlName), uint32(0)
	switch {
	case slices.Contains(names, controlName):
		if length, err = l.replayFiles(controlPath, replay); err != nil {
			return err
		}
	case slices.ContainsFunc(names, isLogFile) && !slices.Contains(names, newControlName):
		return &store.DamageError{Path: controlPath, Reason: "the file is missing"}
	default:
		l.isNew, l.salt, controlPath = true, salt(rand.Uint64()), fs.PathJoin(dir, newControlName)
		l.control = control{salt: l.salt, first: 1}
	}
	if l.controlFile, err = fs.OpenReadWrite(controlPath, writeCategory); err != nil {
		return err
	}
	// A killed process may have left CONTROL unsynced. It must be durable before files are deleted.
	if err := errors.Join(l.do("sync", controlPath, l.controlFile.SyncData), l.syncDir(dir)); err != nil {
		return err
	}
	for _, name := range names {
		file, ok := parseFileName(name)
		if ok && (file < l.control.first || file > l.control.last) || name == newControlName && !l.isNew {
			if err := fs.Remove(fs.PathJoin(dir, name)); err != nil {
				return err
			}
		}
	}
	if err := l.startFile(length); err != nil {
		return err
	}
	l.first, l.end = l.control.first, positionOf(l.control.last, fileStart)
	l.synced, l.marked = l.end, l.end
	return nil
}

// IsNew reports whether Open found no log and the caller has yet to call Establish.
func (l *Log) IsNew() bool { return l.isNew }

// Establish makes a new log permanent, atomically with the records appended so far. Until then, the
// next Open discards the log. No other call may run concurrently.
func (l *Log) Establish() error {
	if err := l.MarkSynced(); err != nil {
		return err
	}
	fs, dir := l.opts.FS, l.opts.Dir
	if err := fs.Rename(fs.PathJoin(dir, newControlName), fs.PathJoin(dir, controlName)); err != nil {
		return err
	}
	l.isNew = false
	return l.syncDir(dir)
}

// deleteUnestablished frees the space of a new log, which may have failed because it filled the disk.
// The new control file stays, so that Open does not mistake leftovers for a log that has lost CONTROL.
func (l *Log) deleteUnestablished() error {
	fs, dir := l.opts.FS, l.opts.Dir
	names, err := fs.List(dir)
	// The directory decides, because an Establish that failed may still have renamed the file.
	if err != nil || slices.Contains(names, controlName) {
		return err
	}
	for _, name := range names {
		if _, ok := parseFileName(name); ok {
			err = errors.Join(err, fs.Remove(fs.PathJoin(dir, name)))
		}
	}
	return err
}

// replayFiles replays the files that CONTROL names, and returns the valid length of the last one.
func (l *Log) replayFiles(controlPath string, replay func(Position, []byte) error) (length uint32, err error) {
	content, err := l.readFile(controlPath, nil)
	if err != nil {
		return 0, err
	}
	if l.control, err = decodeControl(content); err != nil {
		return 0, &store.DamageError{Path: controlPath, Reason: err.Error()}
	}
	l.salt = l.control.salt
	starts := l.NewReader()
	defer starts.Close()
	for file := l.control.first; ; file++ {
		if content, err = l.readFile(l.path(file), content); err != nil {
			return 0, err
		}
		if file == l.control.last {
			break
		}
		next, err := starts.read(positionOf(file+1, 0), fileStart-headerSize)
		if err != nil {
			return 0, err
		}
		want := binary.LittleEndian.Uint32(next)
		end, err := l.replayFile(file, content[:min(len(content), int(want))], replay)
		if err != nil {
			return 0, err
		}
		if end.offset() != want {
			return 0, l.corruptAt(end)
		}
	}
	end, err := l.replayFile(l.control.last, content, replay)
	if err != nil {
		return 0, err
	}
	if end.offset() < fileStart || l.salt.wasSynced(content, end) {
		return 0, l.corruptAt(end)
	}
	// A killed process may have written records without syncing them. They count as durable from now on.
	f, err := l.opts.FS.Open(l.path(end.File()))
	if err != nil {
		return 0, err
	}
	return end.offset(), errors.Join(l.do("sync", l.path(end.File()), f.SyncData), f.Close())
}

// replayFile replays the batches before the first invalid record, and returns where they end.
func (l *Log) replayFile(file uint32, content []byte, replay func(Position, []byte) error) (end Position, err error) {
	var batch []Record
	end = positionOf(file, 0)
	for at := end; ; {
		payload, continues, ok := l.salt.decodeRecord(content[at.offset():], at)
		if !ok {
			return end, nil
		}
		if at.offset() > 0 && len(payload) > 0 {
			batch = append(batch, Record{Data: payload, At: at})
		}
		at += Position(headerSize + len(payload))
		if continues {
			continue
		}
		for _, r := range batch {
			if err := replay(r.At, r.Data); err != nil {
				return 0, &store.DamageError{Path: l.path(file), Reason: fmt.Sprintf("the record at byte %d: %v", r.At.offset(), err)}
			}
		}
		batch, end = batch[:0], at
	}
}

// readFile reads a whole file, into buf if it fits.
func (l *Log) readFile(path string, buf []byte) (_ []byte, err error) {
	f, err := l.openForReading(path)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if info.Size() > maxBatch+2*maxWrite {
		return nil, &store.DamageError{Path: path, Reason: "the file is too long"}
	}
	buf = slices.Grow(buf[:0], int(info.Size()))[:info.Size()]
	_, err = io.ReadFull(f, buf)
	return buf, err
}
