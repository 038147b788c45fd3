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

// widen is the conversion of Int32 to Int64 that operators over integers of
// different width ask for.
var widen = &kernel.Conversion{Name: "widen", To: types.Int8, Kernel: int32To64}

func int32To64(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	for i, x := range args[0].I32[:rows.N] {
		out.I64[i] = int64(x)
	}
	return nil
}

func int64To32(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	var bad int64
	x := args[0].I64[:rows.N]
	for i, v := range x {
		bad |= v ^ int64(int32(v))
		out.I32[i] = int32(v)
	}
	if bad != 0 && kernel.AnyFails(out, rows, func(i int) bool { return x[i] != int64(int32(x[i])) }) {
		return kernel.OutOfRange(types.Int4)
	}
	return nil
}

func int64To16(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	var bad int64
	x := args[0].I64[:rows.N]
	for i, v := range x {
		bad |= v ^ int64(int16(v))
		out.I32[i] = int32(v)
	}
	if bad != 0 && kernel.AnyFails(out, rows, func(i int) bool { return x[i] != int64(int16(x[i])) }) {
		return kernel.OutOfRange(types.Int2)
	}
	return nil
}

func int32To16(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	copy(out.I32, args[0].I32[:rows.N])
	return checkInt2(out, rows)
}

func intToFloat[T kernel.Integer](single bool) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x := vector.Values[T](args[0])[:rows.N]
		if single {
			for i, v := range x {
				out.F64[i] = float64(float32(v))
			}
			return nil
		}
		for i, v := range x {
			out.F64[i] = float64(v)
		}
		return nil
	}
}

// floatToInt rounds half to even, as C's rint.
func floatToInt[T kernel.Integer](t types.ID, low, high float64) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x, d := args[0].F64[:rows.N], vector.Values[T](out)
		bad := false
		for i, f := range x {
			r := math.RoundToEven(f)
			if !(r >= low && r < high) {
				bad, r = true, 0
			}
			d[i] = T(r)
		}
		if bad && kernel.AnyFails(out, rows, func(i int) bool {
			r := math.RoundToEven(x[i])
			return !(r >= low && r < high)
		}) {
			return kernel.OutOfRange(t)
		}
		return nil
	}
}

func floatTo4(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x := args[0].F64[:rows.N]
	bad := false
	for i, f := range x {
		r := float64(float32(f))
		bad = bad || r-r != 0 || r == 0
		out.F64[i] = r
	}
	if bad {
		var err error
		kernel.AnyFails(out, rows, func(i int) bool {
			switch r := out.F64[i]; {
			case math.IsInf(r, 0) && !math.IsInf(x[i], 0):
				err = floatOverflow()
			case r == 0 && x[i] != 0:
				err = floatUnderflow()
			}
			return err != nil
		})
		return err
	}
	return nil
}

func boolToInt(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	for i := range rows.N {
		out.I32[i] = kernel.BoolToInt(args[0].Bool(i))
	}
	return nil
}

func intToBool(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	for i, x := range args[0].I32[:rows.N] {
		kernel.SetBit(out, i, x != 0)
	}
	return nil
}

func oidToInt64(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	for i, x := range args[0].I32[:rows.N] {
		out.I64[i] = int64(uint32(x))
	}
	return nil
}

func int64ToOID(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	for _, i := range rows.Selection() {
		x := args[0].I64[i]
		if x < 0 || x > math.MaxUint32 {
			return sqlerr.New(sqlerr.NumericValueOutOfRange, "OID out of range")
		}
		out.I32[i] = int32(uint32(x))
	}
	return nil
}

// intToNumeric, floatToNumeric and numericTo… are row kernels.
func intToNumeric[T kernel.Integer](_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x := vector.Values[T](args[0])
	for _, i := range rows.Selection() {
		at := len(out.Arena)
		out.Arena = decimal.EncodeInt64(out.Arena, int64(x[i]), 0)
		kernel.EndValue(out, int(i), at)
	}
	return nil
}

func floatToNumeric(single bool) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		for _, i := range rows.Selection() {
			var d decimal.Decimal
			if f := args[0].F64[i]; single {
				d = decimal.FromFloat32(float32(f))
			} else {
				d = decimal.FromFloat64(f)
			}
			kernel.PutNumeric(out, int(i), d)
		}
		return nil
	}
}

// ToInt returns the row kernel that rounds numerics to the integer type t, whose range is [low,
// high].
func ToInt(t types.ID, low, high int64) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x := kernel.SpansOf(args[0])
		for _, i := range rows.Selection() {
			v, err := numericInt(x.Get(int(i)), t, low, high)
			if err != nil {
				return err
			}
			if out.Kind == vector.Int32 {
				out.I32[i] = int32(v)
			} else {
				out.I64[i] = v
			}
		}
		return nil
	}
}

// numericInt rounds a numeric to an integer type.
func numericInt(b []byte, t types.ID, low, high int64) (int64, error) {
	d, err := decimal.Decode(b)
	switch {
	case err != nil:
		return 0, value.NumericError(err)
	case d.IsNaN():
		return 0, sqlerr.New(sqlerr.FeatureNotSupported, "cannot convert NaN to %s", types.Of(t))
	case d.IsInf(0):
		return 0, sqlerr.New(sqlerr.FeatureNotSupported, "cannot convert infinity to %s", types.Of(t))
	}
	v, ok := d.Int64()
	if !ok || v < low || v > high {
		return 0, kernel.OutOfRange(t)
	}
	return v, nil
}

// ToFloat returns the row kernel that casts numerics to the float type t.
func ToFloat(t types.ID) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x := kernel.SpansOf(args[0])
		for _, i := range rows.Selection() {
			d, err := decimal.Decode(x.Get(int(i)))
			if err != nil {
				return value.NumericError(err)
			}
			var f float64
			var ok bool
			if t == types.Float4 {
				var g float32
				g, ok = d.Float32()
				f = float64(g)
			} else {
				f, ok = d.Float64()
			}
			if !ok {
				return sqlerr.New(sqlerr.NumericValueOutOfRange, `"%s" is out of range for type %s`, d, types.Of(t))
			}
			out.F64[i] = f
		}
		return nil
	}
}
