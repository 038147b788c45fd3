package schema

import (
	"encoding/binary"
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// The body of a record is a message in protobuf's wire format. A reader skips a field that it does not
// know, and a missing field is zero.
//
// Each kind of message has one function in encode.go that lists its fields, and serves both directions.
// To encode, a codec calls it once, and each line appends its field. To decode, each line takes the next
// field of the input if that has its number. One call is enough for input in the order of the list, and
// otherwise the codec calls it again. Many goroutines may encode one descriptor at a time, so a list
// assigns to the descriptor only if a line reports that it has decoded a value.

// codec encodes or decodes a message.
type codec struct {
	out []byte
	in  field
	err error // of decoding
}

// field is the field that is being decoded. Its number is 0 while a codec encodes.
type field struct {
	num    protowire.Number
	typ    protowire.Type
	varint uint64
	bytes  []byte
	// isTaken means that a line has stored the value. rest has the following fields of the message.
	isTaken bool
	rest    []byte
}

// endOfMessage is the number of the field after the last one, and after an error.
const endOfMessage protowire.Number = -1

// maxOrdinal bounds counts and ordinals, so that they fit an int anywhere.
const maxOrdinal = 1 << 20

// encodeRecord appends a record whose body has some fields.
func encodeRecord(dst []byte, version byte, fields func(*codec)) []byte {
	return AppendRecord(dst, version, func(b []byte) []byte {
		c := codec{out: b}
		fields(&c)
		return c.out
	})
}

// decodeRecord is the inverse of encodeRecord. It returns ErrNewer or ErrCorrupt.
func decodeRecord(src []byte, version byte, fields func(*codec)) error {
	_, body, err := OpenRecord(src, version)
	c := codec{err: err}
	c.decode(body, fields)
	return c.err
}

// decode calls fields until it has taken or skipped all fields of a message, or there is an error.
func (c *codec) decode(b []byte, fields func(*codec)) {
	for c.in = (field{num: endOfMessage, isTaken: true, rest: b}); !c.isAt(endOfMessage); {
		left := len(c.in.rest)
		if fields(c); len(c.in.rest) == left {
			c.in.isTaken = true // if no line has taken it, a later release has written it
		}
	}
}

// isAt reports whether the next field to decode has a number.
func (c *codec) isAt(num protowire.Number) bool {
	if c.in.isTaken {
		c.advance()
	}
	return c.in.num == num
}

// advance moves to the next varint or length-delimited field. Other wire types belong to a future version.
func (c *codec) advance() {
	if c.err != nil && c.in.num != endOfMessage {
		c.err = fmt.Errorf("field %d: %w", c.in.num, c.err)
	}
	for b := c.in.rest; len(b) > 0 && c.err == nil; {
		num, typ, n := protowire.ConsumeTag(b)
		if c.in = (field{num: num, typ: typ}); n >= 0 {
			switch b = b[n:]; typ {
			case protowire.VarintType:
				c.in.varint, n = protowire.ConsumeVarint(b)
			case protowire.BytesType:
				c.in.bytes, n = protowire.ConsumeBytes(b)
			default:
				n = protowire.ConsumeFieldValue(num, typ, b)
			}
		}
		if n < 0 {
			c.err = fmt.Errorf("%w: %w", ErrCorrupt, protowire.ParseError(n))
		} else if b = b[n:]; typ == protowire.VarintType || typ == protowire.BytesType {
			c.in.rest = b
			return
		}
	}
	c.in = field{num: endOfMessage}
}

// take reports whether the next field has a number. Its value is then in c.in, until the next call.
func (c *codec) take(num protowire.Number, typ protowire.Type) bool {
	c.in.isTaken = c.isAt(num)
	return c.in.isTaken && c.require(c.in.typ == typ)
}

func (c *codec) isEncoding() bool { return c.in.num == 0 }

// require fails the decoding unless the current field is valid, and returns isValid.
func (c *codec) require(isValid bool) bool {
	if !isValid && c.err == nil {
		c.err = fmt.Errorf("%w: invalid value of wire type %d", ErrCorrupt, c.in.typ)
	}
	return isValid
}

// hasBytes is take for a length-delimited field.
func (c *codec) hasBytes(num protowire.Number) bool { return c.take(num, protowire.BytesType) }

// putBytes appends a length-delimited field, even an empty one.
func (c *codec) putBytes(num protowire.Number, b []byte) {
	c.out = protowire.AppendBytes(protowire.AppendTag(c.out, num, protowire.BytesType), b)
}

// varint appends v unless it is 0, or is take for a varint.
func (c *codec) varint(num protowire.Number, v uint64) bool {
	if c.isEncoding() && v != 0 {
		c.out = protowire.AppendVarint(protowire.AppendTag(c.out, num, protowire.VarintType), v)
	}
	return c.take(num, protowire.VarintType)
}

// unsigned is a varint.
func unsigned[T ~uint8 | ~uint16 | ~uint32 | ~uint64](c *codec, num protowire.Number, v *T) bool {
	if !c.varint(num, uint64(*v)) {
		return false
	}
	*v = T(c.in.varint)
	return c.require(uint64(*v) == c.in.varint)
}

// signed is a varint in zigzag encoding.
func signed[T ~int32 | ~int64](c *codec, num protowire.Number, v *T) bool {
	if !c.varint(num, protowire.EncodeZigZag(int64(*v))) {
		return false
	}
	wide := protowire.DecodeZigZag(c.in.varint)
	*v = T(wide)
	return c.require(int64(*v) == wide)
}

// ordinal is a varint of at most maxOrdinal, which counts from the value of a missing field.
func (c *codec) ordinal(num protowire.Number, v *int, missing int) {
	if c.varint(num, uint64(*v-missing)) && c.require(c.in.varint <= maxOrdinal) {
		*v = int(c.in.varint) + missing
	}
}

// flag is a varint that is 1 for true.
func (c *codec) flag(num protowire.Number, v *bool) bool {
	if !c.varint(num, protowire.EncodeBool(*v)) {
		return false
	}
	*v = c.in.varint != 0
	return true
}

// bits is a varint with one bit for each flag, the lowest first.
func (c *codec) bits(num protowire.Number, flags []*bool) {
	var set uint64
	for i, f := range flags {
		set |= protowire.EncodeBool(*f) << i
	}
	if c.varint(num, set) {
		for i, f := range flags {
			*f = c.in.varint>>i&1 == 1
		}
	}
}

// text is a string, which is left out if it is empty.
func (c *codec) text(num protowire.Number, v *string) {
	if c.isEncoding() && *v != "" {
		c.out = protowire.AppendString(protowire.AppendTag(c.out, num, protowire.BytesType), *v)
	}
	if c.hasBytes(num) {
		*v = string(c.in.bytes)
	}
}

// texts is one field for each string, even for an empty one.
func (c *codec) texts(num protowire.Number, list *[]string) {
	for i := 0; c.isEncoding() && i < len(*list); i++ {
		c.putBytes(num, []byte((*list)[i]))
	}
	if c.hasBytes(num) {
		*list = append(*list, string(c.in.bytes))
	}
}

// packed is one field with a varint for each element. fromVarint reports whether a value is valid.
func packed[T any](c *codec, num protowire.Number, list *[]T, toVarint func(T) uint64, fromVarint func(uint64) (T, bool)) bool {
	if c.isEncoding() && len(*list) > 0 {
		var b []byte
		for _, v := range *list {
			b = protowire.AppendVarint(b, toVarint(v))
		}
		c.putBytes(num, b)
	}
	if !c.hasBytes(num) {
		return false
	}
	for b := c.in.bytes; len(b) > 0; {
		varint, n := protowire.ConsumeVarint(b)
		v, isValid := fromVarint(varint)
		if !c.require(n >= 0 && isValid) {
			return false
		}
		*list, b = append(*list, v), b[n:]
	}
	return true
}

// ids is a packed list of IDs.
func ids[T ~uint16 | ~uint32](c *codec, num protowire.Number, list *[]T) bool {
	return packed(c, num, list, func(id T) uint64 { return uint64(id) }, func(v uint64) (T, bool) { return T(v), uint64(T(v)) == v })
}

// ordinals is a packed list of ordinals.
func (c *codec) ordinals(num protowire.Number, list *[]int) bool {
	return packed(c, num, list, func(o int) uint64 { return uint64(o) }, func(v uint64) (int, bool) { return int(v), v <= maxOrdinal })
}

// message is a nested message, which is stored even if it is empty.
func (c *codec) message(num protowire.Number, fields func(*codec)) bool {
	if c.isEncoding() {
		c.out = protowire.AppendTag(c.out, num, protowire.BytesType)
		start := len(c.out)
		fields(c)
		var length [binary.MaxVarintLen64]byte
		c.out = slices.Insert(c.out, start, protowire.AppendVarint(length[:0], uint64(len(c.out)-start))...)
	}
	if !c.hasBytes(num) {
		return false
	}
	outer := c.in
	c.decode(outer.bytes, fields)
	c.in = outer // the caller goes on through its own fields
	return c.err == nil
}

// optional is a message that is left out if it is nil.
func optional[T any](c *codec, num protowire.Number, v **T, fields func(*T, *codec)) bool {
	if c.isAt(num) {
		*v = new(T)
	}
	return *v != nil && c.message(num, func(c *codec) { fields(*v, c) })
}

// repeated is one message for each element, in order. A decoded element starts as the blank, if one is given.
func repeated[T any](c *codec, num protowire.Number, list *[]T, fields func(*T, *codec), blank ...T) {
	for i := 0; c.isEncoding() && i < len(*list); i++ {
		c.message(num, func(c *codec) { fields(&(*list)[i], c) })
	}
	for c.isAt(num) {
		last := len(*list)
		*list = append(*list, make([]T, 1)...)
		copy((*list)[last:], blank)
		c.message(num, func(c *codec) { fields(&(*list)[last], c) })
	}
}

// records is one field for each element, which holds a whole record.
func records[T any](c *codec, num protowire.Number, list *[]T, encode func([]byte, T) []byte, decode func([]byte) (T, error)) {
	for i := 0; c.isEncoding() && i < len(*list); i++ {
		c.putBytes(num, encode(nil, (*list)[i]))
	}
	if c.hasBytes(num) {
		v, err := decode(c.in.bytes)
		*list, c.err = append(*list, v), err
	}
}
