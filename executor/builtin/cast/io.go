package cast

import (
	"github.com/dejaq/fasti/executor/kernel"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// IOEntries returns the functions that expose the input and the binary output of types.
func IOEntries() kernel.Table {
	t := kernel.Table{function.InputIsValid: kernel.BoundDatums(inputIsValid)}
	for _, s := range function.All() {
		if s.IsSend() {
			t[s.ID] = kernel.BoundDatums(send)
		}
	}
	return t
}

func send(s kernel.Site) kernel.DatumFunc {
	return func(_ *kernel.Env, args []vector.Datum) (vector.Datum, error) {
		return vector.StringDatum(string(value.AppendBinary(nil, s.Args[0], args[0]))), nil
	}
}

func inputIsValid(s kernel.Site) kernel.DatumFunc {
	return func(e *kernel.Env, args []vector.Datum) (vector.Datum, error) {
		if args[0].Null {
			return vector.NullDatum, nil
		}
		_, err := value.Parse(s.Args[1], args[0].S, e.Values)
		if sqlerr.IsInputError(err) {
			return vector.BoolDatum(false), nil
		}
		return vector.BoolDatum(true), err
	}
}
