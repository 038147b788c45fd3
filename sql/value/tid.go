package value

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math"
	"math/bits"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// A tid is a string of bytes, and is compared as one. The ctid of a row is its locator, which begins with four
// zero bytes and the kind of its key. Other tids are PostgreSQL's pairs of a block and an item, with which
// programs divide a table into ranges. All rows sort between (0,1) and (0,2), so any such division has each row once.
//
// A pair is stored in its binary form. In block 0, the items from 2 on have afterRows before their number.
const (
	tidPairLen, tidBlockLen = 6, 4
	afterRows               = "\x00\x00\x00\x00\xff"
)

// TidFollowsRows reports whether a tid is above the ctid of every row.
func TidFollowsRows(place string) bool { return place >= afterRows }

// CheckRowTid refuses a tid that is tested for equality with a ctid, if it is a pair at which PostgreSQL could
// have a row. A program that enumerates such pairs would otherwise find no rows, and take the table for empty.
func CheckRowTid(place string) error {
	if pair := tidBinary(place); len(pair) != tidPairLen || pair[tidBlockLen:] == "\x00\x00" { // items count from 1
		return nil
	}
	return sqlerr.NotSupported("finding a row by the block and item of a ctid").
		WithHint("Use a ctid that a query has returned, or a range such as ctid >= '(0,0)' AND ctid < '(100,0)'.")
}

// parseTidBinary reads the binary form of a pair or of a locator.
func parseTidBinary(b []byte) string {
	if len(b) == tidPairLen && binary.BigEndian.Uint32(b) == 0 && binary.BigEndian.Uint16(b[tidBlockLen:]) > 1 {
		return afterRows + string(b[tidBlockLen:])
	}
	return string(b)
}

// tidBinary is the inverse of parseTidBinary.
func tidBinary[T []byte | string](place T) T {
	if len(place) == tidPairLen+1 && string(place[:len(afterRows)]) == afterRows {
		return T(afterRows[:tidBlockLen] + string(place[len(afterRows):]))
	}
	return place
}

// AppendTid writes a tid between parentheses: a pair as two numbers, and a locator in hexadecimal.
func AppendTid[T []byte | string](dst []byte, place T) []byte {
	if place = tidBinary(place); len(place) == tidPairLen {
		pair := []byte(place)
		return fmt.Appendf(dst, "(%d,%d)", binary.BigEndian.Uint32(pair), binary.BigEndian.Uint16(pair[tidBlockLen:]))
	}
	return append(hex.AppendEncode(append(dst, '('), []byte(place)), ')')
}

// ParseTid reads what AppendTid writes.
func ParseTid(text string) (string, error) {
	if n := len(text); n > 2 && text[0] == '(' && text[n-1] == ')' {
		if place, err := hex.DecodeString(text[1 : n-1]); err == nil {
			return parseTidBinary(place), nil
		}
	}
	_, inner, _ := strings.Cut(text, "(")
	inner, _, isClosed := strings.Cut(inner, ")")
	first, second, _ := strings.Cut(inner, ",")
	block, badBlock := strconv.ParseInt(strings.TrimLeft(first, blanks), 10, 64)
	item, badItem := strconv.ParseInt(strings.TrimLeft(second, blanks), 10, 64)
	// As in PostgreSQL, a negative block is the one with the same 32 bits.
	if isClosed && badBlock == nil && badItem == nil && block >= math.MinInt32 && block <= math.MaxUint32 && item >= 0 && item <= math.MaxUint16 {
		return parseTidBinary(binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint32(nil, uint32(block)), uint16(item))), nil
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
