package text

import (
	"bytes"
	"strconv"
	"unicode/utf8"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/lex"
	"github.com/dejaq/fasti/sql/value"
)

// appendIdent is quote_ident: as it is when it reads back as the same name.
func appendIdent(e *kernel.Env, dst, s []byte) ([]byte, error) {
	safe := len(s) > 0 && (s[0]-'a' < 26 || s[0] == '_')
	err := e.EachChunk(s, func(part []byte) {
		for i := 0; i < len(part) && safe; i++ {
			c := part[i]
			safe = c-'a' < 26 || c-'0' < 10 || c == '_'
		}
	})
	if err != nil {
		return dst, err
	}
	const longer = 64 // than any keyword
	if safe && lex.Lookup(string(s[:min(len(s), longer)])).Class() == lex.Unreserved {
		err = e.EachChunk(s, func(part []byte) { dst = append(dst, part...) })
		return dst, err
	}
	dst = append(dst, '"')
	err = e.EachChunk(s, func(part []byte) {
		for _, c := range part {
			if c == '"' {
				dst = append(dst, '"')
			}
			dst = append(dst, c)
		}
	})
	return append(dst, '"'), err
}

// appendLiteral is quote_literal.
func appendLiteral(e *kernel.Env, dst, s []byte) ([]byte, error) {
	escape := bytes.IndexByte(s, '\\') >= 0
	if escape {
		dst = append(dst, 'E')
	}
	dst = append(dst, '\'')
	err := e.EachChunk(s, func(part []byte) {
		for _, c := range part {
			if c == '\'' || c == '\\' {
				dst = append(dst, c)
			}
			dst = append(dst, c)
		}
	})
	return append(dst, '\''), err
}

// castText appends a value of any type as its cast to text does, which differs
// from its output for booleans.
func castText(dst []byte, t types.Type, v *vector.Vector, i int, e *kernel.Env) []byte {
	if t.ID == types.Bool {
		return strconv.AppendBool(dst, v.Bool(i))
	}
	return kernel.AppendText(dst, t, v, i, e.Values)
}

// quoteAny is quote_literal or quote_nullable over any type. The program does
// not look after NULL for quote_nullable.
func quoteAny(s kernel.Site) kernel.Func {
	t := s.Args[0]
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		for _, i := range rows.Selection() {
			at := len(out.Arena)
			if args[0].IsNull(int(i)) {
				out.Arena = append(out.Arena, "NULL"...)
			} else {
				e.Buf = castText(e.Buf[:0], t, args[0], int(i), e)
				if err := e.Reserve(out, 2*len(e.Buf)+3); err != nil {
					return err
				}
				var err error
				if out.Arena, err = appendLiteral(e, out.Arena, e.Buf); err != nil {
					return err
				}
			}
			kernel.EndValue(out, int(i), at)
		}
		return nil
	}
}

// joinAny is || of a text and any type, in either order.
func joinAny(s kernel.Site) kernel.Func {
	l, r := s.Args[0], s.Args[1]
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		for _, i := range rows.Selection() {
			at := len(out.Arena)
			out.Arena = castText(out.Arena, l, args[0], int(i), e)
			out.Arena = castText(out.Arena, r, args[1], int(i), e)
			if err := e.CheckSize(out, at); err != nil {
				return err
			}
			kernel.EndValue(out, int(i), at)
		}
		return nil
	}
}

// concat is concat or, with a separator as its first argument, concat_ws. NULLs
// are left out; a NULL separator gives NULL.
func concat(separated bool) func(kernel.Site) kernel.Func {
	return func(s kernel.Site) kernel.Func {
		return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
			from := 0
			if separated {
				from = 1
			}
			for _, i := range rows.Selection() {
				if separated && args[0].IsNull(int(i)) {
					kernel.SetNull(out, int(i), rows.N)
					continue
				}
				if err := e.Reserve(out, storedSize(args, int(i))); err != nil {
					return err
				}
				at := len(out.Arena)
				first := true
				for k := from; k < len(args); k++ {
					if args[k].IsNull(int(i)) {
						continue
					}
					if separated && !first {
						out.Arena = append(out.Arena, args[0].Bytes(int(i))...)
					}
					first = false
					out.Arena = kernel.AppendText(out.Arena, s.Args[k], args[k], int(i), e.Values)
				}
				if err := e.CheckSize(out, at); err != nil {
					return err
				}
				kernel.EndValue(out, int(i), at)
			}
			return nil
		}
	}
}

// storedSize returns the bytes of row i of those vectors that hold bytes.
func storedSize(args []*vector.Vector, i int) (n int) {
	for _, a := range args {
		if a.Kind == vector.Bytes && !a.IsNull(i) {
			n += len(a.Bytes(i))
		}
	}
	return n
}

// format is format(text, …), manual 9.4.1.
func format(s kernel.Site) kernel.Func {
	o := kernel.OperandsOf(s, 1)
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		for _, i := range rows.Selection() {
			if args[0].IsNull(int(i)) {
				kernel.SetNull(out, int(i), rows.N)
				continue
			}
			if null, err := o.MoveTo(args[1:], int(i)); err != nil {
				return err
			} else if null {
				o.Array = nested.Array{} // as if it were empty
			}
			at := len(out.Arena)
			if err := formatRow(e, out, args[0].Bytes(int(i)), &o); err != nil {
				return err
			}
			kernel.EndValue(out, int(i), at)
		}
		return nil
	}
}

func formatRow(e *kernel.Env, out *vector.Vector, f []byte, o *kernel.Operands) error {
	next := 1 // argument of the next specifier without a number
	for len(f) > 0 {
		if text, _, _ := bytes.Cut(f, []byte("%")); len(text) > 0 {
			if err := e.Reserve(out, len(text)); err != nil {
				return err
			}
			out.Arena = append(out.Arena, text...)
			f = f[len(text):]
			continue
		}
		if err := e.Work(1); err != nil {
			return err
		}
		f = f[1:]
		if len(f) > 0 && f[0] == '%' {
			out.Arena = append(out.Arena, '%')
			f = f[1:]
			continue
		}
		sp, rest, err := formatSpec(f)
		if err != nil {
			return err
		}
		f = rest
		if sp.star {
			k := sp.widthArg
			if k < 0 {
				k = next
			}
			next = k + 1
			if k > o.Len() {
				return tooFewArguments()
			}
			if t, d := o.Get(k - 1); !d.Null {
				w, err := formatWidth(e, t, d)
				if err != nil {
					return err
				}
				sp.width = w
			}
		}
		k := sp.arg
		if k >= 0 {
			next = k + 1
		} else {
			k = next
			next++
		}
		switch sp.verb {
		case 's', 'I', 'L':
		default:
			r, _ := utf8.DecodeRune([]byte{sp.verb})
			return sqlerr.New(sqlerr.InvalidParameterValue, `unrecognized format() type specifier "%c"`, r).
				WithHint(`For a single "%%" use "%%%%".`)
		}
		if k > o.Len() {
			return tooFewArguments()
		}
		e.Buf2 = e.Buf2[:0]
		if t, d := o.Get(k - 1); d.Null {
			switch sp.verb {
			case 'I':
				return sqlerr.New(sqlerr.NullValueNotAllowed, "null values cannot be formatted as an SQL identifier")
			case 'L':
				e.Buf2 = append(e.Buf2, "NULL"...)
			}
		} else {
			e.Buf = value.Append(e.Buf[:0], t, d, e.Values)
			switch sp.verb {
			case 's':
				e.Buf2 = append(e.Buf2, e.Buf...)
			case 'I':
				if e.Buf2, err = appendIdent(e, e.Buf2, e.Buf); err != nil {
					return err
				}
			default:
				if e.Buf2, err = appendLiteral(e, e.Buf2, e.Buf); err != nil {
					return err
				}
			}
		}
		width, left := sp.width, sp.left
		if width < 0 {
			width, left = -width, true
		}
		fill := max(0, width-runeCount(e.Buf2))
		if err := e.Reserve(out, len(e.Buf2)+fill); err != nil {
			return err
		}
		if left {
			out.Arena = append(out.Arena, e.Buf2...)
		}
		for fill > 0 {
			part := min(fill, kernel.WorkStep)
			out.Arena = appendFill(out.Arena, []byte{' '}, part)
			if err := e.Work(part); err != nil {
				return err
			}
			fill -= part
		}
		if !left {
			out.Arena = append(out.Arena, e.Buf2...)
		}
	}
	return nil
}

func formatWidth(e *kernel.Env, t types.Type, d vector.Datum) (int, error) {
	e.Buf = value.Append(e.Buf[:0], t, d, e.Values)
	w, err := strconv.Atoi(string(e.Buf))
	if err != nil || w != int(int32(w)) {
		return 0, sqlerr.New(sqlerr.InvalidTextRepresentation, `invalid input syntax for type integer: "%s"`, e.Buf)
	}
	return w, nil
}

func tooFewArguments() error {
	return sqlerr.New(sqlerr.InvalidParameterValue, "too few arguments for format()")
}

// spec is one %[n$][-][width]verb.
type spec struct {
	arg      int // from 1, -1 for the next
	left     bool
	width    int
	star     bool // the width is an argument
	widthArg int  // from 1, -1 for the next
	verb     byte
}

func formatSpec(f []byte) (s spec, rest []byte, err error) {
	unterminated := func() (spec, []byte, error) {
		return s, nil, sqlerr.New(sqlerr.InvalidParameterValue, "unterminated format() type specifier").
			WithHint(`For a single "%%" use "%%%%".`)
	}
	s.arg, s.widthArg = -1, -1
	n, k := leadingInt(f)
	if k > 0 && k < len(f) && f[k] == '$' {
		if n == 0 {
			return s, nil, sqlerr.New(sqlerr.InvalidParameterValue, "format specifies argument 0, but arguments are numbered from 1")
		}
		s.arg = n
		f = f[k+1:]
	}
	for len(f) > 0 && f[0] == '-' {
		s.left = true
		f = f[1:]
	}
	if len(f) > 0 && f[0] == '*' {
		s.star = true
		f = f[1:]
		if n, k := leadingInt(f); k > 0 {
			if k >= len(f) || f[k] != '$' {
				return s, nil, sqlerr.New(sqlerr.InvalidParameterValue, "width argument position must be ended by \"$\"")
			}
			if n == 0 {
				return s, nil, sqlerr.New(sqlerr.InvalidParameterValue, "format specifies argument 0, but arguments are numbered from 1")
			}
			s.widthArg = n
			f = f[k+1:]
		}
	} else if n, k := leadingInt(f); k > 0 {
		s.width = n
		f = f[k:]
	}
	if len(f) == 0 {
		return unterminated()
	}
	s.verb = f[0]
	return s, f[1:], nil
}

// leadingInt reads digits at the front of f and returns how many; huge numbers
// stay huge.
func leadingInt(f []byte) (n, digits int) {
	for digits < len(f) && f[digits]-'0' < 10 {
		n = min(n*10+int(f[digits]-'0'), 1<<30)
		digits++
	}
	return n, digits
}
