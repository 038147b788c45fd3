package kernel

import (
	"math"
	"math/rand/v2"

	"github.com/dejaq/fasti/kv/column/vector"
)

// DatumFunc computes a function for one row. The strings in args are valid only during the call.
// It suits functions whose work for each row outweighs the cost of passing datums.
type DatumFunc func(e *Env, args []vector.Datum) (vector.Datum, error)

// OfDatums is the entry of a function that f computes row by row.
func OfDatums(f DatumFunc) Entry { return BoundDatums(func(Site) DatumFunc { return f }) }

// BoundDatums is OfDatums for a function that bind makes for each call, so that it can keep state.
func BoundDatums(bind func(Site) DatumFunc) Entry {
	return Bound(func(s Site) Func {
		f, row := bind(s), make([]vector.Datum, len(s.Args))
		return func(e *Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
			for _, i := range rows.Selection() {
				size := 1
				for k, a := range args {
					row[k] = Peek(a, int(i))
					size += len(row[k].S)
				}
				if err := e.Work(size); err != nil {
					return err
				}
				d, err := f(e, row)
				if err == nil && out.Kind == vector.Bytes {
					err = e.Reserve(out, len(d.S))
				}
				if err != nil {
					return err
				}
				SetDatum(out, int(i), rows.N, d)
			}
			return nil
		}
	})
}

// SetDatum sets row i of out, which has n rows, to d.
func SetDatum(out *vector.Vector, i, n int, d vector.Datum) {
	if d.Null {
		SetNull(out, i, n)
		d = vector.Datum{}
	}
	switch out.Kind {
	case vector.Bool:
		SetBit(out, i, d.I != 0)
	case vector.Int32:
		out.I32[i] = int32(d.I)
	case vector.Int64:
		out.I64[i] = d.I
	case vector.Float64:
		out.F64[i] = d.F
	case vector.Word128:
		out.W128[i] = d.W
	case vector.Bytes:
		at := len(out.Arena)
		out.Arena = append(out.Arena, d.S...)
		EndValue(out, i, at)
	}
}

// Random returns a generator that is seeded from the session's, so that it follows setseed.
func (e *Env) Random() *rand.Rand {
	var seed [2]float64
	e.Q.Session.Random.Draw(seed[:], vector.Rows{N: len(seed)})
	return rand.New(rand.NewPCG(math.Float64bits(seed[0]), math.Float64bits(seed[1])))
}
