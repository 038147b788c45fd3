package parquetfile

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"time"

	"github.com/google/uuid"
	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/deprecated"
	"github.com/parquet-go/parquet-go/format"

	"github.com/dejaq/fasti/server/protocol/literal"
	"github.com/dejaq/fasti/server/protocol/record"
)

const secondsPerDay = 86400

// leafType says how the values of a Parquet column become SQL values.
type leafType struct {
	sqlType    string
	kind       record.Kind
	appendText func(dst []byte, v parquet.Value) []byte
}

func (t leafType) appendJSON(dst []byte, v parquet.Value) []byte {
	text := t.appendText(nil, v)
	if t.kind == record.String || t.kind == record.Number && literal.IsNonFinite(text) {
		return record.AppendJSONString(dst, text)
	}
	return append(dst, text...)
}

func logicalType(t parquet.Type) format.LogicalTypeValue {
	if logical := t.LogicalType(); logical != nil {
		return logical.Value
	}
	return nil
}

func leafTypeOf(t parquet.Type, element *format.SchemaElement) (leafType, error) {
	switch element.LogicalType.Value.(type) {
	case *format.Float16Type:
		return leafType{"real", record.Number, appendFloat16}, nil
	case *format.NullType:
		return leafType{"text", record.String, appendBytes}, nil
	}
	if converted := t.ConvertedType(); converted != nil && *converted == deprecated.Interval {
		return leafType{"interval", record.String, appendInterval}, nil
	}
	switch logical := logicalType(t).(type) {
	case *format.StringType, *format.EnumType:
		return leafType{"text", record.String, appendBytes}, nil
	case *format.JsonType:
		return leafType{"jsonb", record.JSON, appendBytes}, nil
	case *format.UUIDType:
		return leafType{"uuid", record.String, func(dst []byte, v parquet.Value) []byte {
			return append(dst, uuid.UUID(v.ByteArray()).String()...)
		}}, nil
	case *format.DecimalType:
		return decimalType(logical)
	case *format.DateType:
		return leafType{"date", record.String, appendDate}, nil
	case *format.TimeType:
		unit := logical.Unit.Value.Duration()
		return leafType{"time", record.String, func(dst []byte, v parquet.Value) []byte {
			d := time.Duration(signed(v)) * unit
			return time.Time{}.Add(d).AppendFormat(fmt.Appendf(dst, "%02d", int64(d/time.Hour)), ":04:05.999999999")
		}}, nil
	case *format.TimestampType:
		return timestampType(logical), nil
	case *format.IntType:
		return integerType(logical), nil
	case nil, *format.BsonType, *format.GeometryType, *format.GeographyType:
		return physicalType(t.Kind()), nil
	}
	return leafType{}, fmt.Errorf("the Parquet type %s is not supported", t)
}

func physicalType(kind parquet.Kind) leafType {
	switch kind {
	case parquet.Boolean:
		return leafType{"boolean", record.Bool, func(dst []byte, v parquet.Value) []byte { return strconv.AppendBool(dst, v.Boolean()) }}
	case parquet.Int32:
		return leafType{"integer", record.Number, appendSigned}
	case parquet.Int64:
		return leafType{"bigint", record.Number, appendSigned}
	case parquet.Float:
		return leafType{"real", record.Number, func(dst []byte, v parquet.Value) []byte { return appendFloat(dst, float64(v.Float()), 32) }}
	case parquet.Double:
		return leafType{"double precision", record.Number, func(dst []byte, v parquet.Value) []byte { return appendFloat(dst, v.Double(), 64) }}
	case parquet.Int96: // nanoseconds and a Julian day, which Spark and Arrow write in UTC
		return leafType{"timestamp", record.String, func(dst []byte, v parquet.Value) []byte {
			const unixEpochDay = 2440588
			words := v.Int96()
			t := time.Unix((int64(words[2])-unixEpochDay)*secondsPerDay, int64(words[1])<<32|int64(words[0]))
			return literal.AppendTime(dst, t.UTC(), literal.TimestampTZLayout)
		}}
	default:
		return leafType{"bytea", record.String, func(dst []byte, v parquet.Value) []byte {
			return hex.AppendEncode(append(dst, `\x`...), v.ByteArray())
		}}
	}
}

// integerType chooses the smallest SQL type that holds every value. SQL has no unsigned types.
func integerType(t *format.IntType) leafType {
	leaf, bits := leafType{"numeric(20,0)", record.Number, appendSigned}, int(t.BitWidth)
	if !t.IsSigned {
		bits++
		leaf.appendText = func(dst []byte, v parquet.Value) []byte {
			if v.Kind() == parquet.Int32 {
				return strconv.AppendUint(dst, uint64(v.Uint32()), 10)
			}
			return strconv.AppendUint(dst, v.Uint64(), 10)
		}
	}
	switch {
	case bits <= 16:
		leaf.sqlType = "smallint"
	case bits <= 32:
		leaf.sqlType = "integer"
	case bits <= 64:
		leaf.sqlType = "bigint"
	}
	return leaf
}

func decimalType(t *format.DecimalType) (leafType, error) {
	if t.Precision < 1 || t.Precision > 1000 || t.Scale < 0 || t.Scale > t.Precision {
		return leafType{}, fmt.Errorf("the Parquet type DECIMAL(%d,%d) is not supported", t.Precision, t.Scale)
	}
	divisor := powerOfTen(int(t.Scale))
	return leafType{fmt.Sprintf("numeric(%d,%d)", t.Precision, t.Scale), record.Number, func(dst []byte, v parquet.Value) []byte {
		var n big.Int
		if v.Kind() == parquet.Int32 || v.Kind() == parquet.Int64 {
			n.SetInt64(signed(v))
		} else if b := v.ByteArray(); n.SetBytes(b).BitLen() == 8*len(b) && len(b) > 0 { // negative, in two's complement
			n.Sub(&n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(b))))
		}
		return append(dst, new(big.Rat).SetFrac(&n, divisor).FloatString(int(t.Scale))...)
	}}, nil
}

// withoutTrailingZeros returns t for decimals that had various scales before they were written.
func (t leafType) withoutTrailingZeros() leafType {
	appendPadded := t.appendText
	t.appendText = func(dst []byte, v parquet.Value) []byte {
		start := len(dst)
		if dst = appendPadded(dst, v); bytes.IndexByte(dst[start:], '.') < 0 {
			return dst
		}
		return bytes.TrimSuffix(bytes.TrimRight(dst, "0"), []byte{'.'})
	}
	return t
}

func powerOfTen(n int) *big.Int { return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil) }

func timestampType(t *format.TimestampType) leafType {
	sqlType, layout := "timestamp", literal.TimestampLayout
	if t.IsAdjustedToUTC {
		sqlType, layout = "timestamptz", literal.TimestampTZLayout
	}
	unit := t.Unit.Value.Duration()
	perSecond := int64(time.Second / unit)
	return leafType{sqlType, record.String, func(dst []byte, v parquet.Value) []byte {
		n := v.Int64()
		if n == math.MaxInt64 || n <= -math.MaxInt64 {
			return appendInfinity(dst, n < 0)
		}
		return literal.AppendTime(dst, time.Unix(n/perSecond, n%perSecond*int64(unit)).UTC(), layout)
	}}
}

func appendDate(dst []byte, v parquet.Value) []byte {
	days := int64(v.Int32())
	if days == math.MaxInt32 || days <= -math.MaxInt32 {
		return appendInfinity(dst, days < 0)
	}
	return literal.AppendTime(dst, time.Unix(days*secondsPerDay, 0).UTC(), literal.DateLayout)
}

func appendInfinity(dst []byte, isNegative bool) []byte {
	if isNegative {
		dst = append(dst, '-')
	}
	return append(dst, "Infinity"...)
}

func appendInterval(dst []byte, v parquet.Value) []byte {
	b, order := v.ByteArray(), binary.LittleEndian
	return fmt.Appendf(dst, "%d months %d days %d milliseconds", order.Uint32(b), order.Uint32(b[4:]), order.Uint32(b[8:]))
}

func appendFloat(dst []byte, f float64, bits int) []byte {
	if math.IsInf(f, 0) {
		return appendInfinity(dst, f < 0)
	}
	return strconv.AppendFloat(dst, f, 'g', -1, bits)
}

func appendFloat16(dst []byte, v parquet.Value) []byte {
	bits := binary.LittleEndian.Uint16(v.ByteArray())
	exponent, fraction := int(bits>>10&31), float64(bits&1023)
	f := math.Ldexp(1024+fraction, exponent-25)
	switch {
	case exponent == 0:
		f = math.Ldexp(fraction, -24)
	case exponent == 31 && fraction == 0:
		f = math.Inf(1)
	case exponent == 31:
		f = math.NaN()
	}
	if bits>>15 == 1 {
		f = -f
	}
	return appendFloat(dst, f, 32)
}

func signed(v parquet.Value) int64 {
	if v.Kind() == parquet.Int32 {
		return int64(v.Int32())
	}
	return v.Int64()
}

func appendSigned(dst []byte, v parquet.Value) []byte { return strconv.AppendInt(dst, signed(v), 10) }

func appendBytes(dst []byte, v parquet.Value) []byte { return append(dst, v.ByteArray()...) }
