package sample

import (
	"encoding/binary"

	"google.golang.org/protobuf/encoding/protowire"
)

// A protobuf tag is a field's number times 8, plus one of these wire types.
const (
	varint    = uint64(protowire.VarintType)
	fixed64   = uint64(protowire.Fixed64Type)
	delimited = uint64(protowire.BytesType)
)

// fields reads the fields of a protobuf message without allocating.
type fields struct {
	rest []byte
	// tag and one of bytes and number describe the current field.
	tag, number uint64
	bytes       []byte
	err         error
}

// next moves to the next field. It returns false at the end, and once err is set.
func (f *fields) next() bool {
	return len(f.rest) > 0 && f.err == nil && f.read()
}

func (f *fields) read() bool {
	m := f.rest
	// Most fields have a small number, and are short strings, small integers or floats.
	if len(m) >= 2 && m[0] >= 8 {
		switch kind := uint64(m[0] & 0x87); {
		case kind == delimited && m[1] < 0x80 && int(m[1]) <= len(m)-2:
			end := 2 + int(m[1])
			f.tag, f.bytes, f.rest = uint64(m[0]), m[2:end], m[end:]
			return true
		case kind == varint && m[1] < 0x80:
			f.tag, f.number, f.rest = uint64(m[0]), uint64(m[1]), m[2:]
			return true
		case kind == fixed64 && len(m) >= 9:
			f.tag, f.number, f.rest = uint64(m[0]), binary.LittleEndian.Uint64(m[1:]), m[9:]
			return true
		}
	}
	number, typ, n := protowire.ConsumeTag(m)
	if n > 0 {
		m, f.tag = m[n:], protowire.EncodeTag(number, typ)
		switch typ {
		case protowire.BytesType:
			f.bytes, n = protowire.ConsumeBytes(m)
		case protowire.VarintType:
			f.number, n = protowire.ConsumeVarint(m)
		case protowire.Fixed64Type:
			f.number, n = protowire.ConsumeFixed64(m)
		default:
			n = protowire.ConsumeFieldValue(number, typ, m)
		}
	}
	if n < 0 {
		f.err = ErrMalformed
		return false
	}
	f.rest = m[n:]
	return true
}

// eachNested calls visit with the content of each length-delimited field that has the number.
func eachNested(message []byte, number uint64, visit func([]byte) error) error {
	f := fields{rest: message}
	for f.next() {
		if f.tag == number<<3|delimited {
			f.err = visit(f.bytes)
		}
	}
	return f.err
}

// eachNumber calls visit with the values of the current field, if it has the number. A repeated field may
// have one value of its wire type, or many of them packed into a string.
func (f *fields) eachNumber(number, wireType uint64, visit func(uint64)) {
	if f.tag == number<<3|wireType {
		visit(f.number)
	}
	for rest := f.bytes; f.tag == number<<3|delimited && len(rest) > 0; {
		consume := protowire.ConsumeVarint
		if wireType == fixed64 {
			consume = protowire.ConsumeFixed64
		}
		value, n := consume(rest)
		if n < 0 {
			f.err = ErrMalformed
			return
		}
		visit(value)
		rest = rest[n:]
	}
}
