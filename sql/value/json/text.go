package json

import (
	"math"
	"strconv"

	"github.com/dejaq/fasti/kv/column/decimal"
)

// AppendText writes v as the output function of jsonb does: a blank behind each
// comma and colon.
func (v Value) AppendText(dst []byte) []byte {
	p := printer{due: math.MaxInt}
	return p.append(dst, v)
}

// Print is AppendText that Progress may end; what it has appended is no value then.
func (v Value) Print(dst []byte, f Progress) ([]byte, error) {
	p := newPrinter(dst, f)
	return p.append(dst, v), p.err
}

// PrintPretty writes v as jsonb_pretty does: a member a line, four blanks a level.
func (v Value) PrintPretty(dst []byte, f Progress) ([]byte, error) {
	p := newPrinter(dst, f)
	return p.pretty(dst, v, 0), p.err
}

// printer writes one value.
type printer struct {
	progress Progress
	from     int // where the text begins
	due      int // the length at which progress is asked
	err      error
}

func newPrinter(dst []byte, f Progress) printer {
	p := printer{progress: f, from: len(dst), due: len(dst) + progressStep}
	if f == nil {
		p.due = math.MaxInt
	}
	return p
}

// ends reports whether the writing of dst is to end.
func (p *printer) ends(dst []byte) bool {
	if len(dst) >= p.due {
		p.due = len(dst) + progressStep
		if p.err == nil {
			p.err = p.progress(2 * (len(dst) - p.from)) // it grows by copying
		}
	}
	return p.err != nil
}

func (p *printer) append(dst []byte, v Value) []byte {
	switch v.Kind() {
	case Null:
		return append(dst, "null"...)
	case String:
		return AppendQuoted(dst, v.Bytes())
	case Number:
		return v.appendNumber(dst)
	case Bool:
		return strconv.AppendBool(dst, v.Truth())
	case Array:
		dst = append(dst, '[')
		for i := range v.Len() {
			if i > 0 {
				dst = append(dst, ", "...)
			}
			if dst = p.append(dst, v.Elem(i)); p.ends(dst) {
				break
			}
		}
		return append(dst, ']')
	}
	dst = append(dst, '{')
	for i := range v.Len() {
		if i > 0 {
			dst = append(dst, ", "...)
		}
		dst = append(AppendQuoted(dst, v.KeyAt(i)), ": "...)
		if dst = p.append(dst, v.Elem(i)); p.ends(dst) {
			break
		}
	}
	return append(dst, '}')
}

func (v Value) appendNumber(dst []byte) []byte {
	if coef, scale, ok := decimal.DecodeInt64(v.Bytes()); ok && scale == 0 {
		return strconv.AppendInt(dst, coef, 10)
	}
	return v.Decimal().AppendText(dst)
}

func (p *printer) pretty(dst []byte, v Value, level int) []byte {
	if v.IsScalar() {
		return p.append(dst, v)
	}
	open, end := byte('['), byte(']')
	if v.Kind() == Object {
		open, end = '{', '}'
	}
	dst = append(dst, open)
	for i := range v.Len() {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = appendLine(dst, level+1)
		if p.ends(dst) { // deep values are mostly blanks
			return dst
		}
		if v.Kind() == Object {
			dst = append(AppendQuoted(dst, v.KeyAt(i)), ": "...)
		}
		if dst = p.pretty(dst, v.Elem(i), level+1); p.ends(dst) {
			return dst
		}
	}
	return append(appendLine(dst, level), end)
}

func appendLine(dst []byte, level int) []byte {
	dst = append(dst, '\n')
	for range level {
		dst = append(dst, "    "...)
	}
	return dst
}

// AppendPlain writes v as ->> does: a string without its quotation marks. A null
// has no such text, the caller gives NULL.
func (v Value) AppendPlain(dst []byte) []byte {
	if v.Kind() == String {
		return append(dst, v.Bytes()...)
	}
	return v.AppendText(dst)
}

// AppendQuoted writes a JSON string (escape_json of PostgreSQL's json.c).
func AppendQuoted(dst, s []byte) []byte {
	dst = append(dst, '"')
	plain := 0
	for i, c := range s {
		if c >= ' ' && c != '"' && c != '\\' {
			continue
		}
		dst = append(dst, s[plain:i]...)
		plain = i + 1
		switch c {
		case '\b':
			dst = append(dst, `\b`...)
		case '\f':
			dst = append(dst, `\f`...)
		case '\n':
			dst = append(dst, `\n`...)
		case '\r':
			dst = append(dst, `\r`...)
		case '\t':
			dst = append(dst, `\t`...)
		case '"', '\\':
			dst = append(dst, '\\', c)
		default:
			const hex = "0123456789abcdef"
			dst = append(dst, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
		}
	}
	return append(append(dst, s[plain:]...), '"')
}
