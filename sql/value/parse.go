package value

import (
	"strconv"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value/textsearch"
)

// Parse reads text as t's input function does, its modifier included: varchar(n)
// refuses what is longer (22001), numeric(p,s) and the time types round. Errors
// are *sqlerr.Error.
func Parse(t types.Type, text string, s *Settings) (vector.Datum, error) {
	if t.IsVector() {
		return parseVector(t, text, s)
	}
	if t.ID.IsArray() {
		return parseArray(t, text, s)
	}
	switch t.ID {
	case types.Enum:
		return parseEnum(t, text)
	case types.Record:
		return parseRecord(t, text, s)
	case types.Bool:
		b, err := ParseBool(text)
		return vector.BoolDatum(b), err
	case types.Int2, types.Int4, types.Int8:
		v, err := ParseInt(t, text)
		return vector.IntDatum(v), err
	case types.Xid8:
		return Xid8Datum(parseXid8(text)), nil
	case types.LSN:
		position, err := ParseLSN(text)
		return LSNDatum(position), err
	case types.PgSnapshot:
		snapshot, err := ParseSnapshot(text)
		return snapshot.Datum(), err
	case types.Xid:
		return vector.IntDatum(int64(int32(ParseXid(text)))), nil
	case types.OID:
		v, err := ParseOID(text)
		return vector.IntDatum(int64(int32(v))), err
	case types.Float4, types.Float8:
		f, err := ParseFloat(t, text)
		return vector.FloatDatum(f), err
	case types.Numeric:
		d, err := ParseNumeric(t, text)
		if err != nil {
			return vector.NullDatum, err
		}
		return vector.StringDatum(string(d.Encode(nil))), nil
	case types.Date:
		v, err := ParseDate(text, s)
		return vector.IntDatum(int64(v)), err
	case types.Timestamp:
		v, err := ParseTimestamp(t, text, s)
		return vector.IntDatum(v), err
	case types.Timestamptz:
		v, err := ParseTimestamptz(t, text, s)
		return vector.IntDatum(v), err
	case types.Interval:
		iv, err := ParseInterval(t, text, s)
		return vector.WordDatum(iv.Word()), err
	case types.UUID:
		w, err := ParseUUID(text)
		return vector.WordDatum(w), err
	case types.Bytea:
		b, err := ParseBytea(text, s.progress())
		return vector.StringDatum(string(b)), err
	case types.Varchar:
		if n, ok := t.MaxLen(); ok {
			keep, fits := VarcharFits(text, n)
			if !fits {
				return vector.NullDatum, tooLong(t)
			}
			text = text[:keep]
		}
		return vector.StringDatum(text), nil
	case types.Name:
		return vector.StringDatum(cutName(text)), nil
	case types.JSON:
		return parseJSON(text, s)
	case types.JSONB:
		return parseJSONB(text, s)
	case types.JSONPath:
		return parseJSONPath(text, s)
	case types.TSVector:
		return tsvectorDatum(textsearch.ParseVector(text))
	case types.TSQuery:
		return tsqueryDatum(textsearch.ParseQuery(text))
	case types.Text, types.Unknown, types.Void, types.Refcursor, types.Citext:
		return vector.StringDatum(text), nil
	case types.Bpchar:
		text, err := BpcharTypmod(t, text, false)
		return vector.StringDatum(text), err
	case types.Char:
		return CharDatum(ParseChar(text)), nil
	case types.Time:
		us, err := ParseTime(t, text, s)
		return vector.IntDatum(us), err
	case types.Timetz:
		v, err := ParseTimetz(t, text, s)
		return vector.WordDatum(v.Word()), err
	case types.Inet, types.Cidr:
		return parseInet(t.ID, text)
	case types.Bit, types.Varbit:
		return parseBits(t, text)
	case types.Tid:
		place, err := ParseTid(text)
		return vector.StringDatum(place), err
	}
	if t.ID.IsRange() {
		return parseRange(t.ID, text, s)
	}
	if t.ID.IsSummary() {
		return parseSummary(t, text, s)
	}
	if t.ID.IsReg() {
		return parseReg(t.ID, text, s)
	}
	return vector.NullDatum, sqlerr.NotSupported("input of type %s", t)
}

// Append writes d, which is not NULL, as t's output function does. The text is incomplete if
// Settings.Progress has failed or has been given TextTooLong.
func Append(dst []byte, t types.Type, d vector.Datum, s *Settings) []byte {
	if t.ID.IsArray() || t.ID == types.Record {
		dst, _ = appendNested(dst, t, d, s, 0)
		return dst
	}
	switch t.ID {
	case types.Enum:
		return appendEnum(dst, t, int32(d.I))
	case types.Bool:
		return AppendBool(dst, d.I != 0)
	case types.Int2, types.Int4, types.Int8:
		return appendInt(dst, d.I)
	case types.Xid8:
		return strconv.AppendUint(dst, Xid8Of(d), 10)
	case types.LSN:
		return append(dst, FormatLSN(LSNOf(d))...)
	case types.OID, types.Xid:
		return appendInt(dst, int64(uint32(d.I)))
	case types.Float4:
		return AppendFloat4(dst, d.F, s.ExtraFloatDigits)
	case types.Float8:
		return AppendFloat8(dst, d.F, s.ExtraFloatDigits)
	case types.Numeric:
		return AppendNumeric(dst, d.S)
	case types.Date:
		if s.DateStyle != ISO {
			return appendStyledDate(dst, int32(d.I), s)
		}
		return AppendDate(dst, int32(d.I))
	case types.Timestamp:
		if s.DateStyle != ISO {
			return appendStyledTimestamp(dst, d.I, nil, s)
		}
		return AppendTimestamp(dst, d.I)
	case types.Timestamptz:
		if s.DateStyle != ISO {
			return appendStyledTimestamp(dst, d.I, s.Zone, s)
		}
		return AppendTimestamptz(dst, d.I, s.Zone)
	case types.Interval:
		return AppendInterval(dst, vector.IntervalOf(d.W), s.IntervalStyle)
	case types.UUID:
		return AppendUUID(dst, d.W)
	case types.Bytea:
		return AppendBytea(dst, d.S, s.ByteaEscape)
	case types.JSONB:
		return AppendJSONB(dst, d.S, s.progress())
	case types.JSONPath:
		return AppendJSONPath(dst, d.S)
	case types.Char:
		return AppendChar(dst, CharByte(d.S))
	case types.Time:
		return AppendTime(dst, d.I)
	case types.Timetz:
		return AppendTimetz(dst, vector.TimeTZOf(d.W))
	case types.Inet, types.Cidr:
		return DecodeInet(d.S).AppendText(dst, t.ID == types.Cidr)
	case types.Tid:
		return AppendTid(dst, d.S)
	}
	if t.ID.IsRange() {
		return appendRange(dst, t.ID, d.S, s)
	}
	if t.ID.IsSummary() {
		return AppendBytea(dst, d.S, false)
	}
	if t.ID.IsReg() {
		return appendReg(dst, t.ID, uint32(d.I), s)
	}
	return append(dst, d.S...)
}

// Text returns what Append writes.
func Text(t types.Type, d vector.Datum, s *Settings) string {
	return string(Append(nil, t, d, s))
}
