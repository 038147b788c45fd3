package numeric

import (
	"math"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// widthBucketNumeric is width_bucket over numeric, a row kernel.
func widthBucketNumeric(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	m := kernel.Mask(args[3])
	for _, i := range rows.Selection() {
		var d [3]decimal.Decimal
		for k := range d {
			var err error
			if d[k], err = decimal.Decode(args[k].Bytes(int(i))); err != nil {
				return value.NumericError(err)
			}
		}
		b, err := bucketOf(d[0], d[1], d[2], args[3].I32[int(i)&m])
		if err != nil {
			return err
		}
		if b > math.MaxInt32 {
			return kernel.OutOfRange(types.Int4)
		}
		out.I32[i] = int32(b)
	}
	return nil
}

// bucketOf returns which of n buckets between lo and hi, which may be the
// greater one, x falls into: 0 before, n+1 behind them.
func bucketOf(x, lo, hi decimal.Decimal, n int32) (int64, error) {
	const code = "2201G"
	switch {
	case n <= 0:
		return 0, sqlerr.New(code, "count must be greater than zero")
	case x.IsNaN() || lo.IsNaN() || hi.IsNaN():
		return 0, sqlerr.New(code, "operand, lower bound, and upper bound cannot be NaN")
	case !lo.IsFinite() || !hi.IsFinite():
		return 0, sqlerr.New(code, "lower and upper bounds must be finite")
	}
	switch lo.Cmp(hi) {
	case 0:
		return 0, sqlerr.New(code, "lower bound cannot equal upper bound")
	case 1:
		x, lo, hi = x.Neg(), lo.Neg(), hi.Neg() // the same from the other side
	}
	switch {
	case x.Cmp(lo) < 0:
		return 0, nil
	case x.Cmp(hi) >= 0:
		return int64(n) + 1, nil
	}
	part, err := x.Sub(lo)
	if err == nil {
		part, err = part.Mul(decimal.FromInt64(int64(n)))
	}
	var width decimal.Decimal
	if err == nil {
		width, err = hi.Sub(lo)
	}
	if err == nil {
		part, err = part.QuoInteger(width)
	}
	if err != nil {
		return 0, value.NumericError(err)
	}
	b, _ := part.Int64() // below n
	return b + 1, nil
}
