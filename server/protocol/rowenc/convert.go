package rowenc

import (
	"encoding/binary"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Conversion appends text in another encoding to dst. It is the Encode or the Decode method of a
// charset.Encoding.
type Conversion func(dst, src []byte) ([]byte, error)

// Value appends a value with the text in it converted. A value in the text format is all text.
// In the binary format, as in PostgreSQL, strings, enum labels and JSON are converted, also
// inside arrays and records.
func (convert Conversion) Value(dst []byte, t types.Type, format int16, v []byte) ([]byte, error) {
	switch {
	case format == Text, isText(t):
		return convert(dst, v)
	case t.ID.IsArray() && (isText(t.Elem()) || t.ID.Elem() == types.Record):
		return convert.array(dst, t.Elem(), v)
	case t.ID == types.Record:
		return convert.record(dst, t, v)
	}
	return append(dst, v...), nil
}

// isText reports whether the binary format of a type is text. That of jsonb and jsonpath begins
// with a version byte, which is the same in every encoding.
func isText(t types.Type) bool {
	return t.IsString() || t.ID == types.Enum || t.ID == types.JSON || t.ID == types.JSONB || t.ID == types.JSONPath
}

// array converts the number of dimensions, flags and an OID, two words for each dimension, and
// then the elements.
func (convert Conversion) array(dst []byte, element types.Type, v []byte) (_ []byte, err error) {
	if len(v) < 12 || int64(len(v)) < 12+8*int64(binary.BigEndian.Uint32(v)) {
		return dst, errBinary()
	}
	header := 12 + 8*int(binary.BigEndian.Uint32(v))
	for dst, v = append(dst, v[:header]...), v[header:]; len(v) > 0 && err == nil; {
		dst, v, err = convert.field(dst, element, Binary, v)
	}
	return dst, err
}

// record converts the number of fields, and then the OID and the value of each.
func (convert Conversion) record(dst []byte, t types.Type, v []byte) (_ []byte, err error) {
	if len(v) < 4 {
		return dst, errBinary()
	}
	dst, v = append(dst, v[:4]...), v[4:]
	for i := 0; len(v) > 0 && err == nil; i++ {
		if len(v) < 4 {
			return dst, errBinary()
		}
		fieldType, _ := types.ByOID(binary.BigEndian.Uint32(v))
		if t.Def != nil && i < len(t.Def.Fields) && fieldType.ID == types.Invalid {
			fieldType = t.Def.Fields[i].Type // the OID of a user-defined type is not built in
		}
		dst, v, err = convert.field(append(dst, v[:4]...), fieldType, Binary, v[4:])
	}
	return dst, err
}

// field converts the value at the front of b, which follows its length or is NULL (length -1).
func (convert Conversion) field(dst []byte, t types.Type, format int16, b []byte) (out, rest []byte, err error) {
	if len(b) < 4 {
		return dst, nil, errBinary()
	}
	size := int(int32(binary.BigEndian.Uint32(b)))
	dst, b = append(dst, b[:4]...), b[4:]
	switch {
	case size == -1:
		return dst, b, nil
	case size < 0 || size > len(b):
		return dst, nil, errBinary()
	}
	at := len(dst)
	dst, err = convert.Value(dst, t, format, b[:size])
	binary.BigEndian.PutUint32(dst[at-4:], uint32(len(dst)-at))
	return dst, b[size:], err
}

// Input is Value for what a client has sent. It leaves records as they are: the server does not
// read them in the binary format, and their nesting would have no bound.
func (convert Conversion) Input(dst []byte, t types.Type, format int16, v []byte) ([]byte, error) {
	if format != Text && t.ID.Elem() == types.Record {
		return append(dst, v...), nil
	}
	return convert.Value(dst, t, format, v)
}

func errBinary() error {
	return sqlerr.New(sqlerr.InvalidBinaryRepresentation, "incorrect binary data format")
}
