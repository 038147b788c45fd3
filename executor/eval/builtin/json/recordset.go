package json

import (
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value/json"
)

// jsonRecords binds json_to_record and json_to_recordset and those of jsonb: rows
// of the columns that the statement names, in one argument more. NULL gives a row of NULLs, or none.
func jsonRecords(binary, set bool) func(kernel.SetSite) setRow {
	return func(s kernel.SetSite) setRow {
		var p populator
		var row []vector.Datum
		fields := make([]types.Field, len(s.Outs))
		return func(e *kernel.Env, out *vector.Builder, args []*vector.Vector, i int) error {
			p.reset(e)
			if err := nameFields(fields, s.Outs, args[1]); err != nil {
				return err
			}
			if args[0].IsNull(i) {
				if set {
					return nil
				}
				row = row[:0]
				for range fields {
					row = append(row, vector.NullDatum)
				}
				return e.AppendRow(out, row)
			}
			n, err := documentOf(binary, args[0].Bytes(i))
			if err != nil {
				return err
			}
			add := func(n jsonNode) (err error) {
				if row, err = p.fields(row[:0], fields, n, nil); err != nil {
					return err
				}
				return e.AppendRow(out, row)
			}
			if !set {
				return add(n)
			}
			return jsonRows(e, s.Sig.Name, n, add)
		}
	}
}

// nameFields sets the fields to columns of these types, named by a constant text[].
func nameFields(fields []types.Field, ts []types.Type, names *vector.Vector) error {
	a, err := kernel.ArrayAt(names, 0)
	if err != nil {
		return err
	}
	for i, t := range ts {
		if name := a.Bytes(i); fields[i].Name != string(name) || fields[i].Type != t {
			fields[i] = types.Field{Name: string(name), Type: t}
		}
	}
	return nil
}

// jsonRows calls add for each object of an array of them, for the function of
// this name.
func jsonRows(e *kernel.Env, name string, n jsonNode, add func(jsonNode) error) error {
	switch {
	case n.kind == json.Array:
	case n.v != nil:
		return sqlerr.New(sqlerr.InvalidParameterValue, "cannot call %s on a non-array", name)
	case n.kind == json.Object:
		return sqlerr.New(sqlerr.InvalidParameterValue, "cannot call %s on an object", name)
	default:
		return sqlerr.New(sqlerr.InvalidParameterValue, "cannot call %s on a scalar", name)
	}
	return n.elements(e.Values.Progress, func(x jsonNode) error {
		if x.kind != json.Object {
			return sqlerr.New(sqlerr.InvalidParameterValue, "argument of %s must be an array of objects", name)
		}
		return add(x)
	})
}
