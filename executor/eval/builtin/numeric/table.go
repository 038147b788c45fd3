package numeric

import (
	"maps"
	"math"

	"github.com/dejaq/fasti/executor/eval/builtin/compare"
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/base/portable"
	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/meta/types"
)

// Entries returns the functions, operators and casts over numbers.
func Entries() kernel.Table {
	return kernel.Merge(integerEntries(), floatEntries(), numericEntries(), numberCasts(), numberFormatEntries(), sketchEntries())
}

func integerEntries() kernel.Table {
	t := make(kernel.Table)
	ints := []types.ID{types.Int2, types.Int4, types.Int8}
	wide := func(l, r types.ID) []*kernel.Conversion {
		if l != types.Int8 && r != types.Int8 {
			return nil
		}
		conv := make([]*kernel.Conversion, 2)
		if l != types.Int8 {
			conv[0] = widen
		}
		if r != types.Int8 {
			conv[1] = widen
		}
		return conv
	}
	for _, l := range ints {
		for _, r := range ints {
			w := wide(l, r)
			switch max(l, r) {
			case types.Int8:
				t[kernel.BinaryID("+", l, r)] = kernel.Bulk(addInt[int64](types.Int8), w...)
				t[kernel.BinaryID("-", l, r)] = kernel.Bulk(subInt[int64](types.Int8), w...)
				t[kernel.BinaryID("*", l, r)] = kernel.Bulk(mulInt64, w...)
				t[kernel.BinaryID("/", l, r)] = kernel.Row(divInt[int64](types.Int8), w...)
			case types.Int4:
				t[kernel.BinaryID("+", l, r)] = kernel.Bulk(addInt[int32](types.Int4))
				t[kernel.BinaryID("-", l, r)] = kernel.Bulk(subInt[int32](types.Int4))
				t[kernel.BinaryID("*", l, r)] = kernel.Bulk(mulInt32)
				t[kernel.BinaryID("/", l, r)] = kernel.Row(divInt[int32](types.Int4))
			default:
				t[kernel.BinaryID("+", l, r)] = kernel.Bulk(int2(addInt[int32](types.Int4)))
				t[kernel.BinaryID("-", l, r)] = kernel.Bulk(int2(subInt[int32](types.Int4)))
				t[kernel.BinaryID("*", l, r)] = kernel.Bulk(int2(mulInt32))
				t[kernel.BinaryID("/", l, r)] = kernel.Row(divInt2)
			}
			for op, name := range compare.Names {
				if w != nil {
					t[kernel.BinaryID(name, l, r)] = kernel.Bulk(compare.Ints[int64](compare.Op(op)), w...)
				} else {
					t[kernel.BinaryID(name, l, r)] = kernel.Bulk(compare.Ints[int32](compare.Op(op)))
				}
			}
		}
	}
	for _, ty := range []types.ID{types.Int2, types.Int4} {
		t[kernel.UnaryID("-", ty)] = kernel.Bulk(negInt[int32](types.Int4))
		t[kernel.UnaryID("@", ty)] = kernel.Bulk(absInt[int32](types.Int4))
		t[kernel.BinaryID("%", ty, ty)] = kernel.Row(modInt[int32])
		t[kernel.BinaryID("mod", ty, ty)] = kernel.Row(modInt[int32])
		for _, op := range []string{"&", "|", "#"} {
			t[kernel.BinaryID(op, ty, ty)] = kernel.Bulk(bitOp[int32](op[0]))
		}
		t[kernel.UnaryID("~", ty)] = kernel.Bulk(bitNot[int32])
		t[kernel.BinaryID("<<", ty, types.Int4)] = kernel.Bulk(shift[int32](true, 32))
		t[kernel.BinaryID(">>", ty, types.Int4)] = kernel.Bulk(shift[int32](false, 32))
	}
	t["-(int2)"] = kernel.Bulk(int2(negInt[int32](types.Int4)))
	t["@(int2)"] = kernel.Bulk(int2(absInt[int32](types.Int4)))
	t["<<(int2,int4)"] = kernel.Bulk(wrapInt2(shift[int32](true, 32)))
	t["-(int8)"] = kernel.Bulk(negInt[int64](types.Int8))
	t["@(int8)"] = kernel.Bulk(absInt[int64](types.Int8))
	t["%(int8,int8)"] = kernel.Row(modInt[int64])
	t["mod(int8,int8)"] = kernel.Row(modInt[int64])
	for _, op := range []string{"&", "|", "#"} {
		t[kernel.BinaryID(op, types.Int8, types.Int8)] = kernel.Bulk(bitOp[int64](op[0]))
	}
	t["~(int8)"] = kernel.Bulk(bitNot[int64])
	t["<<(int8,int4)"] = kernel.Bulk(shift[int64](true, 64))
	t[">>(int8,int4)"] = kernel.Bulk(shift[int64](false, 64))
	for _, ty := range ints {
		t[kernel.UnaryID("+", ty)] = kernel.Identity
		t[kernel.UnaryID("abs", ty)] = t[kernel.UnaryID("@", ty)]
	}
	t["gcd(int4,int4)"] = kernel.Row(gcdInt[int32](types.Int4))
	t["gcd(int8,int8)"] = kernel.Row(gcdInt[int64](types.Int8))
	t["lcm(int4,int4)"] = kernel.Row(lcmInt[int32](types.Int4))
	t["lcm(int8,int8)"] = kernel.Row(lcmInt[int64](types.Int8))
	t["factorial(int8)"] = kernel.Row(factorial)
	return t
}

func floatEntries() kernel.Table {
	t := make(kernel.Table)
	floats := []types.ID{types.Float4, types.Float8}
	for _, l := range floats {
		for _, r := range floats {
			single := l == types.Float4 && r == types.Float4
			for _, op := range []string{"+", "-", "*"} {
				t[kernel.BinaryID(op, l, r)] = kernel.Bulk(floatOp(op[0], single))
			}
			t[kernel.BinaryID("/", l, r)] = kernel.Row(divFloat(single))
			for op, name := range compare.Names {
				t[kernel.BinaryID(name, l, r)] = kernel.Bulk(compare.Floats(compare.Op(op)))
			}
		}
		t[kernel.UnaryID("+", l)] = kernel.Identity
		t[kernel.UnaryID("-", l)] = kernel.Bulk(negFloat)
		t[kernel.UnaryID("@", l)] = kernel.Bulk(absFloat)
		t[kernel.UnaryID("abs", l)] = kernel.Bulk(absFloat)
	}
	maps.Copy(t, kernel.Table{
		"ceil(float8)":         kernel.Bulk(totalFloat(math.Ceil)),
		"ceiling(float8)":      kernel.Bulk(totalFloat(math.Ceil)),
		"floor(float8)":        kernel.Bulk(totalFloat(math.Floor)),
		"round(float8)":        kernel.Bulk(totalFloat(math.RoundToEven)),
		"trunc(float8)":        kernel.Bulk(totalFloat(math.Trunc)),
		"sign(float8)":         kernel.Bulk(totalFloat(signFloat)),
		"cbrt(float8)":         kernel.Bulk(totalFloat(portable.Cbrt)),
		"||/(float8)":          kernel.Bulk(totalFloat(portable.Cbrt)),
		"atan(float8)":         kernel.Bulk(totalFloat(portable.Atan)),
		"tanh(float8)":         kernel.Bulk(totalFloat(portable.Tanh)),
		"asinh(float8)":        kernel.Bulk(totalFloat(portable.Asinh)),
		"atan2(float8,float8)": kernel.Bulk(floatFunc2(atan2)),
		"pi()":                 kernel.Bulk(pi),
		"sqrt(float8)":         kernel.Row(partialFloat(sqrtFloat)),
		"|/(float8)":           kernel.Row(partialFloat(sqrtFloat)),
		"exp(float8)":          kernel.Row(partialFloat(expFloat)),
		"ln(float8)":           kernel.Row(logFloat(portable.Log)),
		"log(float8)":          kernel.Row(logFloat(portable.Log10)),
		"log10(float8)":        kernel.Row(logFloat(portable.Log10)),
		"power(float8,float8)": kernel.Row(floatFunc2(powFloat)),
		"pow(float8,float8)":   kernel.Row(floatFunc2(powFloat)),
		"^(float8,float8)":     kernel.Row(floatFunc2(powFloat)),
		"degrees(float8)":      kernel.Row(scaleFloat(math.Pi/180, true)),
		"radians(float8)":      kernel.Row(scaleFloat(math.Pi/180, false)),
		"sin(float8)":          kernel.Row(trig(portable.Sin, false)),
		"cos(float8)":          kernel.Row(trig(portable.Cos, false)),
		"tan(float8)":          kernel.Row(trig(portable.Tan, false)),
		"cot(float8)":          kernel.Row(trig(cot, true)),
		"asin(float8)":         kernel.Row(trig(portable.Asin, true)),
		"acos(float8)":         kernel.Row(trig(portable.Acos, true)),
		"sinh(float8)":         kernel.Row(trig(portable.Sinh, true)),
		"cosh(float8)":         kernel.Row(trig(portable.Cosh, true)),
		"acosh(float8)":        kernel.Row(trig(portable.Acosh, true)),
		"atanh(float8)":        kernel.Row(trig(portable.Atanh, true)),

		"sind(float8)":          kernel.Row(degrees(sinDegrees, false)),
		"cosd(float8)":          kernel.Row(degrees(cosDegrees, false)),
		"tand(float8)":          kernel.Row(degrees(tanDegrees, false)),
		"cotd(float8)":          kernel.Row(degrees(cotDegrees, false)),
		"asind(float8)":         kernel.Row(degrees(asinDegrees, true)),
		"acosd(float8)":         kernel.Row(degrees(acosDegrees, true)),
		"atand(float8)":         kernel.Bulk(totalFloat(atanDegrees)),
		"atan2d(float8,float8)": kernel.Row(atan2Degrees),

		"width_bucket(float8,float8,float8,int4)": kernel.Row(widthBucket),
	})
	return t
}

func numericEntries() kernel.Table {
	t := make(kernel.Table)
	for op, name := range compare.Names {
		t[kernel.BinaryID(name, types.Numeric, types.Numeric)] = kernel.Row(compare.Numerics(compare.Op(op))).WithScaled(compareScaled(compare.Op(op)))
	}
	for name, op := range map[string]byte{
		"+": '+', "-": '-', "*": '*', "/": '/', "%": '%', "mod": '%', "div": 'd',
		"^": '^', "power": '^', "pow": '^', "log": 'l', "gcd": 'g', "lcm": 'm',
	} {
		t[kernel.BinaryID(name, types.Numeric, types.Numeric)] = kernel.Row(numericOp(op))
	}
	for name, k := range map[string]kernel.ScaledFunc{"+": addScaled(false), "-": addScaled(true), "*": mulScaled} {
		id := kernel.BinaryID(name, types.Numeric, types.Numeric)
		t[id] = t[id].WithScaled(k)
	}
	plain := func(f func(decimal.Decimal) decimal.Decimal) kernel.Entry {
		return kernel.Row(numericFunc(func(d decimal.Decimal) (decimal.Decimal, error) { return f(d), nil }))
	}
	maps.Copy(t, kernel.Table{
		"+(numeric)":          kernel.Identity,
		"-(numeric)":          plain(decimal.Decimal.Neg).WithScaled(signScaled('-')),
		"@(numeric)":          plain(decimal.Decimal.Abs).WithScaled(signScaled('|')),
		"abs(numeric)":        plain(decimal.Decimal.Abs).WithScaled(signScaled('|')),
		"trim_scale(numeric)": plain(decimal.Decimal.Trim),
		"ceil(numeric)":       kernel.Row(numericFunc(decimal.Decimal.Ceil)).WithScaled(roundScaled(upward)),
		"ceiling(numeric)":    kernel.Row(numericFunc(decimal.Decimal.Ceil)).WithScaled(roundScaled(upward)),
		"floor(numeric)":      kernel.Row(numericFunc(decimal.Decimal.Floor)).WithScaled(roundScaled(downward)),
		"sqrt(numeric)":       kernel.Row(numericFunc(decimal.Decimal.Sqrt)),
		"exp(numeric)":        kernel.Row(numericFunc(decimal.Decimal.Exp)),
		"ln(numeric)":         kernel.Row(numericFunc(decimal.Decimal.Ln)),
		"log(numeric)":        kernel.Row(numericFunc(decimal.Decimal.Log10)),
		"log10(numeric)":      kernel.Row(numericFunc(decimal.Decimal.Log10)),
		"round(numeric)":      kernel.Row(numericFunc(func(d decimal.Decimal) (decimal.Decimal, error) { return d.Round(0) })).WithScaled(roundScaled(halfAway)),
		"trunc(numeric)":      kernel.Row(numericFunc(func(d decimal.Decimal) (decimal.Decimal, error) { return d.Trunc(0) })).WithScaled(roundScaled(toZero)),
		"sign(numeric)": plain(func(d decimal.Decimal) decimal.Decimal {
			if d.IsNaN() {
				return d
			}
			return decimal.FromInt64(int64(d.Sign()))
		}).WithScaled(signScaled('s')),
		"round(numeric,int4)": kernel.Row(numericRound(decimal.Decimal.Round)).WithScaled(roundScaled(halfAway)),
		"trunc(numeric,int4)": kernel.Row(numericRound(decimal.Decimal.Trunc)).WithScaled(roundScaled(toZero)),
		"scale(numeric)":      kernel.Row(numericScale(decimal.Decimal.Scale)),
		"min_scale(numeric)":  kernel.Row(numericScale(decimal.Decimal.MinScale)),

		"width_bucket(numeric,numeric,numeric,int4)": kernel.Row(widthBucketNumeric),
	})
	return t
}

var oidWide = &kernel.Conversion{Name: "oid wide", To: types.Int8, Kernel: oidToInt64}

// numberCasts returns the casts between numbers and OIDs, and the comparisons of OIDs.
func numberCasts() kernel.Table {
	t := kernel.Table{}
	cast := func(from, to types.ID, e kernel.Entry) { t[kernel.BinaryID("cast", from, to)] = e }
	for _, from := range []types.ID{types.Int2, types.Int4} {
		cast(from, types.Int8, kernel.Bulk(int32To64))
		cast(from, types.Float4, kernel.Bulk(intToFloat[int32](true)))
		cast(from, types.Float8, kernel.Bulk(intToFloat[int32](false)))
		cast(from, types.Numeric, kernel.Row(intToNumeric[int32]).WithScaled(intToScaled[int32]))
		cast(from, types.OID, kernel.Identity)
	}
	cast(types.Int2, types.Int4, kernel.Identity)
	cast(types.Int4, types.Int2, kernel.Bulk(int32To16))
	cast(types.Int4, types.Bool, kernel.Bulk(intToBool))
	cast(types.Bool, types.Int4, kernel.Bulk(boolToInt))
	cast(types.Int8, types.Int2, kernel.Bulk(int64To16))
	cast(types.Int8, types.Int4, kernel.Bulk(int64To32))
	cast(types.Int8, types.Float4, kernel.Bulk(intToFloat[int64](true)))
	cast(types.Int8, types.Float8, kernel.Bulk(intToFloat[int64](false)))
	cast(types.Int8, types.Numeric, kernel.Row(intToNumeric[int64]).WithScaled(intToScaled[int64]))
	cast(types.Int8, types.OID, kernel.Row(int64ToOID))
	for _, from := range []types.ID{types.Float4, types.Float8} {
		cast(from, types.Int2, kernel.Bulk(floatToInt[int32](types.Int2, -1<<15, 1<<15)))
		cast(from, types.Int4, kernel.Bulk(floatToInt[int32](types.Int4, -1<<31, 1<<31)))
		cast(from, types.Int8, kernel.Bulk(floatToInt[int64](types.Int8, -1<<63, 1<<63)))
		cast(from, types.Numeric, kernel.Row(floatToNumeric(from == types.Float4)))
	}
	cast(types.Float4, types.Float8, kernel.Identity)
	cast(types.Float8, types.Float4, kernel.Bulk(floatTo4))
	cast(types.Numeric, types.Int2, kernel.Row(ToInt(types.Int2, math.MinInt16, math.MaxInt16)).WithScaled(scaledToInt(math.MinInt16, math.MaxInt16)))
	cast(types.Numeric, types.Int4, kernel.Row(ToInt(types.Int4, math.MinInt32, math.MaxInt32)).WithScaled(scaledToInt(math.MinInt32, math.MaxInt32)))
	cast(types.Numeric, types.Int8, kernel.Row(ToInt(types.Int8, math.MinInt64, math.MaxInt64)).WithScaled(scaledToInt(math.MinInt64, math.MaxInt64)))
	cast(types.Numeric, types.Float4, kernel.Row(ToFloat(types.Float4)))
	cast(types.Numeric, types.Float8, kernel.Row(ToFloat(types.Float8)).WithScaled(scaledToFloat))
	cast(types.Xid8, types.Xid, kernel.Row(xid8ToXid))
	cast(types.OID, types.Int4, kernel.Identity)
	cast(types.OID, types.Int8, kernel.Bulk(oidToInt64))
	for _, reg := range types.All() {
		if !reg.ID.IsReg() {
			continue
		}
		for _, from := range []types.ID{types.Int2, types.Int4, types.OID} {
			cast(from, reg.ID, kernel.Identity)
		}
		cast(types.Int8, reg.ID, kernel.Row(int64ToOID))
		cast(reg.ID, types.Int4, kernel.Identity)
		cast(reg.ID, types.OID, kernel.Identity)
		cast(reg.ID, types.Int8, kernel.Bulk(oidToInt64))
	}
	for _, pair := range [][2]types.ID{{types.Regproc, types.Regprocedure}, {types.Regoper, types.Regoperator}} {
		cast(pair[0], pair[1], kernel.Identity)
		cast(pair[1], pair[0], kernel.Identity)
	}
	for op, name := range compare.Names {
		t[kernel.BinaryID(name, types.OID, types.OID)] = kernel.Bulk(compare.Ints[int64](compare.Op(op)), oidWide, oidWide)
	}
	return t
}
