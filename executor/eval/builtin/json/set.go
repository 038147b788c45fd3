package json

import (
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
	"github.com/dejaq/fasti/sql/value/json"
)

// SetEntries returns the set-returning functions over JSON.
func SetEntries() kernel.SetTable {
	return kernel.Merge(elementSets(), kernel.SetTable{function.JSONTable: kernel.PerRow(bindTable)})
}

func elementSets() kernel.SetTable {
	return kernel.SetTable{
		"json_array_elements(json)":        kernel.PerRow(jsonElements(false)),
		"json_array_elements_text(json)":   kernel.PerRow(jsonElements(true)),
		"json_each(json)":                  kernel.PerRow(jsonEach(false)),
		"json_each_text(json)":             kernel.PerRow(jsonEach(true)),
		"json_object_keys(json)":           kernel.PerRow(jsonKeys),
		"jsonb_array_elements(jsonb)":      kernel.PerRow(jsonbElements(false)),
		"jsonb_array_elements_text(jsonb)": kernel.PerRow(jsonbElements(true)),
		"jsonb_each(jsonb)":                kernel.PerRow(jsonbEach(false)),
		"jsonb_each_text(jsonb)":           kernel.PerRow(jsonbEach(true)),
		"jsonb_object_keys(jsonb)":         kernel.PerRow(jsonbKeys),

		"json_populate_recordset(anyelement,json,bool)": kernel.PerRow(populateRecords(false)),
		"jsonb_populate_recordset(anyelement,jsonb)":    kernel.PerRow(populateRecords(true)),
		"json_to_record(json)":                          kernel.PerRow(jsonRecords(false, false)),
		"json_to_recordset(json)":                       kernel.PerRow(jsonRecords(false, true)),
		"jsonb_to_record(jsonb)":                        kernel.PerRow(jsonRecords(true, false)),
		"jsonb_to_recordset(jsonb)":                     kernel.PerRow(jsonRecords(true, true)),

		"jsonb_path_query(jsonb,jsonpath,jsonb,bool)":    kernel.PerRow(jsonPathQuery(false)),
		"jsonb_path_query_tz(jsonb,jsonpath,jsonb,bool)": kernel.PerRow(jsonPathQuery(true)),
	}
}

// setRow appends the results of one argument row.
type setRow = func(e *kernel.Env, out *vector.Builder, args []*vector.Vector, row int) error

func bytesDatum(b []byte) vector.Datum { return vector.Datum{S: kernel.StringView(b)} }

// partDatum gives a part of a jsonb as jsonb, or as ->> does.
func partDatum(e *kernel.Env, v json.Value, text bool) vector.Datum {
	switch {
	case !text:
		return bytesDatum(v)
	case v.Kind() == json.Null:
		return vector.NullDatum
	}
	if v.Kind() == json.String {
		return bytesDatum(v.Bytes())
	}
	e.Buf = value.AppendJSONB(e.Buf[:0], []byte(v), e.Values.Progress)
	return bytesDatum(e.Buf)
}

func jsonbElements(text bool) func(kernel.SetSite) setRow {
	return func(kernel.SetSite) setRow {
		return func(e *kernel.Env, out *vector.Builder, args []*vector.Vector, row int) error {
			v := json.Value(args[0].Bytes(row))
			switch v.Kind() {
			case json.Array:
			case json.Object:
				return sqlerr.New(sqlerr.InvalidParameterValue, "cannot extract elements from an object")
			default:
				return sqlerr.New(sqlerr.InvalidParameterValue, "cannot extract elements from a scalar")
			}
			for i := range v.Len() {
				if err := e.AppendRow(out, []vector.Datum{partDatum(e, v.Elem(i), text)}); err != nil {
					return err
				}
			}
			return nil
		}
	}
}

func jsonbEach(text bool) func(kernel.SetSite) setRow {
	return func(s kernel.SetSite) setRow {
		return func(e *kernel.Env, out *vector.Builder, args []*vector.Vector, row int) error {
			v := json.Value(args[0].Bytes(row))
			if v.Kind() != json.Object {
				return sqlerr.New(sqlerr.InvalidParameterValue, "cannot call %s on a non-object", s.Sig.Name)
			}
			for i := range v.Len() {
				if err := e.AppendRow(out, []vector.Datum{bytesDatum(v.KeyAt(i)), partDatum(e, v.Elem(i), text)}); err != nil {
					return err
				}
			}
			return nil
		}
	}
}

func jsonbKeys(s kernel.SetSite) setRow {
	return func(e *kernel.Env, out *vector.Builder, args []*vector.Vector, row int) error {
		v := json.Value(args[0].Bytes(row))
		if v.Kind() != json.Object {
			return noKeys(s.Sig.Name, v.Kind())
		}
		for i := range v.Len() {
			if err := e.AppendRow(out, []vector.Datum{bytesDatum(v.KeyAt(i))}); err != nil {
				return err
			}
		}
		return nil
	}
}

func noKeys(name string, k json.Kind) error {
	if k == json.Array {
		return sqlerr.New(sqlerr.InvalidParameterValue, "cannot call %s on an array", name)
	}
	return sqlerr.New(sqlerr.InvalidParameterValue, "cannot call %s on a scalar", name)
}

// memberDatum gives a member of a json text as it is written, or as ->> does.
func memberDatum(m json.Member, text bool) vector.Datum {
	switch {
	case !text:
		return bytesDatum(m.Text)
	case m.Kind == json.Null:
		return vector.NullDatum
	case m.Kind == json.String:
		return bytesDatum(m.String)
	}
	return bytesDatum(m.Text)
}

func jsonElements(text bool) func(kernel.SetSite) setRow {
	return func(s kernel.SetSite) setRow {
		return func(e *kernel.Env, out *vector.Builder, args []*vector.Vector, row int) error {
			k, err := json.Members(args[0].Bytes(row), json.Array, e.Values.Progress, func(m json.Member) error {
				return e.AppendRow(out, []vector.Datum{memberDatum(m, text)})
			})
			switch {
			case err != nil || k == json.Array:
				return err
			case k == json.Object:
				return sqlerr.New(sqlerr.InvalidParameterValue, "cannot call %s on a non-array", s.Sig.Name)
			}
			return sqlerr.New(sqlerr.InvalidParameterValue, "cannot call %s on a scalar", s.Sig.Name)
		}
	}
}

func jsonEach(text bool) func(kernel.SetSite) setRow {
	return func(kernel.SetSite) setRow {
		return func(e *kernel.Env, out *vector.Builder, args []*vector.Vector, row int) error {
			k, err := json.Members(args[0].Bytes(row), json.Object, e.Values.Progress, func(m json.Member) error {
				return e.AppendRow(out, []vector.Datum{bytesDatum(m.Key), memberDatum(m, text)})
			})
			switch {
			case err != nil || k == json.Object:
				return err
			case k == json.Array:
				return sqlerr.New(sqlerr.InvalidParameterValue, "cannot deconstruct an array as an object")
			}
			return sqlerr.New(sqlerr.InvalidParameterValue, "cannot deconstruct a scalar")
		}
	}
}

func jsonKeys(s kernel.SetSite) setRow {
	return func(e *kernel.Env, out *vector.Builder, args []*vector.Vector, row int) error {
		k, err := json.Members(args[0].Bytes(row), json.Object, e.Values.Progress, func(m json.Member) error {
			return e.AppendRow(out, []vector.Datum{bytesDatum(m.Key)})
		})
		if err == nil && k != json.Object {
			err = noKeys(s.Sig.Name, k)
		}
		return err
	}
}

func jsonPathQuery(zoned bool) func(kernel.SetSite) setRow {
	return func(kernel.SetSite) setRow {
		p := newJSONPaths(zoned)
		return func(e *kernel.Env, out *vector.Builder, args []*vector.Vector, row int) error {
			if err := p.prepare(e, args[1].Bytes(row), args[2].Bytes(row), args[3].Bool(row)); err != nil {
				return err
			}
			all, err := p.path.Query(&p.env, args[0].Bytes(row))
			if err != nil {
				return err
			}
			for _, v := range all {
				if err := e.AppendRow(out, []vector.Datum{bytesDatum(v)}); err != nil {
					return err
				}
			}
			return nil
		}
	}
}
