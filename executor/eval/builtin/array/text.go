package array

import (
	"bytes"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/value"
)

// bindOutput is the output function of the argument's type as a cast, for types
// that a number does not name alone: arrays, records, enumerations.
func bindOutput(s kernel.Site) kernel.Func {
	t := s.Args[0]
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		for _, i := range rows.Selection() {
			at := len(out.Arena)
			out.Arena = value.Append(out.Arena, t, kernel.Peek(args[0], int(i)), e.Values)
			kernel.EndValue(out, int(i), at)
		}
		return nil
	}
}

// bindInput is the input function of the result's type as a cast.
func bindInput(s kernel.Site) kernel.Func {
	t := s.Type
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x := kernel.SpansOf(args[0])
		for _, i := range rows.Selection() {
			d, err := value.Parse(t, kernel.StringView(x.Get(int(i))), e.Values)
			if err != nil {
				return err
			}
			kernel.SetDatum(out, int(i), rows.N, d)
		}
		return nil
	}
}

// bindArrayToString is array_to_string: elements by their output functions with
// a separator between, NULL left out or written as the third argument. It takes
// NULL.
func bindArrayToString(s kernel.Site) kernel.Func {
	elem := s.Args[0].Elem()
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		for _, r := range rows.Selection() {
			i := int(r)
			if args[0].IsNull(i) || args[1].IsNull(i) {
				kernel.SetNull(out, i, rows.N)
				continue
			}
			a, err := kernel.ArrayAt(args[0], i)
			if err != nil {
				return err
			}
			sep := args[1].Bytes(i)
			at, first := len(out.Arena), true
			for k := range a.Len() {
				d := a.Peek(k)
				if d.Null && (len(args) < 3 || args[2].IsNull(i)) {
					continue
				}
				if !first {
					out.Arena = append(out.Arena, sep...)
				}
				first = false
				if d.Null {
					out.Arena = append(out.Arena, args[2].Bytes(i)...)
				} else {
					out.Arena = value.Append(out.Arena, elem, d, e.Values)
				}
				if err := e.CheckSize(out, at); err != nil {
					return err
				}
				if err := e.Work(1 + len(sep)); err != nil {
					return err
				}
			}
			kernel.EndValue(out, i, at)
		}
		return nil
	}
}

// bindStringToArray is string_to_array: fields between separators, characters
// when it is NULL, and NULL for fields equal to the third argument. It takes NULL.
func bindStringToArray(kernel.Site) kernel.Func {
	var to nested.Builder
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		for _, r := range rows.Selection() {
			i := int(r)
			if args[0].IsNull(i) {
				kernel.SetNull(out, i, rows.N)
				continue
			}
			null := args[1]
			hasNull := len(args) > 2 && !args[2].IsNull(i)
			if hasNull {
				null = args[2]
			}
			e.StartArray(&to, vector.Bytes)
			put := func(field []byte) error {
				if hasNull && bytes.Equal(field, null.Bytes(i)) {
					to.Append(vector.NullDatum)
				} else {
					to.Append(vector.StringDatum(kernel.StringView(field)))
				}
				return e.Work(len(field) + 1)
			}
			if err := splitText(args[0].Bytes(i), args[1], i, put); err != nil {
				return err
			}
			kernel.PutArray(out, i, &to)
		}
		return nil
	}
}

// splitText calls put for the fields of text between the separators that row i
// of sep holds: none of an empty text, the whole text for an empty separator,
// each character for NULL. It ends with the first error of put.
func splitText(text []byte, sep *vector.Vector, i int, put func(field []byte) error) error {
	switch {
	case len(text) == 0:
	case sep.IsNull(i):
		for len(text) > 0 {
			n := kernel.RuneLen(text)
			if err := put(text[:n]); err != nil {
				return err
			}
			text = text[n:]
		}
	case len(sep.Bytes(i)) == 0:
		return put(text)
	default:
		by := sep.Bytes(i)
		for {
			n := bytes.Index(text, by)
			if n < 0 {
				return put(text)
			}
			if err := put(text[:n]); err != nil {
				return err
			}
			text = text[n+len(by):]
		}
	}
	return nil
}

// concatSpread is concat or concat_ws of the elements of an array, which is
// array_to_string.
func concatSpread(s kernel.Site) kernel.Func {
	array := len(s.Args) - 1
	join := bindArrayToString(kernel.Site{Sig: s.Sig, Args: s.Args[array:], Type: s.Type})
	empty := vector.ConstOf(vector.Bytes, vector.StringDatum(""), 1)
	var argv [2]*vector.Vector
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		argv[0], argv[1] = args[array], empty
		if array > 0 {
			argv[1] = args[0]
		}
		return join(e, out, argv[:], rows)
	}
}
