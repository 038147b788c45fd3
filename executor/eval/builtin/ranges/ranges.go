package ranges

import (
	"bytes"
	"math"

	"github.com/dejaq/fasti/executor/eval/builtin/compare"
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
	"github.com/dejaq/fasti/sql/value/ranges"
)

// Entries returns the kernels of the signatures over ranges.
func Entries() kernel.Table {
	const anyrange = types.Anyrange
	t := kernel.Table{
		kernel.BinaryID("@>", anyrange, types.Anyelement): hasElement(0, 1),
		kernel.BinaryID("<@", types.Anyelement, anyrange): hasElement(1, 0),

		kernel.UnaryID("lower", anyrange):             boundValue(func(r ranges.Range) ranges.Bound { return r.Lower }),
		kernel.UnaryID("upper", anyrange):             boundValue(func(r ranges.Range) ranges.Bound { return r.Upper }),
		kernel.UnaryID("fasti_range_first", anyrange): boundValue(func(r ranges.Range) ranges.Bound { first, _ := extremes(r); return first }),
		kernel.UnaryID("fasti_range_last", anyrange):  boundValue(func(r ranges.Range) ranges.Bound { _, last := extremes(r); return last }),
	}
	for op, name := range compare.Names {
		t[kernel.BinaryID(name, anyrange, anyrange)] = comparison(compare.Op(op))
	}
	for name, f := range map[string]func(a, b ranges.Range) bool{
		"@>":  ranges.Range.Contains,
		"<@":  func(a, b ranges.Range) bool { return b.Contains(a) },
		"&&":  ranges.Range.Overlaps,
		"<<":  ranges.Range.Before,
		">>":  func(a, b ranges.Range) bool { return b.Before(a) },
		"&<":  ranges.Range.EndsNoLater,
		"&>":  ranges.Range.StartsNoEarlier,
		"-|-": ranges.Range.Adjacent,
	} {
		t[kernel.BinaryID(name, anyrange, anyrange)] = overPairs(func(out *vector.Vector, i int, a, b ranges.Range) error {
			kernel.SetBit(out, i, f(a, b))
			return nil
		})
	}
	for name, f := range map[string]func(a, b ranges.Range) (ranges.Range, error){
		"+": ranges.Range.Union, "*": ranges.Range.Intersect, "-": ranges.Range.Minus, "range_merge": ranges.Range.Merge,
	} {
		t[kernel.BinaryID(name, anyrange, anyrange)] = overPairs(func(out *vector.Vector, i int, a, b ranges.Range) error {
			r, err := f(a, b)
			put(out, i, r)
			return err
		})
	}
	for name, f := range map[string]func(ranges.Range) bool{
		"isempty":   func(r ranges.Range) bool { return r.Empty },
		"lower_inc": func(r ranges.Range) bool { return r.Lower.Inclusive },
		"upper_inc": func(r ranges.Range) bool { return r.Upper.Inclusive },
		"lower_inf": func(r ranges.Range) bool { return !r.Empty && !r.Lower.Finite },
		"upper_inf": func(r ranges.Range) bool { return !r.Empty && !r.Upper.Finite },
	} {
		t[kernel.UnaryID(name, anyrange)] = overRanges(0, func(c call, r ranges.Range) error {
			kernel.SetBit(c.out, c.row, f(r))
			return nil
		})
	}
	for id := types.Int4Range; id.IsRange(); id++ {
		name, element := types.Of(id).Udt(), id.Subtype()
		t[kernel.BinaryID(name, element, element)] = constructor(id)
		t[function.MakeID(name, []types.ID{element, element, types.Text}, false)] = constructor(id)
	}
	return t
}

func put(out *vector.Vector, i int, r ranges.Range) {
	at := len(out.Arena)
	out.Arena = r.Append(out.Arena)
	kernel.EndValue(out, i, at)
}

// call is one row of a call of a kernel, in a batch of the given number of rows.
type call struct {
	out       *vector.Vector
	args      []*vector.Vector
	row, rows int
}

// overRanges makes a strict kernel that calls f with the range in the argument at index arg.
func overRanges(arg int, f func(c call, r ranges.Range) error) kernel.Entry {
	return kernel.Bound(func(s kernel.Site) kernel.Func {
		return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
			encoded := kernel.SpansOf(args[arg])
			for _, i := range rows.Selection() {
				r, err := ranges.Decode(s.Args[arg].ID, encoded.Get(int(i)))
				if err == nil {
					err = f(call{out, args, int(i), rows.N}, r)
				}
				if err != nil {
					return err
				}
			}
			return nil
		}
	})
}

func overPairs(f func(out *vector.Vector, i int, a, b ranges.Range) error) kernel.Entry {
	return overRanges(0, func(c call, a ranges.Range) error {
		second := kernel.SpansOf(c.args[1])
		b, err := ranges.Decode(a.Type, second.Get(c.row))
		if err != nil {
			return err
		}
		return f(c.out, c.row, a, b)
	})
}

func comparison(op compare.Op) kernel.Entry {
	return kernel.Bound(func(s kernel.Site) kernel.Func {
		t := s.Args[0].ID
		return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
			x, y := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
			for _, i := range rows.Selection() {
				kernel.SetBit(out, int(i), op.Holds(bytes.Compare(ranges.Key(t, x.Get(int(i))), ranges.Key(t, y.Get(int(i))))))
			}
			return nil
		}
	})
}

func hasElement(rangeArg, elementArg int) kernel.Entry {
	return overRanges(rangeArg, func(c call, r ranges.Range) error {
		element, err := ranges.ElementOf(r.Type, kernel.Peek(c.args[elementArg], c.row))
		kernel.SetBit(c.out, c.row, r.Has(element))
		return err
	})
}

// boundValue makes a kernel that returns the value of a bound, or NULL if it is not finite.
func boundValue(of func(ranges.Range) ranges.Bound) kernel.Entry {
	return overRanges(0, func(c call, r ranges.Range) error {
		b := of(r)
		switch {
		case c.out.Kind == vector.Int32:
			c.out.I32[c.row] = int32(b.Value.Int)
		case c.out.Kind == vector.Int64:
			c.out.I64[c.row] = b.Value.Int
		case b.Finite:
			kernel.PutNumeric(c.out, c.row, b.Value.Numeric)
		}
		if !b.Finite {
			kernel.SetNull(c.out, c.row, c.rows)
		}
		return nil
	})
}

// extremes returns the least and the greatest element of a range of integers, dates or timestamps.
// If it has no elements, first is above last.
func extremes(r ranges.Range) (first, last ranges.Bound) {
	// Dates and timestamps have no values between their infinities and their finite range.
	least, greatest := int64(math.MinInt64), int64(math.MaxInt64)
	if vector.KindOf(types.Of(r.Type.Subtype())) == vector.Int32 {
		least, greatest = math.MinInt32, math.MaxInt32
	}
	finiteFrom, finiteTo := least+1, greatest-1
	switch r.Type {
	case types.DateRange:
		finiteFrom, finiteTo = value.MinDate, value.EndDate-1
	case types.TsRange, types.TstzRange:
		finiteFrom, finiteTo = value.MinTimestamp, value.EndTimestamp-1
	default:
	}
	lo, hi := r.Lower.Value.Int, r.Upper.Value.Int
	noElements := r.Empty
	switch {
	case !r.Lower.Finite:
		lo = least
	case r.Lower.Inclusive:
	case lo >= finiteTo:
		noElements, lo = lo == greatest, greatest
	default:
		lo = max(lo+1, finiteFrom)
	}
	switch {
	case !r.Upper.Finite:
		hi = greatest
	case r.Upper.Inclusive:
	case hi <= finiteFrom:
		noElements, hi = noElements || hi == least, least
	default:
		hi = min(hi-1, finiteTo)
	}
	if noElements {
		lo, hi = greatest, least
	}
	return ranges.Bound{Value: ranges.Element{Int: lo}, Finite: true}, ranges.Bound{Value: ranges.Element{Int: hi}, Finite: true}
}

// constructor makes the kernel of a function such as tstzrange(lower, upper [, '[)']). A NULL bound
// means that the range has no limit on that side.
func constructor(t types.ID) kernel.Entry {
	return kernel.Row(func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		for _, i := range rows.Selection() {
			brackets := vector.StringDatum("[)")
			if len(args) > 2 {
				brackets = kernel.Peek(args[2], int(i))
			}
			r, err := construct(t, kernel.Peek(args[0], int(i)), kernel.Peek(args[1], int(i)), brackets)
			if err != nil {
				return err
			}
			put(out, int(i), r)
		}
		return nil
	})
}

func construct(t types.ID, lower, upper, brackets vector.Datum) (r ranges.Range, err error) {
	if brackets.Null {
		return r, sqlerr.New(sqlerr.DataException, "range constructor flags argument must not be null")
	}
	flags := brackets.S
	if flags != "[)" && flags != "[]" && flags != "(]" && flags != "()" {
		return r, sqlerr.New(sqlerr.SyntaxError, "invalid range bound flags").WithHint(`Valid values are "[]", "[)", "(]", and "()".`)
	}
	bounds := [2]ranges.Bound{{Inclusive: flags[0] == '['}, {Inclusive: flags[1] == ']'}}
	for i, d := range [2]vector.Datum{lower, upper} {
		if d.Null {
			continue
		}
		bounds[i].Finite = true
		if bounds[i].Value, err = ranges.ElementOf(t, d); err != nil {
			return r, err
		}
	}
	return ranges.New(t, bounds[0], bounds[1])
}
