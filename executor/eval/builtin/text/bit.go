package text

import (
	"bytes"
	"math"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Bit strings, one byte '0' or '1' a bit. All are row kernels.

// bitsOp is &, | or # of bit strings of one length.
func bitsOp(word string, f func(x, y byte) byte) kernel.Func {
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x, y := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
		for _, i := range rows.Selection() {
			a, b := x.Get(int(i)), y.Get(int(i))
			if len(a) != len(b) {
				return sqlerr.New(sqlerr.StringDataLengthMismatch, "cannot %s bit strings of different sizes", word)
			}
			at := len(out.Arena)
			for k := range a {
				if err := e.Work(1); err != nil {
					return err
				}
				out.Arena = append(out.Arena, '0'|f(a[k], b[k])&1)
			}
			kernel.EndValue(out, int(i), at)
		}
		return nil
	}
}

func appendNotBits(dst, s []byte) []byte {
	for _, c := range s {
		dst = append(dst, c^1)
	}
	return dst
}

// shiftBits is << or >>, which keep the length.
func shiftBits(left bool) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x, m := kernel.SpansOf(args[0]), kernel.Mask(args[1])
		for _, i := range rows.Selection() {
			s, n := x.Get(int(i)), int(args[1].I32[int(i)&m])
			if !left {
				n = -n
			}
			n = max(min(n, len(s)), -len(s))
			at := len(out.Arena)
			if n >= 0 {
				out.Arena = append(out.Arena, s[n:]...)
				out.Arena = append(out.Arena, bytes.Repeat([]byte("0"), n)...)
			} else {
				out.Arena = append(out.Arena, bytes.Repeat([]byte("0"), -n)...)
				out.Arena = append(out.Arena, s[:len(s)+n]...)
			}
			kernel.EndValue(out, int(i), at)
		}
		return nil
	}
}

func bitCount(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x := kernel.SpansOf(args[0])
	for _, i := range rows.Selection() {
		out.I64[i] = int64(bytes.Count(x.Get(int(i)), []byte("1")))
	}
	return nil
}

func bitIndex(n, length int) error {
	if n < 0 || n >= length {
		return sqlerr.New(sqlerr.ArraySubscriptError, "bit index %d out of valid range (0..%d)", n, length-1)
	}
	return nil
}

func getBitOfBits(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x, m := kernel.SpansOf(args[0]), kernel.Mask(args[1])
	for _, i := range rows.Selection() {
		s, n := x.Get(int(i)), int(args[1].I32[int(i)&m])
		if err := bitIndex(n, len(s)); err != nil {
			return err
		}
		out.I32[i] = int32(s[n] - '0')
	}
	return nil
}

func setBitOfBits(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x, m, o := kernel.SpansOf(args[0]), kernel.Mask(args[1]), kernel.Mask(args[2])
	for _, i := range rows.Selection() {
		s, n, b := x.Get(int(i)), int(args[1].I32[int(i)&m]), args[2].I32[int(i)&o]
		if err := bitIndex(n, len(s)); err != nil {
			return err
		}
		if b != 0 && b != 1 {
			return newBitError()
		}
		at := len(out.Arena)
		out.Arena = append(out.Arena, s...)
		out.Arena[at+n] = '0' + byte(b)
		kernel.EndValue(out, int(i), at)
	}
	return nil
}

func newBitError() error { return sqlerr.New(sqlerr.InvalidParameterValue, "new bit must be 0 or 1") }

// positionOfBits finds nothing in an empty bit string, not even an empty one, unlike position in
// a text.
func positionOfBits(s, t []byte) int {
	if len(s) == 0 {
		return 0
	}
	return bytes.Index(s, t) + 1
}

// overlayBits is overlay over bit strings, as over text.
func overlayBits(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x, y, m := kernel.SpansOf(args[0]), kernel.SpansOf(args[1]), kernel.Mask(args[2])
	for _, i := range rows.Selection() {
		s, by := x.Get(int(i)), y.Get(int(i))
		from, n := int64(args[2].I32[int(i)&m]), int64(len(by))
		if len(args) > 3 {
			n = int64(args[3].I32[int(i)&kernel.Mask(args[3])])
		}
		if from <= 0 {
			return sqlerr.New(sqlerr.SubstringError, "negative substring length not allowed")
		}
		if from+n > math.MaxInt32 {
			return kernel.OutOfRange(types.Int4)
		}
		at := len(out.Arena)
		out.Arena = append(out.Arena, s[:min(from-1, int64(len(s)))]...)
		out.Arena = append(out.Arena, by...)
		out.Arena = append(out.Arena, s[max(0, min(from+n-1, int64(len(s)))):]...)
		kernel.EndValue(out, int(i), at)
	}
	return nil
}

// integerToBits returns the cast of an integer of width bits to bit(n): its lowest
// n bits, the sign in front when n is more.
func integerToBits(width int) func(kernel.Site) kernel.Func {
	return func(s kernel.Site) kernel.Func {
		n := int(s.Type.Mod)
		if n <= 0 {
			n = 1
		}
		return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
			for _, i := range rows.Selection() {
				if err := appendIntegerBits(e, out, int(i), args[0].Int(int(i)), n, width); err != nil {
					return err
				}
			}
			return nil
		}
	}
}

func appendIntegerBits(e *kernel.Env, out *vector.Vector, i int, v int64, n, width int) error {
	if err := e.Reserve(out, n); err != nil {
		return err
	}
	at := len(out.Arena)
	// The bits beyond the integer's width repeat its sign.
	out.Arena = appendFill(out.Arena, []byte{'0' + byte(v>>(width-1)&1)}, n-width)
	for k := min(n, width) - 1; k >= 0; k-- {
		out.Arena = append(out.Arena, '0'+byte(v>>k&1))
	}
	kernel.EndValue(out, i, at)
	return nil
}

// bitsToInteger is the cast of at most width bits.
func bitsToInteger(width int) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x := kernel.SpansOf(args[0])
		for _, i := range rows.Selection() {
			s := x.Get(int(i))
			if len(s) > width {
				return outOfRangeBits(width)
			}
			v := uint64(0)
			for _, c := range s {
				v = v<<1 | uint64(c&1)
			}
			if width == 32 {
				out.I32[i] = int32(uint32(v))
			} else {
				out.I64[i] = int64(v)
			}
		}
		return nil
	}
}

func bitEntries() kernel.Table {
	length := kernel.Row(textToInt(func(s []byte) int { return len(s) }))
	return kernel.Table{
		"&(bit,bit)":        kernel.Row(bitsOp("AND", func(x, y byte) byte { return x & y })),
		"|(bit,bit)":        kernel.Row(bitsOp("OR", func(x, y byte) byte { return x | y })),
		"#(bit,bit)":        kernel.Row(bitsOp("XOR", func(x, y byte) byte { return x ^ y })),
		"~(bit)":            kernel.Row(textToText(appendNotBits)),
		"<<(bit,int4)":      kernel.Row(shiftBits(true)),
		">>(bit,int4)":      kernel.Row(shiftBits(false)),
		"||(varbit,varbit)": kernel.Row(joinTexts),
		"bit_count(bit)":    kernel.Row(bitCount),
		"bit_length(bit)":   length,
		"length(bit)":       length,
		"octet_length(bit)": kernel.Row(textToInt(func(s []byte) int { return (len(s) + 7) / 8 })),
		"get_bit(bit,int4)": kernel.Row(getBitOfBits),
		"position(bit,bit)": kernel.Row(textsToInt(positionOfBits)),
		"cast(int4,bit)":    kernel.Bound(integerToBits(32)),
		"cast(int8,bit)":    kernel.Bound(integerToBits(64)),
		"cast(bit,int4)":    kernel.Row(bitsToInteger(32)),
		"cast(bit,int8)":    kernel.Row(bitsToInteger(64)),
		"cast(bit,varbit)":  kernel.Identity,
		"cast(varbit,bit)":  kernel.Identity,

		"bit(int4,int4)":             kernel.Row(bitOfInteger(32)),
		"bit(int8,int4)":             kernel.Row(bitOfInteger(64)),
		"set_bit(bit,int4,int4)":     kernel.Row(setBitOfBits),
		"substring(bit,int4)":        kernel.PartOfValue(partInt(bytesFrom)),
		"substring(bit,int4,int4)":   kernel.PartOfValue(substr(skipBytes)),
		"overlay(bit,bit,int4)":      kernel.Row(overlayBits),
		"overlay(bit,bit,int4,int4)": kernel.Row(overlayBits),
	}
}

func outOfRangeBits(width int) error {
	if width == 32 {
		return kernel.OutOfRange(types.Int4)
	}
	return kernel.OutOfRange(types.Int8)
}

// bitOfInteger is the function bit(integer, length).
func bitOfInteger(width int) kernel.Func {
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		m := kernel.Mask(args[1])
		for _, i := range rows.Selection() {
			n := int(args[1].I32[int(i)&m])
			if n <= 0 {
				n = 1
			}
			if err := appendIntegerBits(e, out, int(i), args[0].Int(int(i)), n, width); err != nil {
				return err
			}
		}
		return nil
	}
}
