package numeric

import (
	"math"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value/sketch"
)

// sketchEntries read what percentile_agg gives. NaN, for no values, is NULL.
func sketchEntries() kernel.Table {
	one := func(f func(s *sketch.Sketch) float64) kernel.Entry {
		return kernel.Row(overSketch(0, func(s *sketch.Sketch, _ float64) (float64, error) { return f(s), nil }))
	}
	return kernel.Table{
		"approx_percentile(float8,bytea)": kernel.Row(overSketch(1, func(s *sketch.Sketch, p float64) (float64, error) {
			if !(p >= 0 && p <= 1) {
				return 0, sqlerr.New(sqlerr.InvalidParameterValue, "percentile must be between 0 and 1")
			}
			return s.Percentile(p), nil
		})),
		"approx_percentile_rank(float8,bytea)": kernel.Row(overSketch(1, func(s *sketch.Sketch, v float64) (float64, error) { return s.Rank(v), nil })),
		"mean(bytea)":                          one((*sketch.Sketch).Mean),
		"error(bytea)":                         one((*sketch.Sketch).Error),
		"num_vals(bytea)":                      one(func(s *sketch.Sketch) float64 { return float64(s.Count()) }),
	}
}

// overSketch returns the kernel of f over the sketch that is argument at, behind a
// number unless it is the first.
func overSketch(at int, f func(s *sketch.Sketch, x float64) (float64, error)) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		in := kernel.SpansOf(args[at])
		for _, i := range rows.Selection() {
			s, err := sketch.Decode(in.Get(int(i)))
			if err != nil {
				return sqlerr.New(sqlerr.InvalidBinaryRepresentation, "invalid percentile sketch")
			}
			x := 0.0
			if at == 1 {
				x = args[0].F64[int(i)&kernel.Mask(args[0])]
			}
			y, err := f(s, x)
			if err != nil {
				return err
			}
			if math.IsNaN(y) {
				kernel.SetNull(out, int(i), rows.N)
				y = 0
			}
			out.F64[i] = y
		}
		return nil
	}
}
