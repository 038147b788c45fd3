package value

import (
	"encoding/binary"

	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
)

func errAnonymousInput() error {
	return sqlerr.New(sqlerr.FeatureNotSupported, "input of anonymous composite types is not implemented")
}

// parseRecord is record_in. It does not check the constraints of fields that have a domain; the
// binder adds those checks.
func parseRecord(t types.Type, text string, s *Settings) (vector.Datum, error) {
	if t.Def == nil || t.Def.Name == "" {
		return vector.NullDatum, errAnonymousInput()
	}
	malformed := func(detail string) (vector.Datum, error) {
		return vector.NullDatum, sqlerr.New(sqlerr.InvalidTextRepresentation, "malformed record literal: \"%s\"", text).WithDetail("%s", detail)
	}
	rest := trimArraySpace(text)
	if rest == "" || rest[0] != '(' {
		return malformed("Missing left parenthesis.")
	}
	rest = rest[1:]
	enc := nested.AppendRecord(nil, len(t.Def.Fields))
	for i, f := range t.Def.Fields {
		if i > 0 {
			if rest[0] != ',' {
				return malformed("Too few columns.")
			}
			rest = rest[1:]
		}
		field, n := scanRecordField(rest)
		if n < 0 {
			return malformed("Unexpected end of input.")
		}
		d := vector.NullDatum // an empty field; "" is the empty string
		if n > 0 {
			var err error
			if d, err = Parse(f.Type, field, s); err != nil {
				return vector.NullDatum, err
			}
		}
		enc, rest = nested.AppendField(enc, f.Type.ID, d), rest[n:]
	}
	if rest == "" || rest[0] != ')' {
		return malformed("Too many columns.")
	}
	if trimArraySpace(rest[1:]) != "" {
		return malformed("Junk after right parenthesis.")
	}
	return vector.StringDatum(string(enc)), nil
}

// trimArraySpace removes leading white space.
func trimArraySpace(s string) string {
	for s != "" && isArraySpace(s[0]) {
		s = s[1:]
	}
	return s
}

// scanRecordField returns the field at the start of text without its quotes and escapes, and the
// offset of the comma or parenthesis that ends it. The offset is -1 if nothing ends the field.
func scanRecordField(text string) (field string, end int) {
	var b []byte
	quoted := false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case !quoted && (c == ',' || c == ')'):
			return string(b), i
		case i+1 < len(text) && (c == '\\' || quoted && c == '"' && text[i+1] == '"'):
			i++
			b = append(b, text[i])
		case c == '"':
			quoted = !quoted
		default:
			b = append(b, c)
		}
	}
	return "", -1
}

// parseRecordBinary is record_recv, the inverse of appendRecordBinary.
func parseRecordBinary(t types.Type, b []byte) (vector.Datum, error) {
	if t.Def == nil || t.Def.Name == "" {
		return vector.NullDatum, errAnonymousInput()
	}
	if len(b) < 4 {
		return vector.NullDatum, errShort()
	}
	if n := int32(binary.BigEndian.Uint32(b)); int(n) != len(t.Def.Fields) {
		return vector.NullDatum, sqlerr.New(sqlerr.DatatypeMismatch, "wrong number of columns: %d, expected %d", n, len(t.Def.Fields))
	}
	b = b[4:]
	enc := nested.AppendRecord(nil, len(t.Def.Fields))
	for i, f := range t.Def.Fields {
		if len(b) < 4 {
			return vector.NullDatum, errShort()
		}
		// User-defined types have other OIDs in other clusters, so only built-in ones are compared.
		oid := binary.BigEndian.Uint32(b)
		if have, builtin := types.ByOID(oid); builtin && f.Type.Def == nil && f.Type.Domain == nil && oid != f.Type.OID() {
			return vector.NullDatum, sqlerr.New(sqlerr.DatatypeMismatch, "binary data has type %d (%s) instead of expected %d (%s) in record column %d",
				oid, have, f.Type.OID(), f.Type.Plain(), i+1)
		}
		field, rest, err := cutField(b[4:])
		d := vector.NullDatum
		if err == nil && field != nil {
			d, err = ParseBinary(f.Type, field)
		}
		if err != nil {
			return vector.NullDatum, err
		}
		enc, b = nested.AppendField(enc, f.Type.ID, d), rest
	}
	if len(b) > 0 {
		return vector.NullDatum, errLong()
	}
	return vector.StringDatum(string(enc)), nil
}
