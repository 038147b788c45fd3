package writebuf

import (
	"encoding/binary"
	"slices"

	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// pieceBytes bounds a piece of a record, so that rows of any length fit into chunks.
	pieceBytes = 256 << 10
	// Records may take recordShare times Env.MaxBytes by themselves, so that publishing a table does not make
	// a transaction too large. Text is longer than columns, and a deleted row much longer than its key.
	recordShare = 16
)

// RecordBuffer returns the buffer that has all records for change feeds, or nil if there are none.
func (s *Set) RecordBuffer() *Buffer {
	if s.recordBytes == 0 {
		return nil
	}
	return s.recordBuffer
}

// Changes returns the highest number that a change record has got so far.
func (s *Set) Changes() int { return s.changes }

// AddRecord appends a record of some changes. The first one goes to a group that the transaction has written,
// and so adds no participant. If there is none, fallback returns a buffer. gap is for EndRecords.
func (s *Set) AddRecord(changes, gap int, data []byte, fallback func() *Buffer) error {
	if s.recordBytes == 0 {
		if i := slices.IndexFunc(s.Buffers, func(b *Buffer) bool { return len(b.chunks) > 0 }); i >= 0 {
			s.recordBuffer = s.Buffers[i]
		} else {
			s.recordBuffer = fallback()
		}
	}
	s.recordGap = max(s.recordGap, gap)
	// A rollback to a savepoint leaves a gap in the numbers, which does no harm.
	if s.changes += changes; s.changes > mvcc.MaxChanges || s.recordBytes/recordShare > s.env.MaxBytes && !s.IsUnlimited {
		return s.env.TooLarge
	}
	for buf := s.recordBuffer; len(data) > 0; {
		var key [mvcc.RecordKeyLen]byte
		binary.BigEndian.PutUint64(key[:], uint64(mvcc.NewRecordKey(uint32(s.changes), (len(data)-1)/pieceBytes)))
		piece := data[:min(len(data), pieceBytes)]
		ws, err := buf.Room(len(key) + len(piece))
		if err != nil {
			return err
		}
		before := ws.Len()
		ws.Begin(schema.ShardID{}, 0)
		ws.Add(mvcc.Record, mvcc.None, key[:], piece)
		added := ws.Len() - before
		buf.countRecords(buf.chunks[len(buf.chunks)-1], added)
		buf.held, s.bytes, data = buf.held+added, s.bytes+int64(added), data[len(piece):]
	}
	return nil
}

// EndRecords appends a last record, which takes as many numbers as the largest gap that the others have
// asked for. It does nothing if there are no others.
func (s *Set) EndRecords(data []byte) error {
	gap := min(s.recordGap, mvcc.MaxChanges-s.changes)
	if s.recordBytes == 0 || gap <= 0 {
		return nil
	}
	return s.AddRecord(gap, 0, data, nil)
}

func (buf *Buffer) countRecords(p *chunk, bytes int) {
	p.recordBytes += bytes
	buf.set.recordBytes += int64(bytes)
}
