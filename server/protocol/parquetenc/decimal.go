package parquetenc

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/bits"

	"github.com/jackc/pgx/v5/pgtype"
	"github.com/parquet-go/parquet-go"

	"github.com/dejaq/fasti/kv/column/decimal"
)

const (
	maxPrecision = 38
	decimalBytes = 16
	// usualWholeDigits is the room before the point that a measured column gets if its scale allows. Files
	// of one query then have the same type although their values differ in size.
	usualWholeDigits = 18
)

// Digits measures the values of a numeric column. The zero value has seen none.
type Digits struct {
	// whole and scale are the most digits before and after the point.
	whole, scale int
	// hasNonFinite says that a value is NaN or infinite.
	hasNonFinite bool
	// scales has a bit for the scale of each value. hasTrailingZero says that one has a 0 last behind its point.
	scales          uint64
	hasTrailingZero bool
}

// losesZeros reports whether decimals of one scale would hide which trailing zeros the values have had.
func (d *Digits) losesZeros() bool { return d.hasTrailingZero && bits.OnesCount64(d.scales) > 1 }

// Add measures a value in its text form.
func (d *Digits) Add(text []byte) {
	whole, fraction, _ := bytes.Cut(bytes.TrimLeft(text, "-0"), []byte{'.'})
	if len(whole) > 0 && whole[0] > '9' {
		d.hasNonFinite = true
		return
	}
	d.whole, d.scale = max(d.whole, len(whole)), max(d.scale, len(fraction))
	d.scales, d.hasTrailingZero = d.scales|1<<len(fraction), d.hasTrailingZero || bytes.HasSuffix(fraction, []byte{'0'})
}

// decimalType is the precision and the scale of a column. The zero value stands for text.
type decimalType struct{ precision, scale int }

// declaredType returns the type that holds the finite values of f by its declaration alone.
func (f *Field) declaredType() (t decimalType) {
	if _, err := fmt.Sscanf(f.Type, "numeric(%d,%d)", &t.precision, &t.scale); err != nil || t.precision > maxPrecision || t.scale < 0 || t.scale > t.precision {
		return decimalType{}
	}
	return t
}

// NeedsDigits reports whether the column is a numeric that can be written only with Digits.
func (f *Field) NeedsDigits() bool {
	return f.OID == pgtype.NumericOID && f.declaredType() == decimalType{}
}

func (f *Field) decimalType() decimalType {
	d := f.Digits
	switch declared := f.declaredType(); {
	case d != nil && (d.hasNonFinite || d.whole+d.scale > maxPrecision):
		return decimalType{}
	case d == nil || declared != decimalType{}:
		return declared
	case usualWholeDigits+d.scale > maxPrecision:
		return decimalType{d.whole + d.scale, d.scale}
	}
	return decimalType{max(d.whole, usualWholeDigits) + d.scale, d.scale}
}

// decimalColumn encodes the values of one column.
type decimalColumn struct {
	decimalType
	// isPadded says that a value has had a smaller scale than the column.
	isPadded bool
	scratch  [decimalBytes]byte
}

// newDecimalColumn returns nil if the values of f have to be written as text.
func newDecimalColumn(f Field) *decimalColumn {
	if t := f.decimalType(); t.precision > 0 {
		return &decimalColumn{decimalType: t}
	}
	return nil
}

func (c *decimalColumn) node() parquet.Node {
	return parquet.Decimal(c.scale, c.precision, parquet.FixedLenByteArrayType(decimalBytes))
}

// encodeText returns a value that is valid until the next call.
func (c *decimalColumn) encodeText(text []byte) (parquet.Value, error) {
	d, err := decimal.Parse(string(text))
	if err != nil {
		return parquet.Value{}, err
	}
	return c.encode(c.scratch[:], d)
}

// encode returns a value that is stored in dst, which has decimalBytes.
func (c *decimalColumn) encode(dst []byte, d decimal.Decimal) (parquet.Value, error) {
	n, ok := d.Coefficient()
	if ok = ok && d.IsFinite() && d.Scale() <= c.scale; ok && d.Scale() < c.scale {
		n, ok = n.MulPow10(c.scale - d.Scale())
		c.isPadded = true
	}
	if !ok {
		return parquet.Value{}, fmt.Errorf("a Parquet decimal cannot hold %s; cast the column to text or float8", d)
	}
	binary.BigEndian.PutUint64(dst, uint64(n.Hi))
	binary.BigEndian.PutUint64(dst[8:], n.Lo)
	return parquet.FixedLenByteArrayValue(dst), nil
}
