package mvcc

import (
	"encoding/binary"

	"github.com/dejaq/fasti/kv/column/keys"
)

// A time hint tells the replicas which times the rows of a block have. The replicas cannot work
// that out: they do not know the table's columns, and a tombstone does not contain its row's time.
const (
	timeHintOp  = 0x0f // the first byte; no WriteKind has this number
	timeHintLen = 1 + 4 + 8 + 8
)

// TimeSpan is the times from First to Last, both included, in µs.
type TimeSpan struct{ First, Last int64 }

// Union returns the smallest span that contains both.
func (s TimeSpan) Union(o TimeSpan) TimeSpan {
	return TimeSpan{min(s.First, o.First), max(s.Last, o.Last)}
}

func readTimeHint(h []byte) (writes uint32, s TimeSpan) {
	le := binary.LittleEndian
	return le.Uint32(h[1:]), TimeSpan{int64(le.Uint64(h[5:])), int64(le.Uint64(h[13:]))}
}

// HintTimes announces that the next n writes for which Write.ChangesRow holds affect only times
// in s. That includes the old times of the rows that they replace or delete. The writes must go to
// the open block.
//
// A block has one hint, which later calls widen. If the caller leaves a write unannounced, the hint
// counts too few writes, so that a reader finds a write of unknown time in the block.
func (w *WriteSet) HintTimes(n int, s TimeSpan) {
	writes := uint32(n)
	if w.block < w.hint {
		before, span := readTimeHint(w.buf[w.hint:])
		writes, s = writes+before, s.Union(span)
	} else {
		w.hint = len(w.buf)
		w.buf = append(w.buf, make([]byte, timeHintLen)...)
		w.added(1)
	}
	h, le := w.buf[w.hint:], binary.LittleEndian
	h[0] = timeHintOp
	le.PutUint32(h[1:], writes)
	le.PutUint64(h[5:], uint64(s.First))
	le.PutUint64(h[13:], uint64(s.Last))
}

// ChangesRow reports whether the write changes what a scan returns. Locks, index entries and
// forwarding entries do not.
func (w *Write) ChangesRow() bool {
	return !w.Index && w.Kind != Lock && w.Kind != Record && w.Kind != Retract && (w.Kind != Replace || !IsStub(w.Value))
}

// Times returns the hint for the current write, for which ChangesRow must hold. ok is false if
// the write may affect any time in its shard.
func (it *Writes) Times() (s TimeSpan, ok bool) { return it.times, it.timed }

// skipTimeHint reads the hint at the iterator's position. A write must follow it.
func (it *Writes) skipTimeHint() bool {
	if len(it.block)-it.pos < timeHintLen || it.left < 2 {
		return it.fail("time hint at the end of a block")
	}
	it.hinted, it.times = readTimeHint(it.block[it.pos:])
	if it.times.First > it.times.Last {
		return it.fail("time hint that ends before it begins")
	}
	it.pos += timeHintLen
	it.left--
	return true
}

// KeyInt returns the value of an integer, date or timestamp column of the primary key, given a row
// key. ok is false if the key does not have that column.
func (c *Codec) KeyInt(rowKey []byte, ordinal int) (v int64, ok bool) {
	var err error
	for _, k := range c.key {
		if k.ordinal == ordinal {
			d, _, err := keys.DecodeValue(rowKey, k.typ, k.nullable)
			return d.I, err == nil && !d.Null
		}
		if rowKey, err = keys.Skip(rowKey, k.typ, k.nullable); err != nil {
			break
		}
	}
	return 0, false
}
