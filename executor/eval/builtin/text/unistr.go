package text

import (
	"strconv"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// unistr replaces escapes of Unicode characters: \XXXX, \+XXXXXX, \uXXXX,
// \UXXXXXXXX and \\.
func unistr(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x := kernel.SpansOf(args[0])
	for _, i := range rows.Selection() {
		s := x.Get(int(i))
		if err := e.Reserve(out, len(s)); err != nil {
			return err
		}
		at := len(out.Arena)
		var err error
		if out.Arena, err = appendUnistr(out.Arena, s); err != nil {
			return err
		}
		kernel.EndValue(out, int(i), at)
	}
	return nil
}

func appendUnistr(dst, s []byte) ([]byte, error) {
	pair := func() error { return sqlerr.New(sqlerr.SyntaxError, "invalid Unicode surrogate pair") }
	var high rune // of a pair whose second half must follow
	for len(s) > 0 {
		if s[0] != '\\' || len(s) > 1 && s[1] == '\\' {
			if high != 0 {
				return dst, pair()
			}
			dst = append(dst, s[0])
			if s[0] == '\\' {
				s = s[1:]
			}
			s = s[1:]
			continue
		}
		c, n, ok := escapedRune(s)
		if !ok {
			return dst, sqlerr.New(sqlerr.SyntaxError, "invalid Unicode escape").
				WithHint(`Unicode escapes must be \XXXX, \+XXXXXX, \uXXXX, or \UXXXXXXXX.`)
		}
		if c < 1 || c > utf8.MaxRune {
			return dst, sqlerr.New(sqlerr.InvalidParameterValue, "invalid Unicode code point: %04X", c)
		}
		s = s[n:]
		low := c >= 0xdc00 && c <= 0xdfff
		switch {
		case low != (high != 0):
			return dst, pair()
		case low:
			dst = utf8.AppendRune(dst, utf16.DecodeRune(high, rune(c)))
			high = 0
		case c >= 0xd800 && c < 0xdc00:
			high = rune(c)
		default:
			dst = utf8.AppendRune(dst, rune(c))
		}
	}
	if high != 0 {
		return dst, pair()
	}
	return dst, nil
}

// escapedRune reads the escape at the front of s and returns its length.
func escapedRune(s []byte) (c uint64, n int, ok bool) {
	from, digits := 1, 4
	if len(s) > 1 {
		switch s[1] {
		case 'u':
			from = 2
		case '+':
			from, digits = 2, 6
		case 'U':
			from, digits = 2, 8
		}
	}
	n = from + digits
	if len(s) < n {
		return 0, 0, false
	}
	c, err := strconv.ParseUint(string(s[from:n]), 16, 32)
	return c, n, err == nil && s[from] != '+' && s[from] != '-'
}
