package json

import (
	"cmp"
	"strings"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// maxIndexedBytes bounds the work on a value that is far too long for the key of an index.
const maxIndexedBytes = 64 << 10

// indexKey is function.JSONBKey. Equal values differ only in the trailing zeros of their numbers.
func indexKey(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	jsonb := types.Of(types.JSONB)
	for _, i := range rows.Selection() {
		d := vector.At(args[0], int(i))
		if len(d.S) > maxIndexedBytes {
			return sqlerr.New(sqlerr.ProgramLimitExceeded, "a jsonb value of %d bytes is too long for an index", len(d.S))
		}
		d, err := value.Parse(jsonb, withoutTrailingZeros(value.Text(jsonb, d, value.Default())), value.Default())
		if err = cmp.Or(err, e.Reserve(out, len(d.S))); err != nil {
			return err
		}
		out.Arena = append(out.Arena, d.S...)
		kernel.EndValue(out, int(i), len(out.Arena)-len(d.S))
	}
	return nil
}

// withoutTrailingZeros shortens the fractions in the text of a jsonb, which has no exponents.
func withoutTrailingZeros(text string) string {
	var b strings.Builder
	for inString := false; text != ""; {
		n := 1
		switch c := text[0]; {
		case c == '"':
			inString = !inString
		case c == '\\':
			n = 2
		case c == '.' && !inString:
			rest := strings.TrimLeft(text[1:], "0123456789")
			b.WriteString(strings.TrimRight(text[:len(text)-len(rest)], ".0"))
			text, n = rest, 0
		}
		b.WriteString(text[:n])
		text = text[n:]
	}
	return b.String()
}
