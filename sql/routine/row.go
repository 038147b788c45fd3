package routine

import (
	"errors"
	"fmt"
	"slices"
	"unsafe"

	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// RecordType returns the anonymous row type with the given fields.
func RecordType(fields []types.Field) types.Type {
	return types.OfDef(types.Record, &types.Def{Fields: fields})
}

// Row encodes a row that has one value for each field.
func Row(fields []types.Field, values []vector.Datum) vector.Datum {
	var buffer [512]byte // most rows fit, and are then allocated only once
	b := nested.AppendRecord(buffer[:0], len(fields))
	for i, f := range fields {
		b = nested.AppendField(b, f.Type.ID, values[i])
	}
	return vector.StringDatum(string(b))
}

// Fields decodes a row. The fields of a NULL row are NULL. If the row's type has no Def, the
// fields are named f1, f2 and so on, and have the types that the encoding records.
func Fields(row Value) ([]types.Field, []vector.Datum, error) {
	var fields []types.Field
	if row.Type.Def != nil {
		fields = row.Type.Def.Fields
	}
	if row.Datum.Null {
		return fields, slices.Repeat([]vector.Datum{vector.NullDatum}, len(fields)), nil
	}
	r, err := nested.OpenRecord([]byte(row.Datum.S))
	if err != nil {
		return nil, nil, err
	}
	values := make([]vector.Datum, r.Len())
	for i := range values {
		var id types.ID
		if id, values[i], err = r.Next(); err != nil {
			return nil, nil, err
		}
		if row.Type.Def == nil {
			fields = append(fields, types.Field{Name: fmt.Sprintf("f%d", i+1), Type: types.Of(id)})
		}
	}
	for len(values) < len(fields) { // the type has gained fields since the row was encoded
		values = append(values, vector.NullDatum)
	}
	return fields, values[:len(fields)], nil
}

// fieldReader decodes single fields of rows, without memory for the others. It is fastest in the order of the fields.
type fieldReader struct {
	row    *Value
	record nested.Record
	next   int // the field that record is at
}

// read returns one of the values that Fields would.
func (r *fieldReader) read(row *Value, field int) (d vector.Datum, err error) {
	if row.Datum.Null {
		return vector.NullDatum, nil
	}
	if row != r.row || field < r.next {
		// The record only reads these bytes.
		encoded := unsafe.Slice(unsafe.StringData(row.Datum.S), len(row.Datum.S))
		if r.record, err = nested.OpenRecord(encoded); err != nil {
			return d, err
		}
		r.row, r.next = row, 0
	}
	if field >= r.record.Len() { // the type has gained fields since the row was encoded
		return vector.NullDatum, nil
	}
	for ; r.next <= field && err == nil; r.next++ {
		_, d, err = r.record.Next()
	}
	return d, err
}

// SameType reports whether two types are equal. Unlike ==, it compares row types by their fields.
func SameType(a, b types.Type) bool {
	switch {
	case a == b:
		return true
	case a.ID != b.ID || a.Mod != b.Mod || a.Def == nil || b.Def == nil || a.Def.Fields == nil:
		return false
	}
	return a.Def.OID == b.Def.OID && a.Def.Name == b.Def.Name &&
		slices.EqualFunc(a.Def.Fields, b.Def.Fields, func(x, y types.Field) bool { return x.Name == y.Name && SameType(x.Type, y.Type) })
}

// maxContext bounds the CONTEXT field in bytes, which grows with each level of a recursion.
const maxContext = 16 << 10

// AddContext returns err with one more line in its CONTEXT field. It returns an error that is not a
// *sqlerr.Error unchanged.
func AddContext(err error, format string, args ...any) error {
	var e *sqlerr.Error
	if !errors.As(err, &e) || len(e.Context) > maxContext {
		return err
	}
	c := *e // the original may be shared, as the cause of a cancellation is
	if c.Context != "" {
		c.Context += "\n"
	}
	c.Context += fmt.Sprintf(format, args...)
	return &c
}
