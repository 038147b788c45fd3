package value

import (
	"strings"
	"unicode/utf8"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value/json"
)

const hexDigits = "0123456789abcdef"

// byteaStep is after how many bytes of text a long bytea asks for progress: some milliseconds.
const byteaStep = 1 << 20

// ParseBytea reads the hex form \x… , in which blanks may stand between bytes, or
// the escape form with \\ and \ooo. It asks progress, which may be nil. Errors: 22P02, 22023.
func ParseBytea(text string, progress json.Progress) ([]byte, error) {
	parse, size := unescape, len(text)
	if strings.HasPrefix(text, `\x`) {
		parse, text, size = parseHex, text[2:], len(text)/2
	}
	out := make([]byte, 0, size)
	for len(text) > 0 {
		var n int
		var err error
		if out, n, err = parse(out, text); err != nil {
			return nil, err
		}
		if text = text[n:]; text != "" && progress != nil {
			if err := progress(size); err != nil {
				return nil, err
			}
		}
	}
	return out, nil
}

// unescape appends what about byteaStep bytes of the escape form say, and returns how many it read.
func unescape(out []byte, text string) ([]byte, int, error) {
	i := 0
	for i < min(len(text), byteaStep) {
		c := text[i]
		switch {
		case c != '\\':
			out = append(out, c)
			i++
		case i+1 < len(text) && text[i+1] == '\\':
			out = append(out, '\\')
			i += 2
		case i+3 < len(text) && text[i+1]-'0' <= 3 && text[i+2]-'0' <= 7 && text[i+3]-'0' <= 7:
			out = append(out, (text[i+1]-'0')<<6|(text[i+2]-'0')<<3|(text[i+3]-'0'))
			i += 4
		default:
			return nil, 0, sqlerr.New(sqlerr.InvalidTextRepresentation, "invalid input syntax for type %s", types.Of(types.Bytea))
		}
	}
	return out, i, nil
}

// parseHex is unescape of the hex form.
func parseHex(out []byte, s string) ([]byte, int, error) {
	i := 0
	for i < min(len(s), byteaStep) {
		if c := s[i]; c == ' ' || c == '\n' || c == '\t' || c == '\r' {
			i++
			continue
		}
		high, err := hexDigit(s[i:])
		if err != nil {
			return nil, 0, err
		}
		if i++; i == len(s) {
			return nil, 0, sqlerr.New(sqlerr.InvalidParameterValue, "invalid hexadecimal data: odd number of digits")
		}
		low, err := hexDigit(s[i:])
		if err != nil {
			return nil, 0, err
		}
		i++
		out = append(out, high<<4|low)
	}
	return out, i, nil
}

func hexDigit(s string) (byte, error) {
	if d, ok := hexValue(s[0]); ok {
		return d, nil
	}
	_, n := utf8.DecodeRuneInString(s)
	return 0, sqlerr.New(sqlerr.InvalidParameterValue, `invalid hexadecimal digit: "%s"`, s[:n])
}

func hexValue(c byte) (byte, bool) {
	switch {
	case isDigit(c):
		return c - '0', true
	case c|0x20 >= 'a' && c|0x20 <= 'f':
		return c | 0x20 - 'a' + 10, true
	}
	return 0, false
}

// AppendBytea writes b in the hex form, or the escape form.
func AppendBytea[T []byte | string](dst []byte, b T, escape bool) []byte {
	if !escape {
		dst = append(dst, '\\', 'x')
		for i := range len(b) {
			dst = append(dst, hexDigits[b[i]>>4], hexDigits[b[i]&15])
		}
		return dst
	}
	for i := range len(b) {
		switch c := b[i]; {
		case c == '\\':
			dst = append(dst, '\\', '\\')
		case c < ' ' || c > '~':
			dst = append(dst, '\\', '0'+c>>6, '0'+c>>3&7, '0'+c&7)
		default:
			dst = append(dst, c)
		}
	}
	return dst
}
