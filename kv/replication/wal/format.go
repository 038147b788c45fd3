package wal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/cespare/xxhash/v2"
)

const (
	formatVersion = 1
	controlSize   = 24
	headerSize    = 24
	// continuesBit is set in the length of a record that is not the last of its batch.
	continuesBit = 1 << 31
	// fileStart is the size of a file's first record.
	fileStart = headerSize + 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Position is a place in the log. Later records have higher positions.
type Position uint64

func positionOf(file, offset uint32) Position { return Position(file)<<32 | Position(offset) }

// File returns the number of the position's file.
func (p Position) File() uint32 { return uint32(p >> 32) }

func (p Position) offset() uint32 { return uint32(p) }

// control is the content of the file CONTROL.
type control struct {
	salt        salt
	first, last uint32
}

func (c control) encode() []byte {
	b := binary.LittleEndian.AppendUint32(make([]byte, 0, controlSize), formatVersion)
	b = binary.LittleEndian.AppendUint64(b, uint64(c.salt))
	b = binary.LittleEndian.AppendUint32(b, c.first)
	b = binary.LittleEndian.AppendUint32(b, c.last)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

func decodeControl(b []byte) (control, error) {
	le := binary.LittleEndian
	if len(b) != controlSize || le.Uint32(b[20:]) != crc32.Checksum(b[:20], castagnoli) {
		return control{}, errors.New("checksum mismatch")
	}
	c := control{salt: salt(le.Uint64(b[4:])), first: le.Uint32(b[12:]), last: le.Uint32(b[16:])}
	if version := le.Uint32(b); version != formatVersion || c.first == 0 || c.first > c.last {
		return control{}, fmt.Errorf("unknown version %d, or invalid files %d to %d", version, c.first, c.last)
	}
	return c, nil
}

// header precedes the payload of a record.
type header struct {
	synced, length, checksum uint32
	continues                bool
}

// salt is the random number that ties records to one log.
type salt uint64

func (s salt) seal(fields []byte, offset uint32) uint64 {
	var b [28]byte
	copy(b[:16], fields)
	binary.LittleEndian.PutUint32(b[16:], offset)
	binary.LittleEndian.PutUint64(b[20:], uint64(s))
	return xxhash.Sum64(b[:])
}

func (s salt) encodeHeader(h header, at Position) (b [headerSize]byte) {
	if h.continues {
		h.length |= continuesBit
	}
	for i, field := range [...]uint32{at.File(), h.synced, h.length, h.checksum} {
		binary.LittleEndian.PutUint32(b[4*i:], field)
	}
	binary.LittleEndian.PutUint64(b[16:], s.seal(b[:], at.offset()))
	return b
}

// decodeHeader reports whether b begins with a header that was written for this position.
func (s salt) decodeHeader(b []byte, at Position) (header, bool) {
	le := binary.LittleEndian
	if len(b) < headerSize || le.Uint32(b) != at.File() || le.Uint64(b[16:]) != s.seal(b, at.offset()) {
		return header{}, false
	}
	length := le.Uint32(b[8:])
	return header{synced: le.Uint32(b[4:]), length: length &^ continuesBit, checksum: le.Uint32(b[12:]), continues: length&continuesBit != 0}, true
}

// decodeRecord reports whether b begins with an intact record of this position.
func (s salt) decodeRecord(b []byte, at Position) (payload []byte, continues, ok bool) {
	h, ok := s.decodeHeader(b, at)
	if !ok || int(h.length) > len(b)-headerSize {
		return nil, false, false
	}
	payload = b[headerSize:][:h.length:h.length]
	return payload, h.continues, crc32.Checksum(payload, castagnoli) == h.checksum
}

// wasSynced reports whether a later record in a file's content says that a position was durable.
// It searches byte by byte, because the lengths of corrupt records cannot be trusted.
func (s salt) wasSynced(content []byte, at Position) bool {
	number := binary.LittleEndian.AppendUint32(nil, at.File())
	for offset := int(at.offset()); ; offset++ {
		skip := bytes.Index(content[offset:], number)
		if skip < 0 {
			return false
		}
		offset += skip
		if h, ok := s.decodeHeader(content[offset:], positionOf(at.File(), uint32(offset))); ok && h.synced > at.offset() {
			return true
		}
	}
}
