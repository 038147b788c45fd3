package writebuf

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// A transaction that is lent to another node takes its writes along, and brings the new ones back.

const (
	// maxLentBytes bounds the writes that travel with each statement. The borrower also has to index them.
	maxLentBytes = 32 << 10
	// maxBorrowedBytes bounds them together with those of the statement.
	maxBorrowedBytes = 1 << 20
)

// MayLend reports whether the writes are few, and all in memory.
func (s *Set) MayLend() bool {
	return s.bytes <= int64(min(maxLentBytes, s.env.StageBytes)) && !slices.ContainsFunc(s.Buffers, func(buf *Buffer) bool { return buf.calls != nil })
}

// Export encodes the writes after a position in each buffer, or all of a buffer for which from is too short.
// None may have been staged.
func (s *Set) Export(w *wire.Writer, from []Position) {
	w.Len(s.changes)
	w.Len(s.recordGap)
	w.Len(len(s.Buffers))
	for i, buf := range s.Buffers {
		var at Position
		if i < len(from) {
			at = from[i]
		}
		w.Uint(uint64(buf.Group.ID()))
		w.Bool(buf.Reserved)
		w.Bool(buf == s.RecordBuffer())
		buf.End()
		wire.WriteList(w, buf.chunks[min(at.chunk, len(buf.chunks)):], func(p *chunk) {
			ws := p.ws.Bytes()
			if at.offset > 0 { // the rest of a write set needs its first byte, which names the format
				ws = slices.Concat(ws[:1], ws[at.offset:])
			}
			w.Bytes(ws)
			at.offset = 0
		})
	}
}

// Import appends the writes that Export has encoded. buffer returns the buffer of a group.
func (s *Set) Import(r *wire.Reader, buffer func(schema.GroupID) *Buffer) error {
	s.changes, s.recordGap = int(r.UintMax(mvcc.MaxChanges)), int(r.UintMax(mvcc.MaxChanges))
	for range r.Len() {
		id, isReserved, hasRecords, chunks := route.ReadGroupID(r), r.Bool(), r.Bool(), wire.ReadList(r, r.Bytes)
		if r.Err() != nil {
			break
		}
		buf := buffer(id)
		if buf.Reserved = buf.Reserved || isReserved; hasRecords {
			s.recordBuffer = buf
		}
		for _, encoded := range chunks {
			if err := buf.extend(encoded); err != nil {
				return err
			}
		}
		buf.Seen = buf.End() // they are the writes of earlier statements
	}
	return r.Err()
}

// extend appends an encoded write set.
func (buf *Buffer) extend(encoded []byte) error {
	if len(encoded) <= 1 {
		return nil
	}
	var part mvcc.WriteSet
	if err := part.Load(encoded); err != nil {
		return err
	}
	ws, err := buf.Room(len(encoded))
	if err != nil {
		return err
	}
	before := ws.Len()
	ws.Append(&part)
	buf.countRecords(buf.chunks[len(buf.chunks)-1], mvcc.RecordBytes(ws.Bytes(), before))
	return buf.Wrote(ws, before)
}
