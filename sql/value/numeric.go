package value

import (
	"errors"
	"math/big"
	"strings"

	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/meta/types"
)

// ParseNumeric reads a numeric and rounds it to t's precision and scale. Errors:
// 22P02, 22003.
func ParseNumeric(t types.Type, text string) (decimal.Decimal, error) {
	d, err := decimal.Parse(text)
	if errors.Is(err, decimal.ErrSyntax) {
		d, err = decimal.Parse(plainNumber(text))
	}
	if errors.Is(err, decimal.ErrSyntax) {
		return d, syntaxError(t, text)
	}
	if err != nil {
		return d, NumericError(err)
	}
	return numericTypmod(t, d)
}

// numericTypmod rounds d to the modifier of t, if it has one.
func numericTypmod(t types.Type, d decimal.Decimal) (decimal.Decimal, error) {
	if p, s, ok := t.PrecisionScale(); ok {
		d, err := d.Typmod(p, s)
		return d, NumericError(err)
	}
	return d, nil
}

// AppendNumeric writes the text of a numeric column's value (kv/column/decimal's
// encoding). Bytes that no encoder wrote print as NaN; storage checks what it
// reads.
func AppendNumeric[T []byte | string](dst []byte, enc T) []byte {
	if coef, scale, ok := decimal.DecodeInt64(enc); ok && scale <= decimal.ShortScale {
		return decimal.AppendInt64(dst, coef, scale)
	}
	d, err := decimal.Decode(enc)
	if err != nil {
		d = decimal.NaN()
	}
	return d.AppendText(dst)
}

// maxPrefixedBytes bounds an integer in another base, whose conversion takes more than linear time.
const maxPrefixedBytes = 4096

// plainNumber rewrites the forms that PostgreSQL 16 has added, such as 1_000 and 0x1F, in decimal digits.
// It returns any other text as it is.
func plainNumber(text string) string {
	number := strings.Trim(text, blanks)
	if digits := strings.TrimLeft(number, "+-"); len(digits) > 2 && digits[0] == '0' && strings.IndexByte("xXoObB", digits[1]) >= 0 {
		if len(number) > maxPrefixedBytes {
			return text
		}
		// Go has the same prefixes, and the same rules for underscores.
		if n, ok := new(big.Int).SetString(number, 0); ok {
			return n.String()
		}
		return text
	}
	for i := range len(number) {
		if number[i] == '_' && (i == 0 || i == len(number)-1 || !isDigit(number[i-1]) || !isDigit(number[i+1])) {
			return text
		}
	}
	return strings.ReplaceAll(text, "_", "")
}
