package array

import (
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// SetEntries returns the set-returning functions over arrays.
func SetEntries() kernel.SetTable {
	return kernel.SetTable{
		"unnest(anyarray)":                        kernel.PerRow(unnest),
		"fasti_unnest_fields(anyarray)":           kernel.PerRow(unnestFields),
		"generate_subscripts(anyarray,int4)":      kernel.PerRow(subscripts),
		"generate_subscripts(anyarray,int4,bool)": kernel.PerRow(subscripts),
		"string_to_table(text,text)":              kernel.PerRow(stringToTable),
		"string_to_table(text,text,text)":         kernel.PerRow(stringToTable),
	}
}

// unnest gives the elements of an array, whatever its dimensions.
func unnest(kernel.SetSite) func(*kernel.Env, *vector.Builder, []*vector.Vector, int) error {
	one := make([]vector.Datum, 1)
	return func(e *kernel.Env, out *vector.Builder, args []*vector.Vector, row int) error {
		a, err := kernel.ArrayAt(args[0], row)
		if err != nil {
			return err
		}
		for i := range a.Len() {
			one[0] = a.Peek(i)
			if err := e.AppendRow(out, one); err != nil {
				return err
			}
		}
		return nil
	}
}

// unnestFields is unnest of records in FROM: it gives their fields, which must be of the
// types of the site's columns.
func unnestFields(s kernel.SetSite) func(*kernel.Env, *vector.Builder, []*vector.Vector, int) error {
	fields := make([]vector.Datum, len(s.Outs))
	return func(e *kernel.Env, out *vector.Builder, args []*vector.Vector, row int) error {
		a, err := kernel.ArrayAt(args[0], row)
		if err != nil {
			return err
		}
		for i := range a.Len() {
			if err := spreadRecord(fields, a.Peek(i), s.Outs); err != nil {
				return err
			}
			if err := e.AppendRow(out, fields); err != nil {
				return err
			}
		}
		return nil
	}
}

// spreadRecord fills dst with the fields of a record, of the types want; those of NULL are NULL.
func spreadRecord(dst []vector.Datum, record vector.Datum, want []types.Type) error {
	if record.Null {
		kernel.Fill(dst, len(dst), vector.NullDatum)
		return nil
	}
	mismatch := func() *sqlerr.Error {
		return sqlerr.New(sqlerr.DatatypeMismatch, "function return row and query-specified return row do not match")
	}
	r, err := nested.OpenRecord([]byte(record.S))
	if err != nil {
		return kernel.CorruptRecord()
	}
	if r.Len() != len(want) {
		return mismatch().WithDetail("Returned row contains %d attributes, but query expects %d.", r.Len(), len(want))
	}
	for k, t := range want {
		var id types.ID
		if id, dst[k], err = r.Next(); err != nil {
			return kernel.CorruptRecord()
		}
		if id != t.ID {
			return mismatch().WithDetail("Returned type %s at ordinal position %d, but query expects %s.", types.Of(id), k+1, t)
		}
	}
	return nil
}

// subscripts gives those of one dimension, backwards if asked.
func subscripts(kernel.SetSite) func(*kernel.Env, *vector.Builder, []*vector.Vector, int) error {
	one := make([]vector.Datum, 1)
	return func(e *kernel.Env, out *vector.Builder, args []*vector.Vector, row int) error {
		a, err := kernel.ArrayAt(args[0], row)
		if err != nil {
			return err
		}
		d, ok := dimension(&a, args[1].Int(row))
		if !ok {
			return nil
		}
		for i := range int64(d.Len) {
			one[0] = vector.IntDatum(int64(d.Lower) + i)
			if len(args) > 2 && args[2].Bool(row) {
				one[0] = vector.IntDatum(int64(d.Lower) + int64(d.Len) - 1 - i)
			}
			if err := e.AppendRow(out, one); err != nil {
				return err
			}
		}
		return nil
	}
}

// stringToTable is string_to_array as rows. It takes NULL.
func stringToTable(kernel.SetSite) func(*kernel.Env, *vector.Builder, []*vector.Vector, int) error {
	one := make([]vector.Datum, 1)
	return func(e *kernel.Env, out *vector.Builder, args []*vector.Vector, row int) error {
		if args[0].IsNull(row) {
			return nil
		}
		return splitText(args[0].Bytes(row), args[1], row, func(field []byte) error {
			if one[0] = vector.StringDatum(kernel.StringView(field)); len(args) > 2 && !args[2].IsNull(row) && string(field) == string(args[2].Bytes(row)) {
				one[0] = vector.NullDatum
			}
			return e.AppendRow(out, one)
		})
	}
}
