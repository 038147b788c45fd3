package trigger

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/base/spool"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// rowEvent is the change of one row.
type rowEvent struct {
	kind schema.TriggerEvent
	// fires has a byte for each of the triggers of the write, which is 1 if the event fires it.
	fires string
	// old and now are records. They are NULL for an insert and a delete, respectively.
	old, now vector.Datum
}

// chunkBytes is about how much of a log stays in memory when it has a file.
const chunkBytes = 256 << 10

// eventLog is a sequence of row events. It is written first, and can then be read many times.
type eventLog struct {
	memory *op.Account
	spool  *spool.Space // nil: everything stays in memory
	// The events are those of first, then those of file, and then those of chunks. first spares a short
	// statement the memory for columns.
	first       []rowEvent
	file        *spool.File
	chunks      []*vector.Builder
	fullBytes   int64 // of first, and of all chunks but the last
	isCompleted bool
}

func eventKinds() []vector.Kind {
	return []vector.Kind{vector.Int64, vector.Bytes, vector.Bytes, vector.Bytes}
}

func (l *eventLog) add(e rowEvent) error {
	if len(l.chunks) == 0 {
		const eventBytes, maxFirstBytes = 160, 4 << 10
		if size := l.fullBytes + int64(eventBytes+len(e.fires)+len(e.old.S)+len(e.now.S)); size <= maxFirstBytes {
			l.first, l.fullBytes = append(l.first, e), size
			return l.memory.Set(size)
		}
		l.chunks = append(l.chunks, vector.NewBuilder(eventKinds()...))
	}
	last := l.chunks[len(l.chunks)-1]
	if err := last.AppendDatums([]vector.Datum{vector.IntDatum(int64(e.kind)), vector.StringDatum(e.fires), e.old, e.now}); err != nil {
		return err
	}
	if err := l.memory.Set(l.fullBytes + last.Bytes()); err != nil {
		return err
	}
	switch {
	case last.Len() < vector.MaxRows && last.Used() < chunkBytes:
		return nil
	case l.spool == nil:
		l.fullBytes += last.Bytes()
		l.chunks = append(l.chunks, vector.NewBuilder(eventKinds()...))
		return nil
	case l.file == nil:
		l.file = l.spool.File(eventKinds()...)
	}
	defer last.Reset()
	return l.file.Append(last.Batch())
}

// each calls visit with the events in their order. visit may call each again.
func (l *eventLog) each(visit func(rowEvent) error) error {
	visitBatch := func(b *vector.Batch) error {
		for r := range b.Len {
			e := rowEvent{schema.TriggerEvent(b.Cols[0].Int(r)), string(b.Cols[1].Bytes(r)), vector.At(b.Cols[2], r), vector.At(b.Cols[3], r)}
			if err := visit(e); err != nil {
				return err
			}
		}
		return nil
	}
	for _, e := range l.first {
		if err := visit(e); err != nil {
			return err
		}
	}
	if l.file != nil {
		if !l.isCompleted {
			l.isCompleted = true
			if err := l.file.Finish(); err != nil {
				return err
			}
		}
		for reader := l.file.Reader(); ; {
			b, err := reader.Next()
			if err == nil && b != nil {
				err = visitBatch(b)
			}
			if err != nil {
				return err
			}
			if b == nil {
				break
			}
		}
	}
	for _, c := range l.chunks {
		if err := visitBatch(c.Batch()); err != nil {
			return err
		}
	}
	return nil
}

func (l *eventLog) close() {
	_ = l.file.Close() // the file has been unlinked, and nothing will read it
	l.memory.Close()
	l.first, l.file, l.chunks = nil, nil, nil
}
