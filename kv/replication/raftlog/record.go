package raftlog

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/dejaq/fasti/meta/schema"
)

// The kinds of records, which doc.go describes.
const (
	kindReplica = 'c'
	kindHard    = 'h'
	kindInstall = 'i'
	kindBounds  = 't'
	kindEntry   = 'e'
	kindCopy    = 'm'
)

var errBadRecord = errors.New("raftlog: invalid record")

// numbers are the integer fields of a record.
type numbers [3]uint64

type record struct {
	kind    byte
	group   schema.GroupID
	numbers numbers
	data    []byte
}

// appendPrefix encodes everything but the data.
func (r *record) appendPrefix(b []byte) []byte {
	b = binary.AppendUvarint(append(b, r.kind), uint64(r.group))
	for _, n := range r.numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

// decodeRecord returns a record whose data is a part of b.
func decodeRecord(b []byte) (record, error) {
	if len(b) == 0 {
		return record{}, errBadRecord
	}
	kind, b := b[0], b[1:]
	var fields [4]uint64
	for i := range fields {
		v, n := binary.Uvarint(b)
		if n <= 0 {
			return record{}, errBadRecord
		}
		fields[i], b = v, b[n:]
	}
	r := record{kind: kind, group: schema.GroupID(fields[0]), numbers: numbers(fields[1:])}
	if len(b) > 0 {
		r.data = b
	}
	if fields[0] > math.MaxUint32 || !r.isValid() {
		return record{}, errBadRecord
	}
	return r, nil
}

func (r *record) isValid() bool {
	switch r.kind {
	case kindReplica, kindHard, kindInstall:
		return true
	case kindBounds:
		return r.numbers[0] <= r.numbers[2]
	case kindEntry, kindCopy:
		return r.numbers[0] > 0
	}
	return false
}

// Batch collects changes to the logs of any groups, which survive a crash together or not at all.
// The zero value is an empty batch.
type Batch struct {
	records []record
	bytes   int
}

func (b *Batch) add(kind byte, group schema.GroupID, n numbers, data []byte) {
	b.records = append(b.records, record{kind, group, n, data})
	b.bytes += entryOverhead + len(data)
}

// Empty reports whether the batch changes nothing.
func (b *Batch) Empty() bool { return len(b.records) == 0 }

// Len estimates the size of the batch in bytes.
func (b *Batch) Len() int { return b.bytes }
