package cast

import (
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// IOEntries returns the functions that expose the input and the binary output of types.
func IOEntries() kernel.Table {
	t := kernel.Table{function.InputIsValid: kernel.BoundDatums(inputIsValid)}
	t["fasti_bytea_to_int2(bytea)"] = integerOfBytes(types.Int2, 2)
	t["fasti_bytea_to_int4(bytea)"] = integerOfBytes(types.Int4, 4)
	t["fasti_bytea_to_int8(bytea)"] = integerOfBytes(types.Int8, 8)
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

// integerOfBytes is the cast of a bytea to an integer type of a width. The most significant byte comes
// first, and only a value of the full width has a sign.
func integerOfBytes(id types.ID, width int) kernel.Entry {
	return kernel.OfDatums(func(_ *kernel.Env, args []vector.Datum) (vector.Datum, error) {
		if len(args[0].S) > width {
			return vector.NullDatum, sqlerr.New(sqlerr.NumericValueOutOfRange, "%s out of range", types.Of(id))
		}
		var n int64
		for _, b := range []byte(args[0].S) {
			n = n<<8 | int64(b)
		}
		unused := 64 - 8*width
		return vector.IntDatum(n << unused >> unused), nil
	})
}
