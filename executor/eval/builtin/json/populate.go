package json

import (
	"bytes"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
	"github.com/dejaq/fasti/sql/value/json"
)

// jsonNode is a value inside a json text or a jsonb. It aliases the document.
type jsonNode struct {
	kind json.Kind
	text []byte     // of json: as it is written
	str  []byte     // of json: a string decoded
	v    json.Value // of jsonb; nil of json
}

func jsonbNode(v json.Value) jsonNode { return jsonNode{kind: v.Kind(), v: v} }

// textNode returns the document of a json text.
func textNode(text []byte) (jsonNode, error) {
	k, err := json.TypeOf(text)
	return jsonNode{kind: k, text: text}, err
}

func memberNode(m json.Member) jsonNode {
	n := jsonNode{kind: m.Kind, text: m.Text}
	if m.Kind == json.String {
		n.str = bytes.Clone(m.String)
	}
	return n
}

// elements calls f for each element of an array.
func (n jsonNode) elements(p json.Progress, f func(jsonNode) error) error {
	if n.v == nil {
		_, err := json.Members(n.text, json.Array, p, func(m json.Member) error { return f(memberNode(m)) })
		return err
	}
	for i := range n.v.Len() {
		if err := f(jsonbNode(n.v.Elem(i))); err != nil {
			return err
		}
	}
	return nil
}

// populator makes values of SQL types from json, as populate_record_field of
// PostgreSQL's jsonfuncs.c. Datums that it gives are valid until reset.
type populator struct {
	e     *kernel.Env
	arena []byte // texts of datums; what has been given out stays as it is
}

func (p *populator) reset(e *kernel.Env) { p.e, p.arena = e, p.arena[:0] }

// text returns what the input function of t reads.
func (p *populator) text(t types.Type, n jsonNode) []byte {
	quoted := t.ID == types.JSON || t.ID == types.JSONB
	switch {
	case n.v == nil && n.kind == json.String && !quoted:
		return n.str
	case n.v == nil:
		return n.text
	case n.kind == json.String && !quoted:
		return n.v.Bytes()
	}
	at := len(p.arena)
	p.arena = n.v.AppendText(p.arena)
	return p.arena[at:]
}

// value gives n as a value of type t; key is the column that it is for. A row keeps the fields of old that n lacks.
// Errors: those of the input function, 22P02 for an array of another shape.
func (p *populator) value(t types.Type, n jsonNode, key string, old vector.Datum) (vector.Datum, error) {
	switch {
	case n.kind == json.Null:
		return vector.NullDatum, nil
	case t.ID.IsArray() && n.kind != json.String:
		a := populatedArray{p: p, elem: t.Elem(), key: key}
		return a.value(n, t)
	case t.ID == types.Record && n.kind != json.String:
		base, err := baseOf(nil, old)
		if err != nil {
			return vector.NullDatum, err
		}
		return p.record(t.Def, n, base)
	case t.ID == types.JSONB && n.v != nil:
		return bytesDatum(n.v), nil
	}
	d, err := value.Parse(t, kernel.StringView(p.text(t, n)), p.e.Values)
	if err != nil {
		return d, err
	}
	return value.Coerce(t, d, false)
}

// fields gives the members of an object as values of the fields; those that it
// lacks are of base, NULL when that is nil.
func (p *populator) fields(dst []vector.Datum, fields []types.Field, n jsonNode, base []vector.Datum) ([]vector.Datum, error) {
	switch n.kind {
	case json.Object:
	case json.Array:
		return dst, sqlerr.New(sqlerr.InvalidParameterValue, "cannot call populate_composite on an array")
	default:
		return dst, sqlerr.New(sqlerr.InvalidParameterValue, "cannot call populate_composite on a scalar")
	}
	found := make([]jsonNode, len(fields))
	have := make([]bool, len(fields))
	if n.v == nil {
		_, err := json.Members(n.text, json.Object, p.e.Values.Progress, func(m json.Member) error {
			for i := range fields {
				if fields[i].Name == string(m.Key) {
					found[i], have[i] = memberNode(m), true
				}
			}
			return nil
		})
		if err != nil {
			return dst, err
		}
	} else {
		for i := range fields {
			var v json.Value
			if v, have[i] = n.v.Get([]byte(fields[i].Name)); have[i] {
				found[i] = jsonbNode(v)
			}
		}
	}
	for i, f := range fields {
		d := vector.NullDatum
		if i < len(base) {
			d = base[i]
		}
		if have[i] {
			var err error
			if d, err = p.value(f.Type, found[i], f.Name, d); err != nil {
				return dst, err
			}
		}
		dst = append(dst, d)
	}
	return dst, nil
}

// record is fields as one value.
func (p *populator) record(def *types.Def, n jsonNode, base []vector.Datum) (vector.Datum, error) {
	if def == nil {
		return vector.NullDatum, sqlerr.New(sqlerr.FeatureNotSupported, "input of anonymous composite types is not implemented")
	}
	ds, err := p.fields(nil, def.Fields, n, base)
	if err != nil {
		return vector.NullDatum, err
	}
	return recordDatum(def, ds), nil
}

// recordDatum returns the row of these fields.
func recordDatum(def *types.Def, ds []vector.Datum) vector.Datum {
	b := nested.AppendRecord(nil, len(ds))
	for i, d := range ds {
		b = nested.AppendField(b, def.Fields[i].Type.ID, d)
	}
	return bytesDatum(b)
}

// populatedArray reads one json array as an SQL array: see populate_array_dim_jsonb.
type populatedArray struct {
	p    *populator
	elem types.Type
	key  string

	b     nested.Builder
	dims  int     // 0 until known: the depth of the first element that is no array
	size  []int32 // of each dimension so far: elements of the array that is being read
	fixed []int32 // what each dimension has, -1 until known
}

func (a *populatedArray) value(n jsonNode, t types.Type) (vector.Datum, error) {
	a.p.e.StartArray(&a.b, vector.KindOf(a.elem))
	if err := a.read(n, 1); err != nil {
		return vector.NullDatum, err
	}
	if a.b.Len() == 0 {
		return bytesDatum(nested.AppendEmpty(nil, vector.KindOf(a.elem))), nil
	}
	a.fixed[0] = a.size[0]
	dims := make([]nested.Dim, a.dims)
	for i := range dims {
		dims[i] = nested.Dim{Len: a.fixed[i], Lower: 1}
	}
	return bytesDatum(a.b.AppendTo(nil, dims...)), nil
}

// read reads the array n, whose elements are in dimension level, from 1.
func (a *populatedArray) read(n jsonNode, level int) error {
	if n.kind != json.Array {
		return a.notArray(level - 1)
	}
	if level > nested.MaxDims {
		return value.TooManyDims(level)
	}
	if len(a.size) < level {
		a.size, a.fixed = append(a.size, 0), append(a.fixed, -1)
	}
	empty := true
	err := n.elements(a.p.e.Values.Progress, func(x jsonNode) error {
		if err := a.p.e.Work(1); err != nil {
			return err
		}
		empty = false
		if a.dims == 0 && x.kind != json.Array {
			a.dims = level
		}
		if a.dims == 0 || level < a.dims {
			return a.inner(x, level)
		}
		d, err := a.p.value(a.elem, x, a.key, vector.NullDatum)
		if err != nil {
			return err
		}
		a.b.Append(d)
		a.size[level-1]++
		return nil
	})
	if empty && a.dims == 0 {
		a.dims = level
	}
	return err
}

// inner reads an element of dimension level that is an array.
func (a *populatedArray) inner(n jsonNode, level int) error {
	if err := a.read(n, level+1); err != nil {
		return err
	}
	if a.fixed[level] < 0 {
		a.fixed[level] = a.size[level]
	} else if a.fixed[level] != a.size[level] {
		return sqlerr.New(sqlerr.InvalidTextRepresentation, "malformed JSON array").
			WithDetail("Multidimensional arrays must have sub-arrays with matching dimensions.")
	}
	a.size[level] = 0
	a.size[level-1]++
	return nil
}

// notArray is the error for what stands where an array of a dimension should.
func (a *populatedArray) notArray(level int) error {
	err := sqlerr.New(sqlerr.InvalidTextRepresentation, "expected JSON array")
	if level == 0 {
		return err.WithHint("See the value of key \"%s\".", a.key)
	}
	var at strings.Builder
	for _, n := range a.size[:level] {
		at.WriteString("[" + strconv.Itoa(int(n)) + "]")
	}
	return err.WithHint("See the array element %s of key \"%s\".", at.String(), a.key)
}
