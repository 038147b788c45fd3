package json

import (
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value/json"
)

// jsonbSetLax is jsonb_set with a word for what NULL in the place of the new
// value means. It takes NULL.
func jsonbSetLax(kernel.Site) kernel.Func {
	var b json.Builder
	b.Null()
	null, _ := b.Append(nil) // one byte does not fail
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		b.Progress = e.Values.Progress
		for _, r := range rows.Selection() {
			i := int(r)
			if args[0].IsNull(i) || args[1].IsNull(i) || args[3].IsNull(i) {
				kernel.SetNull(out, i, rows.N)
				continue
			}
			b.Reset()
			if err := setLax(&b, args, i, null); err != nil {
				return err
			}
			if err := putJSONB(out, i, &b); err != nil {
				return err
			}
		}
		return nil
	}
}

func setLax(b *json.Builder, args []*vector.Vector, i int, null json.Value) error {
	unknown := sqlerr.New(sqlerr.InvalidParameterValue,
		`null_value_treatment must be "delete_key", "return_target", "use_json_null", or "raise_exception"`)
	switch {
	case args[4].IsNull(i):
		return unknown
	case !args[2].IsNull(i):
		return jsonbSet(nil, b, kernel.Site{}, args, i)
	}
	switch string(args[4].Bytes(i)) {
	case "raise_exception":
		return sqlerr.New(sqlerr.NullValueNotAllowed, "JSON value must not be null").
			WithDetail(`Exception was raised because null_value_treatment is "raise_exception".`).
			WithHint("To avoid, either change the null_value_treatment argument or ensure that an SQL NULL is not passed.")
	case "use_json_null":
		c := json.Replace
		if args[3].Bool(i) {
			c = json.Create
		}
		return change(b, args, i, null, c, "set")
	case "delete_key":
		return jsonbDeletePath(nil, b, kernel.Site{}, args, i)
	case "return_target":
		b.Value(args[0].Bytes(i))
		return nil
	}
	return unknown
}
