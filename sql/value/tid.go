package value

import (
	"encoding/hex"
	"math"
	"math/bits"
	"strings"

	"github.com/dejaq/fasti/meta/types"
)

// AppendTid writes a tid: the place of a row, in hexadecimal between parentheses. PostgreSQL has
// the numbers of a block and of an item there.
func AppendTid[T []byte | string](dst []byte, place T) []byte {
	return append(hex.AppendEncode(append(dst, '('), []byte(place)), ')')
}

// ParseTid reads what AppendTid writes.
func ParseTid(text string) (string, error) {
	if n := len(text); n > 2 && text[0] == '(' && text[n-1] == ')' {
		if place, err := hex.DecodeString(text[1 : n-1]); err == nil {
			return string(place), nil
		}
	}
	return "", syntaxError(types.Of(types.Tid), text)
}

// ParseXid reads an xid as PostgreSQL's xidin, which is C's strtoul: the number that the text
// begins with, 0 if none, decimal, octal behind 0 or hexadecimal behind 0x.
func ParseXid(text string) uint32 { return uint32(parseXid8(text)) }

// parseXid8 is ParseXid for 64 bits.
func parseXid8(text string) uint64 {
	s := strings.TrimLeft(text, blanks)
	neg := strings.HasPrefix(s, "-")
	if neg || strings.HasPrefix(s, "+") {
		s = s[1:]
	}
	const digits = "0123456789abcdef"
	base := uint64(10)
	if strings.HasPrefix(s, "0") {
		base = 8
		if len(s) > 2 && s[1]|0x20 == 'x' && strings.IndexByte(digits, s[2]|0x20) >= 0 {
			base, s = 16, s[2:]
		}
	}
	var v uint64
	for i := range len(s) {
		d := strings.IndexByte(digits[:base], s[i]|0x20)
		if isDigit(s[i]) {
			d = int(s[i] - '0')
		}
		if d < 0 || uint64(d) >= base {
			break
		}
		over, low := bits.Mul64(v, base)
		sum, carry := bits.Add64(low, uint64(d), 0)
		if over != 0 || carry != 0 {
			return math.MaxUint64
		}
		v = sum
	}
	if neg {
		v = -v
	}
	return v
}
