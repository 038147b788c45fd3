package pgoutput

import (
	"bytes"
	"encoding/binary"

	"github.com/dejaq/fasti/kv/cluster/feed"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// The kinds of records that hold a logical message. They follow those of truncations.
const kindTransactional, kindImmediate = 5, 6

// messageHeadLen is the length of a Message message without its prefix and its content.
const messageHeadLen = 15

// RecordMessage records a call of pg_logical_emit_message. A message that is not transactional must be the
// only record of its transaction.
func RecordMessage(database schema.ObjectID, isTransactional bool, prefix, content string, add txn.AddRecord) error {
	size := len(prefix) + len(content)
	if size > maxRecordBytes {
		return sqlerr.New(sqlerr.ProgramLimitExceeded, "a logical message can have at most %d bytes", maxRecordBytes)
	}
	w, kind := wire.Writer{B: []byte{formatPlain}}, uint64(kindImmediate)
	if isTransactional {
		kind = kindTransactional
	}
	w.Uint(uint64(database))
	w.Len(0)
	w.Uint(kind)
	return add(1, gapFor(messageHeadLen+size), append(append(append(w.B, prefix...), 0), content...))
}

// sendMessage sends a logical message. One that is not transactional has no Begin and no Commit.
func (s *Stream) sendMessage(r *feed.Record, isTransactional bool, body []byte) error {
	prefix, content, ok := bytes.Cut(body, []byte{0})
	if !ok {
		return ErrCorrupt
	}
	message := append(make([]byte, 0, messageHeadLen+len(body)), 'M', 0)
	if isTransactional {
		if err := s.begin(r); err != nil {
			return err
		}
		message[1] = 1
	}
	message = append(append(binary.BigEndian.AppendUint64(message, uint64(r.Last)), prefix...), 0)
	return s.send(r.Last, append(binary.BigEndian.AppendUint32(message, uint32(len(content))), content...))
}
