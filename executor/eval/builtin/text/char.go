package text

import (
	"github.com/dejaq/fasti/executor/eval/builtin/compare"
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// withoutPadding is a stretch kernel: see part.
func withoutPadding(s []byte) (from, to int) { return 0, len(compare.TrimPadding(s)) }

func bpcharLength(s []byte) int { return runeCount(compare.TrimPadding(s)) }

// charToInt is the cast of "char", a signed byte.
func charToInt(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x := kernel.SpansOf(args[0])
	for _, i := range rows.Selection() {
		out.I32[i] = int32(int8(value.CharByte(x.Get(int(i)))))
	}
	return nil
}

func intToChar(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	for _, i := range rows.Selection() {
		x := args[0].I32[i]
		if x < -128 || x > 127 {
			return charOutOfRange()
		}
		at := len(out.Arena)
		if x != 0 {
			out.Arena = append(out.Arena, byte(x))
		}
		kernel.EndValue(out, int(i), at)
	}
	return nil
}

func appendFirstByte(dst, s []byte) []byte {
	if c := value.ParseChar(s); c != 0 {
		dst = append(dst, c)
	}
	return dst
}

func appendCharText(dst, s []byte) []byte { return value.AppendChar(dst, value.CharByte(s)) }

// toName cuts text to the length of a name; its spans lie in the argument.
func toName(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x := kernel.SpansOf(args[0])
	out.Arena = args[0].Arena
	for _, i := range rows.Selection() {
		p := x.Spans[int(i)&x.Mask]
		p.Len = uint32(nameEnd(x.Get(int(i))))
		out.Spans[i] = p
	}
	return nil
}

// nameEnd returns how many bytes of text a name keeps: whole characters.
func nameEnd(s []byte) int {
	if len(s) <= kernel.MaxNameLength {
		return len(s)
	}
	n := kernel.MaxNameLength
	for n > 0 && s[n]&0xc0 == 0x80 {
		n--
	}
	return n
}

func charOutOfRange() error {
	return sqlerr.New(sqlerr.NumericValueOutOfRange, `"char" out of range`)
}
