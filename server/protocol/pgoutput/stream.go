package pgoutput

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/minio/minlz"

	"github.com/dejaq/fasti/kv/cluster/feed"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// ErrCorrupt is returned for a record that this package has not written.
var ErrCorrupt = errors.New("pgoutput: invalid change record")

// maxDescribed bounds the tables that a Stream remembers. It describes the others again.
const maxDescribed = 4096

// Send takes a message, which is valid only during the call. The position is the one that PostgreSQL puts in
// the XLogData message around it: 0 for a Type or Relation message, and the transaction's end for a Commit.
type Send func(position schema.Timestamp, message []byte) error

// Stream turns the records of a feed.Reader into the messages for one consumer.
type Stream struct {
	// WantsMessages is the option "messages".
	WantsMessages bool

	database     schema.ObjectID
	publications []*schema.Object
	send         Send
	style        Style
	// described has the last Relation message of each table.
	described     map[uint32]description
	hasBegun      bool
	body, message []byte
}

type description struct {
	relation string
	// restyled is the result of Style.affectedColumns.
	restyled []types.Type
}

// NewStream returns a Stream for some publications of a database.
func NewStream(database schema.ObjectID, publications []*schema.Object, style Style, send Send) *Stream {
	return &Stream{database: database, publications: publications, style: style, send: send, described: map[uint32]description{}}
}

// XID returns the transaction ID of a commit in a feed. It is not the ID that SQL shows. Modulo 2^32, it follows
// all of those and all snapshots, so that a consumer never takes a change for one that it has copied.
func XID(commit schema.Timestamp) uint32 {
	const prime = txn.XIDLowLimit - 35 // the low bits of timestamps are mostly zero
	return txn.XIDLowLimit + uint32(commit%prime)
}

// AppendTime appends a time as the protocol has it, in microseconds since 2000.
func AppendTime(b []byte, t time.Time) []byte {
	const epochMicros = 946_684_800_000_000
	return binary.BigEndian.AppendUint64(b, uint64(t.UnixMicro()-epochMicros))
}

// Write sends the messages of the next record. A transaction without wanted changes has none.
func (s *Stream) Write(r *feed.Record) error {
	if err := s.writeChanges(r); err != nil || !s.hasBegun || !r.EndsTransaction() {
		return err
	}
	s.hasBegun, s.message = false, binary.BigEndian.AppendUint64(append(s.message[:0], 'C', 0), uint64(r.End-1))
	s.message = AppendTime(binary.BigEndian.AppendUint64(s.message, uint64(r.End)), feed.TimeOf(r.End))
	return s.send(r.End, s.message)
}

func (s *Stream) bodyOf(data []byte) (body []byte, err error) {
	switch {
	case len(data) > 0 && data[0] == formatPlain:
		return data[1:], nil
	case len(data) == 0 || data[0] != formatCompressed:
		return nil, ErrCorrupt
	}
	if size, err := minlz.DecodedLen(data[1:]); err != nil || size > minlz.MaxBlockSize {
		return nil, ErrCorrupt
	}
	if body, err = minlz.Decode(s.body, data[1:]); err != nil {
		return nil, ErrCorrupt
	}
	if cap(body) <= 4*recordBytes {
		s.body = body
	}
	return body, nil
}

func (s *Stream) writeChanges(r *feed.Record) error {
	body, err := s.bodyOf(r.Data)
	if err != nil {
		return err
	}
	in := wire.NewReader(body)
	isOwn := in.Uint() == uint64(s.database)
	var tables []byte // the IDs of the wanted ones
	for range in.Len() {
		id, isWanted := uint32(in.UintMax(math.MaxUint32)), false
		var root []byte // the highest among the consumer's publications
		for range in.Len() {
			// Since the change, the publication may have been renamed, or dropped and created again.
			publication := in.Uint()
			name, via, _ := bytes.Cut(in.Bytes(), []byte{0})
			if slices.ContainsFunc(s.publications, func(o *schema.Object) bool { return uint64(o.ID) == publication || o.Name == string(name) }) {
				if isWanted = true; bytes.Compare(via, root) > 0 {
					root = via
				}
			}
		}
		if messages := wire.ReadList(in, in.Bytes); isOwn && isWanted && len(messages) > 0 && in.Err() == nil {
			if root != nil {
				if id, messages, err = renameRelation(messages, root); err != nil {
					return err
				}
			}
			tables = binary.BigEndian.AppendUint32(tables, id)
			if err := s.introduce(r, id, messages); err != nil {
				return err
			}
		}
	}
	switch kind := in.UintMax(kindImmediate); {
	case in.Err() != nil:
		return ErrCorrupt
	case kind >= kindTransactional && isOwn && s.WantsMessages:
		return s.sendMessage(r, kind == kindTransactional, in.Rest())
	case kind >= kindTransactional || tables == nil:
		return nil
	case kind > 0:
		head := append(binary.BigEndian.AppendUint32([]byte{'T'}, uint32(len(tables)/4)), byte(kind-1))
		return s.send(r.Last, append(head, tables...))
	}
	return s.sendRows(r.Last, in.Rest(), binary.BigEndian.Uint32(tables))
}

// begin sends the Begin message of a record's transaction, unless that has happened.
func (s *Stream) begin(r *feed.Record) error {
	if s.hasBegun {
		return nil
	}
	s.hasBegun, s.message = true, binary.BigEndian.AppendUint64(append(s.message[:0], 'B'), uint64(r.End-1))
	s.message = binary.BigEndian.AppendUint32(AppendTime(s.message, feed.TimeOf(r.End)), XID(r.End))
	return s.send(r.Begin, s.message)
}

// introduce sends what has to precede a change of a table.
func (s *Stream) introduce(r *feed.Record, id uint32, messages [][]byte) error {
	err := s.begin(r)
	if relation := messages[len(messages)-1]; s.described[id].relation != string(relation) {
		if len(s.described) == maxDescribed {
			clear(s.described)
		}
		s.described[id] = description{string(relation), s.style.affectedColumns(relation)}
		for i := 0; i < len(messages) && err == nil; i++ {
			err = s.send(0, messages[i])
		}
	}
	return err
}

// sendRows sends the messages of a record as those of a table. The last of them has the position.
func (s *Stream) sendRows(position schema.Timestamp, rows []byte, table uint32) (err error) {
	restyled := s.described[table].restyled
	for rest := rows; len(rest) > 0; position-- {
		if len(rest) < 4 || int(binary.BigEndian.Uint32(rest)) > len(rest)-4 {
			return ErrCorrupt
		}
		rest = rest[4+binary.BigEndian.Uint32(rest):]
	}
	for len(rows) > 0 && err == nil {
		end := 4 + binary.BigEndian.Uint32(rows)
		position++
		message := rows[4:end]
		if len(message) >= relationHeadLen && binary.BigEndian.Uint32(message[1:]) != table { // a partition's row, sent via its root
			message = slices.Clone(message)
			binary.BigEndian.PutUint32(message[1:], table)
		}
		if restyled != nil {
			if message, err = s.style.restyle(s.message[:0], message, restyled); err != nil {
				return err
			}
			if cap(message) <= 4*recordBytes {
				s.message = message
			}
		}
		rows, err = rows[end:], s.send(position, message)
	}
	return err
}
