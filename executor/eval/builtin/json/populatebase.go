package json

import (
	"slices"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/value/json"
)

// populateRecord binds json_populate_record and that of jsonb: a row of the type
// of the first argument, with what the object lacks from there. It takes NULL.
func populateRecord(binary bool) func(kernel.Site) kernel.Func {
	return func(s kernel.Site) kernel.Func {
		def := s.Args[0].Def
		var p populator
		var base []vector.Datum
		return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
			for _, r := range rows.Selection() {
				i := int(r)
				var err error
				if base, err = baseOf(base[:0], kernel.Peek(args[0], i)); err != nil {
					return err
				}
				d := kernel.Peek(args[0], i)
				if !args[1].IsNull(i) {
					n, err := documentOf(binary, args[1].Bytes(i))
					if err != nil {
						return err
					}
					p.reset(e)
					if d, err = p.record(def, n, base); err != nil {
						return err
					}
				}
				if d.Null {
					kernel.SetNull(out, i, rows.N)
					continue
				}
				at := len(out.Arena)
				out.Arena = append(out.Arena, d.S...)
				kernel.EndValue(out, i, at)
			}
			return nil
		}
	}
}

// populateRecords binds json_populate_recordset and that of jsonb.
func populateRecords(binary bool) func(kernel.SetSite) setRow {
	return func(s kernel.SetSite) setRow {
		var fields []types.Field
		if def := s.Args[0].Def; def != nil {
			fields = def.Fields
		}
		var p populator
		var base, row []vector.Datum
		return func(e *kernel.Env, out *vector.Builder, args []*vector.Vector, i int) error {
			if args[1].IsNull(i) {
				return nil
			}
			n, err := documentOf(binary, args[1].Bytes(i))
			if err != nil {
				return err
			}
			if base, err = baseOf(base[:0], kernel.Peek(args[0], i)); err != nil {
				return err
			}
			return jsonRows(e, s.Sig.Name, n, func(n jsonNode) (err error) {
				p.reset(e)
				if row, err = p.fields(row[:0], fields, n, base); err != nil {
					return err
				}
				return e.AppendRow(out, row)
			})
		}
	}
}

// documentOf returns the document of a jsonb or json.
func documentOf(binary bool, b []byte) (jsonNode, error) {
	if binary {
		return jsonbNode(json.Value(b)), nil
	}
	return textNode(b)
}

// baseOf appends the fields of a record to dst, which has none; nil for NULL.
func baseOf(dst []vector.Datum, record vector.Datum) ([]vector.Datum, error) {
	if record.Null {
		return nil, nil
	}
	r, err := nested.OpenRecord([]byte(record.S))
	if err != nil {
		return nil, kernel.CorruptRecord()
	}
	dst = slices.Grow(dst, r.Len()+1) // not nil, even without fields
	for range r.Len() {
		_, d, err := r.Next()
		if err != nil {
			return nil, kernel.CorruptRecord()
		}
		dst = append(dst, d)
	}
	return dst, nil
}
