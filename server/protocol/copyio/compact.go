package copyio

import (
	"bytes"
	"encoding/json"

	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
	jsonb "github.com/dejaq/fasti/sql/value/json"
)

// A small value can have a text of terabytes: each level of nested rows doubles the quotes, and the
// number 1e-16000 prints all its zeros. With Options.Compact, such a value is written as compactMark
// followed by the JSON of a compactValue. Backups store this form, so it must stay readable.

const (
	// compactMark cannot begin the text of an array, a row or a jsonb value.
	compactMark = '~'
	// A value is compact if its text may exceed textAllowance plus textFactor times its stored size.
	// That keeps the longest row below 1 GiB, and its quotes below the limit of package value.
	textAllowance = 128 << 10
	textFactor    = 6
)

// compactValue is a value in its stored encoding. Enum labels and the objects of regclass and its
// relatives have other numbers in another cluster, so Stored has their positions in Names instead.
type compactValue struct {
	Stored []byte   `json:"stored"`
	Names  []string `json:"names,omitzero"`
}

func mayBeCompact(t types.Type) bool {
	return t.ID.IsArray() || t.ID == types.Record || t.ID == types.JSONB
}

func isNamed(t types.Type) bool { return t.ID == types.Enum || t.ID.IsReg() }

// textBudget estimates the text of values from above, without printing their quotes.
type textBudget struct {
	settings *value.Settings
	left     int64
	scratch  []byte
}

// fits reports whether the text of a value is short enough.
func (b *textBudget) fits(t types.Type, stored []byte) bool {
	if b.left = textAllowance + textFactor*int64(len(stored)); t.ID == types.JSONB {
		return decimalPlaces(stored) <= b.left
	}
	b.spend(t, vector.StringDatum(string(stored)), 1)
	return b.left >= 0
}

// spend subtracts a value in whose text each quote takes quoteSize bytes.
func (b *textBudget) spend(t types.Type, d vector.Datum, quoteSize int64) {
	if b.left -= quoteSize; b.left < 0 || d.Null {
		return
	}
	switch {
	case t.ID.IsArray():
		a, err := nested.OpenArray([]byte(d.S))
		for i := 0; err == nil && i < a.Len(); i++ {
			b.spend(t.Elem(), a.Peek(i), 2*quoteSize)
		}
	case t.ID == types.Record:
		_ = eachField(t, d, func(t types.Type, d vector.Datum) error { // printing tolerates damage too
			b.spend(t, d, 2*quoteSize)
			return nil
		})
	case t.ID == types.JSONB && decimalPlaces(jsonb.Value(d.S)) > b.left:
		b.left = -1
	case isNamed(t) || vector.KindOf(t) == vector.Bytes: // other types have short texts
		b.scratch = value.Append(b.scratch[:0], t, d, b.settings)
		quotes := bytes.Count(b.scratch, []byte(`"`)) + bytes.Count(b.scratch, []byte(`\`))
		b.left -= int64(len(b.scratch)) + int64(quotes)*quoteSize
	}
}

// decimalPlaces returns how many digits the numbers in v have after their points.
func decimalPlaces(v jsonb.Value) (n int64) {
	switch {
	case !v.IsScalar():
		for i := range v.Len() {
			n += decimalPlaces(v.Elem(i))
		}
	case v.Kind() == jsonb.Number:
		if d, err := decimal.Decode(v.Bytes()); err == nil {
			n = int64(d.Scale())
		}
	}
	return n
}

// eachField calls visit with the fields of a row, which must have the types that t declares.
func eachField(t types.Type, row vector.Datum, visit func(types.Type, vector.Datum) error) error {
	r, err := nested.OpenRecord([]byte(row.S))
	if err != nil || t.Def == nil || r.Len() != len(t.Def.Fields) {
		return errCompact(t)
	}
	for _, f := range t.Def.Fields {
		id, d, err := r.Next()
		if err != nil || !d.Null && vector.KindOf(types.Of(id)) != vector.KindOf(f.Type) {
			return errCompact(t)
		}
		if err := visit(f.Type, d); err != nil {
			return err
		}
	}
	return nil
}

func errCompact(t types.Type) error {
	return sqlerr.New(sqlerr.InvalidTextRepresentation, "invalid compact value of type %s", t)
}

// namedNumber is the number of an enum label or an object, or its position in compactValue.Names.
type namedNumber struct {
	typ    types.Type
	number int64
}

// renumber returns a copy of d with other numbers for its enum labels and objects.
func renumber(t types.Type, d vector.Datum, convert func(namedNumber) (vector.Datum, error)) (vector.Datum, error) {
	switch {
	case d.Null:
	case t.ID.IsArray():
		kind := vector.KindOf(t.Elem())
		a, err := nested.OpenArray([]byte(d.S))
		if err != nil || a.Len() > 0 && a.Kind != kind {
			return d, errCompact(t)
		}
		var b nested.Builder
		b.Reset(kind)
		for i := range a.Len() {
			element, err := renumber(t.Elem(), a.Peek(i), convert)
			if err != nil {
				return d, err
			}
			b.Append(element)
		}
		return vector.StringDatum(string(b.AppendTo(nil, a.Dims()...))), nil
	case t.ID == types.Record && t.Def != nil:
		row := nested.AppendRecord(nil, len(t.Def.Fields))
		err := eachField(t, d, func(t types.Type, d vector.Datum) error {
			d, err := renumber(t, d, convert)
			row = nested.AppendField(row, t.ID, d)
			return err
		})
		return vector.StringDatum(string(row)), err
	case isNamed(t):
		return convert(namedNumber{t, d.I})
	}
	return d, nil
}

func formatCompact(t types.Type, stored []byte, s *value.Settings) ([]byte, error) {
	var names []string
	positions := map[namedNumber]int{}
	d, err := renumber(t, vector.StringDatum(string(stored)), func(n namedNumber) (vector.Datum, error) {
		if _, known := positions[n]; !known {
			positions[n], names = len(names), append(names, value.Text(n.typ, vector.IntDatum(n.number), s))
		}
		return vector.IntDatum(int64(positions[n])), nil
	})
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(compactValue{[]byte(d.S), names})
	return append([]byte{compactMark}, text...), err
}

// parseCompact checks the structure of rows and arrays, but trusts the encoding of other values.
func parseCompact(t types.Type, text []byte, s *value.Settings) (vector.Datum, error) {
	var v compactValue
	if json.Unmarshal(text[1:], &v) != nil || len(v.Stored) == 0 {
		return vector.NullDatum, errCompact(t)
	}
	return renumber(t, vector.StringDatum(string(v.Stored)), func(n namedNumber) (vector.Datum, error) {
		if n.number < 0 || n.number >= int64(len(v.Names)) {
			return vector.NullDatum, errCompact(t)
		}
		return value.Parse(n.typ, v.Names[n.number], s)
	})
}
