package json

import (
	"bytes"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
	"github.com/dejaq/fasti/sql/value/json"
)

// Kernels that take parts out of json and jsonb. A part of a jsonb, and of the
// text of a json, lies in the argument's arena: nothing is copied.

// jsonbPart is the kernel of jsonb -> text, -> int4: get finds the part of row i.
func jsonbPart(find func(args []*vector.Vector) func(v json.Value, i int) (json.Value, bool)) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x, get := kernel.SpansOf(args[0]), find(args)
		out.Arena = args[0].Arena
		for _, i := range rows.Selection() {
			if part, ok := get(x.Get(int(i)), int(i)); ok {
				x.Alias(out, int(i), part)
			} else {
				kernel.SetNull(out, int(i), rows.N)
			}
		}
		return nil
	}
}

// jsonbPartText is that of ->>, which gives strings without quotation marks and
// NULL for null.
func jsonbPartText(find func(args []*vector.Vector) func(v json.Value, i int) (json.Value, bool)) kernel.Func {
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x, get := kernel.SpansOf(args[0]), find(args)
		for _, i := range rows.Selection() {
			part, ok := get(x.Get(int(i)), int(i))
			if !ok || part.Kind() == json.Null {
				kernel.SetNull(out, int(i), rows.N)
				continue
			}
			at := len(out.Arena)
			if part.Kind() == json.String {
				out.Arena = append(out.Arena, part.Bytes()...)
			} else {
				out.Arena = value.AppendJSONB(out.Arena, []byte(part), e.Values.Progress)
			}
			kernel.EndValue(out, int(i), at)
		}
		return nil
	}
}

func jsonbByKey(args []*vector.Vector) func(v json.Value, i int) (json.Value, bool) {
	keys := kernel.SpansOf(args[1])
	return func(v json.Value, i int) (json.Value, bool) { return v.Get(keys.Get(i)) }
}

func jsonbByIndex(args []*vector.Vector) func(v json.Value, i int) (json.Value, bool) {
	m := kernel.Mask(args[1])
	return func(v json.Value, i int) (json.Value, bool) {
		n := args[1].I32[i&m]
		if v.IsScalar() && (n == 0 || n == -1) {
			return v, true // PostgreSQL keeps a scalar as an array of one
		}
		return v.At(int(n))
	}
}

// jsonSteps gives the way into the json of row i; ok is false for none.
type jsonSteps func(dst []json.Step, i int) (steps []json.Step, ok bool)

func jsonByKey(args []*vector.Vector) jsonSteps {
	keys := kernel.SpansOf(args[1])
	return func(dst []json.Step, i int) ([]json.Step, bool) {
		return append(dst, json.Step{Name: keys.Get(i), Named: true}), true
	}
}

func jsonByIndex(args []*vector.Vector) jsonSteps {
	m := kernel.Mask(args[1])
	return func(dst []json.Step, i int) ([]json.Step, bool) {
		return append(dst, json.Step{Index: int(args[1].I32[i&m]), Indexed: true}), true
	}
}

// jsonPart binds json -> text, -> int4 and the like: the part as it is written.
func jsonPart(find func(args []*vector.Vector) jsonSteps) func(kernel.Site) kernel.Func {
	return func(kernel.Site) kernel.Func {
		var g json.Getter
		var steps []json.Step
		return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
			g.Progress = e.Values.Progress
			x, way := kernel.SpansOf(args[0]), find(args)
			out.Arena = args[0].Arena
			for _, i := range rows.Selection() {
				text, ok := x.Get(int(i)), false
				var p json.Part
				if steps, ok = way(steps[:0], int(i)); ok {
					var err error
					if p, err = g.Get(text, steps); err != nil {
						return err
					}
				}
				if p.Found {
					x.Alias(out, int(i), text[p.Start:p.End])
				} else {
					kernel.SetNull(out, int(i), rows.N)
				}
			}
			return nil
		}
	}
}

// jsonPartText binds json ->> and the like.
func jsonPartText(find func(args []*vector.Vector) jsonSteps) func(kernel.Site) kernel.Func {
	return func(kernel.Site) kernel.Func {
		var g json.Getter
		var steps []json.Step
		return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
			g.Progress = e.Values.Progress
			x, way := kernel.SpansOf(args[0]), find(args)
			for _, i := range rows.Selection() {
				text, ok := x.Get(int(i)), false
				var p json.Part
				if steps, ok = way(steps[:0], int(i)); ok {
					var err error
					if p, err = g.Get(text, steps); err != nil {
						return err
					}
				}
				if !p.Found || p.Kind == json.Null {
					kernel.SetNull(out, int(i), rows.N)
					continue
				}
				at := len(out.Arena)
				if p.Kind == json.String {
					out.Arena = append(out.Arena, p.Text()...)
				} else {
					out.Arena = append(out.Arena, text[p.Start:p.End]...)
				}
				kernel.EndValue(out, int(i), at)
			}
			return nil
		}
	}
}

// jsonbTest is a predicate over a jsonb and another value of bytes.
func jsonbTest(f func(v json.Value, other []byte) bool) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x, y := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
		for _, i := range rows.Selection() {
			kernel.SetBit(out, int(i), f(x.Get(int(i)), y.Get(int(i))))
		}
		return nil
	}
}

// jsonbContains is v @> other, or with swap v <@ other.
func jsonbContains(swap bool) kernel.Func {
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x, y := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
		if swap {
			x, y = y, x
		}
		for _, i := range rows.Selection() {
			found, err := json.Value(x.Get(int(i))).Contains(y.Get(int(i)), e.Values.Progress)
			if err != nil {
				return err
			}
			kernel.SetBit(out, int(i), found)
		}
		return nil
	}
}

// compareJSONB binds a comparison of jsonb, through keys that are kept.
func compareJSONB(holds func(c int) bool) func(kernel.Site) kernel.Func {
	return func(kernel.Site) kernel.Func {
		return jsonbCompared(func(out *vector.Vector, i, c int) { kernel.SetBit(out, i, holds(c)) })
	}
}

// compareJSONBToInt binds jsonb_cmp.
func compareJSONBToInt(kernel.Site) kernel.Func {
	return jsonbCompared(func(out *vector.Vector, i, c int) { out.I32[i] = int32(c) })
}

func jsonbCompared(put func(out *vector.Vector, i, c int)) kernel.Func {
	jsonb := types.Of(types.JSONB)
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x, y := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
		for _, i := range rows.Selection() {
			a, b := x.Get(int(i)), y.Get(int(i))
			c := 0
			if !bytes.Equal(a, b) {
				e.Buf = json.AppendKey(e.Buf[:0], jsonb, a, e.Values.Progress)
				e.Buf2 = json.AppendKey(e.Buf2[:0], jsonb, b, e.Values.Progress)
				c = bytes.Compare(e.Buf, e.Buf2)
			}
			put(out, int(i), c)
		}
		return nil
	}
}

func jsonbTypeOf(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x := kernel.SpansOf(args[0])
	for _, i := range rows.Selection() {
		at := len(out.Arena)
		out.Arena = append(out.Arena, json.Value(x.Get(int(i))).Kind().String()...)
		kernel.EndValue(out, int(i), at)
	}
	return nil
}

func jsonTypeOf(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x := kernel.SpansOf(args[0])
	for _, i := range rows.Selection() {
		k, err := json.TypeOf(x.Get(int(i)))
		if err != nil {
			return err
		}
		at := len(out.Arena)
		out.Arena = append(out.Arena, k.String()...)
		kernel.EndValue(out, int(i), at)
	}
	return nil
}

func jsonbArrayLength(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x := kernel.SpansOf(args[0])
	for _, i := range rows.Selection() {
		v := json.Value(x.Get(int(i)))
		if err := isArray(v.Kind()); err != nil {
			return err
		}
		out.I32[i] = int32(v.Len())
	}
	return nil
}

func isArray(k json.Kind) error {
	switch k {
	case json.Array:
		return nil
	case json.Object:
		return sqlerr.New(sqlerr.InvalidParameterValue, "cannot get array length of a non-array")
	}
	return sqlerr.New(sqlerr.InvalidParameterValue, "cannot get array length of a scalar")
}

func jsonArrayLength(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x := kernel.SpansOf(args[0])
	for _, i := range rows.Selection() {
		k, n, err := json.ArrayLen(x.Get(int(i)), e.Values.Progress)
		if err == nil {
			err = isArray(k)
		}
		if err != nil {
			return err
		}
		out.I32[i] = int32(n)
	}
	return nil
}
