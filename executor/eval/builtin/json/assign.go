package json

import (
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value/json"
)

// jsonbSetMember is the assignment j['a'][0]… = x (jsonb_subscript_assign): what is
// missing on the way is made, of NULL an array or an object, as the last argument
// says; a NULL x is a JSON null. It takes NULL.
func jsonbSetMember(kernel.Site) kernel.Func {
	constant := func(make func(b *json.Builder)) json.Value {
		var b json.Builder
		make(&b)
		v, _ := b.Append(nil) // a few bytes do not fail
		return v
	}
	null := constant((*json.Builder).Null)
	array := constant(func(b *json.Builder) { b.BeginArray(); b.End() })
	object := constant(func(b *json.Builder) { b.BeginObject(); b.End() })
	var b json.Builder
	var path []json.PathElem
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		b.Progress = e.Values.Progress
		for _, r := range rows.Selection() {
			i := int(r)
			p, err := nested.OpenArray(args[2].Bytes(i))
			if err == nil && p.HasNulls() {
				err = sqlerr.New(sqlerr.NullValueNotAllowed, "jsonb subscript in assignment must not be null")
			}
			if err != nil {
				return err
			}
			if path, err = pathOf(path[:0], args[2], i); err != nil {
				return err
			}
			from, x := object, null
			switch {
			case !args[0].IsNull(i):
				from = args[0].Bytes(i)
			case args[3].Bool(i):
				from = array
			}
			if !args[1].IsNull(i) {
				x = args[1].Bytes(i)
			}
			b.Reset()
			if err := json.Set(&b, from, path, x, json.Create|json.FillGaps|json.KeepPosition); err != nil {
				return err
			}
			if err := putJSONB(out, i, &b); err != nil {
				return err
			}
		}
		return nil
	}
}
