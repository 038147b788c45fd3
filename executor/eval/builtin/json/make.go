package json

import (
	"github.com/dejaq/fasti/executor/eval/builtin/numeric"
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
	"github.com/dejaq/fasti/sql/value/json"
)

// Kernels that make json and jsonb.

// jsonbBuilt binds a kernel whose build adds the value of row i to an empty
// builder.
func jsonbBuilt(build func(e *kernel.Env, b *json.Builder, s kernel.Site, args []*vector.Vector, i int) error) func(kernel.Site) kernel.Func {
	return func(s kernel.Site) kernel.Func {
		var b json.Builder
		return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
			b.Progress = e.Values.Progress
			for _, i := range rows.Selection() {
				b.Reset()
				if err := build(e, &b, s, args, int(i)); err != nil {
					return err
				}
				if err := putJSONB(out, int(i), &b); err != nil {
					return err
				}
			}
			return nil
		}
	}
}

// putJSONB sets row i to what b has built.
func putJSONB(out *vector.Vector, i int, b *json.Builder) (err error) {
	at := len(out.Arena)
	if b.Size() > kernel.MaxValueSize {
		return kernel.TooLarge()
	}
	if out.Arena, err = b.Append(out.Arena); err != nil {
		return err
	}
	kernel.EndValue(out, i, at)
	return nil
}

func toJSON(s kernel.Site) kernel.Func {
	t := s.Args[0]
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		for _, i := range rows.Selection() {
			at := len(out.Arena)
			out.Arena = value.AppendJSON(out.Arena, t, kernel.Peek(args[0], int(i)), e.Values)
			kernel.EndValue(out, int(i), at)
		}
		return nil
	}
}

// nestedToJSON binds row_to_json and array_to_json; the second argument, when there
// is one, says whether to begin lines.
func nestedToJSON(appendTo func(dst []byte, t types.Type, enc string, s *value.Settings, between string) []byte) func(kernel.Site) kernel.Func {
	return func(s kernel.Site) kernel.Func {
		t := s.Args[0]
		return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
			for _, i := range rows.Selection() {
				between := ","
				if len(args) > 1 && args[1].Bool(int(i)) {
					between = value.JSONLines
				}
				at := len(out.Arena)
				out.Arena = appendTo(out.Arena, t, kernel.StringView(args[0].Bytes(int(i))), e.Values, between)
				kernel.EndValue(out, int(i), at)
			}
			return nil
		}
	}
}

func toJSONB(e *kernel.Env, b *json.Builder, s kernel.Site, args []*vector.Vector, i int) error {
	return value.AddJSON(b, s.Args[0], kernel.Peek(args[0], i), e.Values)
}

// jsonOf binds a function of any arguments that gives json: appendTo appends what
// it makes of the operands. A NULL in the place of their array gives NULL.
func jsonOf(appendTo func(e *kernel.Env, dst []byte, s kernel.Site, o *kernel.Operands) ([]byte, error)) func(kernel.Site) kernel.Func {
	return func(s kernel.Site) kernel.Func {
		o := kernel.OperandsOf(s, 0)
		return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
			for _, i := range rows.Selection() {
				null, err := o.MoveTo(args, int(i))
				if err != nil {
					return err
				}
				if null {
					kernel.SetNull(out, int(i), rows.N)
					continue
				}
				at := len(out.Arena)
				if out.Arena, err = appendTo(e, out.Arena, s, &o); err != nil {
					return err
				}
				kernel.EndValue(out, int(i), at)
			}
			return nil
		}
	}
}

// jsonbOf is jsonOf for jsonb.
func jsonbOf(build func(e *kernel.Env, b *json.Builder, s kernel.Site, o *kernel.Operands) error) func(kernel.Site) kernel.Func {
	return func(s kernel.Site) kernel.Func {
		var b json.Builder
		return jsonOf(func(e *kernel.Env, dst []byte, s kernel.Site, o *kernel.Operands) ([]byte, error) {
			b.Progress = e.Values.Progress
			b.Reset()
			if err := build(e, &b, s, o); err != nil {
				return dst, err
			}
			if b.Size() > kernel.MaxValueSize {
				return dst, kernel.TooLarge()
			}
			return b.Append(dst)
		})(s)
	}
}

// buildJSONArray is json_build_array.
func buildJSONArray(e *kernel.Env, dst []byte, _ kernel.Site, o *kernel.Operands) ([]byte, error) {
	dst = append(dst, '[')
	for k := range o.Len() {
		if err := e.CountElement(cap(dst)); err != nil {
			return dst, err
		}
		if k > 0 {
			dst = append(dst, ", "...)
		}
		t, d := o.Get(k)
		dst = value.AppendJSON(dst, t, d, e.Values)
	}
	return append(dst, ']'), nil
}

func buildJSONBArray(e *kernel.Env, b *json.Builder, _ kernel.Site, o *kernel.Operands) error {
	b.BeginArray()
	for k := range o.Len() {
		if err := e.CountElement(0); err != nil {
			return err
		}
		t, d := o.Get(k)
		if err := value.AddJSON(b, t, d, e.Values); err != nil {
			return err
		}
	}
	b.End()
	return nil
}

// oddArguments is the error of json_build_object over an odd number.
func oddArguments(name string) error {
	return sqlerr.New(sqlerr.InvalidParameterValue, "argument list must have even number of elements").
		WithHint("The arguments of %s() must consist of alternating keys and values.", name)
}

// noScalar is the error of a key that is an array, a row or json.
func noScalar(t types.Type) error {
	if t.ID.IsArray() || t.ID == types.Record || t.ID == types.JSON || t.ID == types.JSONB {
		return sqlerr.New(sqlerr.InvalidParameterValue, "key value must be scalar, not array, composite, or json")
	}
	return nil
}

// buildJSONObject is json_build_object.
func buildJSONObject(e *kernel.Env, dst []byte, s kernel.Site, o *kernel.Operands) ([]byte, error) {
	if o.Len()%2 != 0 {
		return dst, oddArguments(s.Sig.Name)
	}
	dst = append(dst, '{')
	for k := 0; k < o.Len(); k += 2 {
		if err := e.CountElement(cap(dst)); err != nil {
			return dst, err
		}
		t, key := o.Get(k)
		if key.Null {
			return dst, sqlerr.New(sqlerr.NullValueNotAllowed, "null value not allowed for object key")
		}
		if err := noScalar(t); err != nil {
			return dst, err
		}
		if k > 0 {
			dst = append(dst, ", "...)
		}
		e.Buf = value.AppendJSONKey(e.Buf[:0], t, key, e.Values)
		dst = append(json.AppendQuoted(dst, e.Buf), " : "...)
		t, d := o.Get(k + 1)
		dst = value.AppendJSON(dst, t, d, e.Values)
	}
	return append(dst, '}'), nil
}

func buildJSONBObject(e *kernel.Env, b *json.Builder, s kernel.Site, o *kernel.Operands) error {
	if o.Len()%2 != 0 {
		return oddArguments(s.Sig.Name)
	}
	b.BeginObject()
	for k := 0; k < o.Len(); k += 2 {
		if err := e.CountElement(0); err != nil {
			return err
		}
		t, key := o.Get(k)
		if key.Null {
			return sqlerr.New(sqlerr.InvalidParameterValue, "argument %d: key must not be null", k+1)
		}
		if err := noScalar(t); err != nil {
			return err
		}
		e.Buf = value.AppendJSONKey(e.Buf[:0], t, key, e.Values)
		b.Key(e.Buf)
		t, d := o.Get(k + 1)
		if err := value.AddJSON(b, t, d, e.Values); err != nil {
			return err
		}
	}
	b.End()
	return nil
}

func jsonbConcat(_ *kernel.Env, b *json.Builder, _ kernel.Site, args []*vector.Vector, i int) error {
	json.Concat(b, args[0].Bytes(i), args[1].Bytes(i))
	return nil
}

func jsonbDeleteKey(_ *kernel.Env, b *json.Builder, _ kernel.Site, args []*vector.Vector, i int) error {
	return json.DeleteKeys(b, args[0].Bytes(i), []json.PathElem{{Text: args[1].Bytes(i)}})
}

func jsonbDeleteIndex(_ *kernel.Env, b *json.Builder, _ kernel.Site, args []*vector.Vector, i int) error {
	return json.DeleteIndex(b, args[0].Bytes(i), int(args[1].Int(i)))
}

func jsonbStripNulls(_ *kernel.Env, b *json.Builder, _ kernel.Site, args []*vector.Vector, i int) error {
	json.StripNulls(b, args[0].Bytes(i), stripsInArrays(args, i))
	return nil
}

func jsonStripNulls(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) (err error) {
	x := kernel.SpansOf(args[0])
	for _, i := range rows.Selection() {
		at := len(out.Arena)
		if out.Arena, err = json.AppendStripped(out.Arena, x.Get(int(i)), stripsInArrays(args, int(i)), e.Values.Progress); err != nil {
			return err
		}
		kernel.EndValue(out, int(i), at)
	}
	return nil
}

func stripsInArrays(args []*vector.Vector, row int) bool {
	return len(args) > 1 && kernel.Peek(args[1], row).I != 0
}

func jsonbPretty(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) (err error) {
	x := kernel.SpansOf(args[0])
	for _, i := range rows.Selection() {
		at := len(out.Arena)
		if out.Arena, err = json.Value(x.Get(int(i))).PrintPretty(out.Arena, e.Values.Progress); err != nil {
			return err
		}
		kernel.EndValue(out, int(i), at)
	}
	return nil
}

// jsonbToJSON is the cast, which prints.
func jsonbToJSON(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) (err error) {
	x := kernel.SpansOf(args[0])
	for _, i := range rows.Selection() {
		at := len(out.Arena)
		if out.Arena, err = json.Value(x.Get(int(i))).Print(out.Arena, e.Values.Progress); err != nil {
			return err
		}
		kernel.EndValue(out, int(i), at)
	}
	return nil
}

// jsonToJSONB binds the cast, which parses.
func jsonToJSONB(kernel.Site) kernel.Func {
	var p json.Parser
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) (err error) {
		p.Watch(e.Values.Progress)
		x := kernel.SpansOf(args[0])
		for _, i := range rows.Selection() {
			at := len(out.Arena)
			if out.Arena, err = p.Parse(out.Arena, x.Get(int(i))); err != nil {
				return err
			}
			kernel.EndValue(out, int(i), at)
		}
		return nil
	}
}

// jsonbToScalar binds the casts of jsonb to bool and to numbers: the kind must
// fit, then the number is cast as numeric is. The JSON null becomes NULL.
func jsonbToScalar(to types.ID) func(kernel.Site) kernel.Func {
	want := json.Number
	if to == types.Bool {
		want = json.Bool
	}
	cast := numericCast(to)
	return func(kernel.Site) kernel.Func {
		var numbers vector.Vector
		var present []uint16 // the rows that have a number
		return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
			x := kernel.SpansOf(args[0])
			numbers = vector.Vector{Kind: vector.Bytes, Len: rows.N, Spans: kernel.Resize(numbers.Spans, rows.N), Arena: args[0].Arena}
			present = present[:0]
			for _, i := range rows.Selection() {
				v := json.Value(x.Get(int(i)))
				switch {
				case v.Kind() == json.Null:
					kernel.SetDatum(out, int(i), rows.N, vector.NullDatum)
				case v.Kind() == json.Number && want != json.Number:
					return sqlerr.New(sqlerr.InvalidParameterValue, "cannot cast jsonb numeric to type %s", types.Of(to))
				case v.Kind() != want:
					return sqlerr.New(sqlerr.InvalidParameterValue, "cannot cast jsonb %s to type %s", v.Kind(), types.Of(to))
				case to == types.Bool:
					kernel.SetBit(out, int(i), v.Truth())
				default:
					x.Alias(&numbers, int(i), v.Bytes())
					present = append(present, i)
				}
			}
			if len(present) == 0 {
				return nil
			}
			return cast(e, out, []*vector.Vector{&numbers}, vector.Rows{N: rows.N, Sel: present})
		}
	}
}

// numericCast is the cast of numeric to a number type.
func numericCast(to types.ID) kernel.Func {
	switch to {
	case types.Int2:
		return numeric.ToInt(to, -1<<15, 1<<15-1)
	case types.Int4:
		return numeric.ToInt(to, -1<<31, 1<<31-1)
	case types.Int8:
		return numeric.ToInt(to, -1<<63, 1<<63-1)
	case types.Float4, types.Float8:
		return numeric.ToFloat(to)
	default: // numeric itself
	}
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x := kernel.SpansOf(args[0])
		for _, i := range rows.Selection() {
			at := len(out.Arena)
			out.Arena = append(out.Arena, x.Get(int(i))...)
			kernel.EndValue(out, int(i), at)
		}
		return nil
	}
}
