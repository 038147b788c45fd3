package toolkit

import (
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/value/summary"
)

// call is one row of the arguments of an accessor. The summary is argument 0.
type call struct {
	env  *kernel.Env
	args []*vector.Vector
	row  int
}

func (c call) arg(i int) vector.Datum { return kernel.Peek(c.args[i], c.row) }

// accessor computes the result for one summary of the type S.
type accessor[S any] func(s S, c call) (vector.Datum, error)

// Entries returns the accessors.
func Entries() kernel.Table {
	t := kernel.Table{}
	series, stats := seriesAccessors(), statsAccessors()
	for _, s := range function.All() {
		if s.Kind != function.Scalar || !s.UsesSummaries() {
			continue
		}
		if id := s.Args[0]; id == types.StatsSummary1D || id == types.StatsSummary2D {
			if f := stats[s.Name]; f != nil {
				t[s.ID] = entry(summary.DecodeStats, f)
			}
		} else if f := series[s.Name]; f != nil {
			t[s.ID] = entry(summary.DecodeSeries, f)
		}
	}
	return t
}

func entry[S any](decode func([]byte) (S, error), f accessor[S]) kernel.Entry {
	return kernel.Row(func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		for _, r := range rows.Selection() {
			i, result := int(r), vector.NullDatum
			if !args[0].IsNull(i) {
				s, err := decode(args[0].Bytes(i))
				if err != nil {
					return err
				}
				if result, err = f(s, call{e, args, i}); err != nil {
					return err
				}
			}
			if result.Null {
				kernel.SetNull(out, i, rows.N)
			}
			if out.Kind == vector.Float64 {
				out.F64[i] = result.F
			} else {
				out.I64[i] = result.I
			}
		}
		return nil
	})
}

// float returns x, or NULL unless ok.
func float(x float64, ok bool) (vector.Datum, error) {
	if !ok {
		return vector.NullDatum, nil
	}
	return vector.FloatDatum(x), nil
}

func integer(x int64) (vector.Datum, error) { return vector.IntDatum(x), nil }
