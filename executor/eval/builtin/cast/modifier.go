package cast

import (
	"github.com/dejaq/fasti/executor/eval/builtin/numeric"
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// modified is the cast of a type to itself that applies the modifier by way of
// value.Coerce.
func modified(explicit bool) kernel.Entry {
	return kernel.Entry{Same: true, Rows: true, Bind: func(s kernel.Site) kernel.Func {
		return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
			for _, i := range rows.Selection() {
				if err := coerce(e, out, int(i), s.Type, vector.At(args[0], int(i)), explicit); err != nil {
					return err
				}
			}
			return nil
		}
	}}
}

// coerce puts what value.Coerce makes of d into row i. The blanks of a char(n) and the
// zeros of a bit(n) may be far longer than d.
func coerce(e *kernel.Env, out *vector.Vector, i int, t types.Type, d vector.Datum, explicit bool) error {
	if n := value.FilledTo(t); n > len(d.S) {
		if err := e.Reserve(out, n); err != nil {
			return err
		}
	}
	d, err := value.Coerce(t, d, explicit)
	if err != nil {
		return err
	}
	kernel.SetDatum(out, i, 0, d)
	return nil
}

// lengthened is the kernel of the functions that apply a modifier that is an
// argument: of fractional digits, of characters (with the 4 that the modifier
// counts) or of bits. A third argument says whether the cast is explicit.
func lengthened(s kernel.Site) kernel.Func {
	t := types.Of(s.Sig.Result)
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		m := kernel.Mask(args[1])
		for _, i := range rows.Selection() {
			t.Mod = args[1].I32[int(i)&m]
			explicit := len(args) > 2 && args[2].Bool(int(i))
			if err := coerce(e, out, int(i), t, vector.At(args[0], int(i)), explicit); err != nil {
				return err
			}
		}
		return nil
	}
}

// Entries returns the casts and functions that apply a type's modifier, such as the
// length of varchar(n).
func Entries() kernel.Table {
	t := kernel.Table{
		"cast(varchar,varchar)":   {Same: true, Bind: modifier(true), Rows: true, Alias: true},
		"assign(varchar,varchar)": {Same: true, Bind: modifier(false), Rows: true, Alias: true},
		"cast(bpchar,bpchar)":     modified(true),
		"assign(bpchar,bpchar)":   modified(false),
		"cast(time,time)":         modified(true),
		"cast(timetz,timetz)":     modified(true),
		"cast(bit,bit)":           modified(true),
		"assign(bit,bit)":         modified(false),
		"cast(varbit,varbit)":     modified(true),
		"assign(varbit,varbit)":   modified(false),
	}
	for _, id := range []function.ID{
		"bpchar(bpchar,int4,bool)", "varchar(varchar,int4,bool)", "bit(bit,int4,bool)", "varbit(varbit,int4,bool)",
		"numeric(numeric,int4)", "time(time,int4)", "timetz(timetz,int4)", "timestamp(timestamp,int4)",
		"timestamptz(timestamptz,int4)", "interval(interval,int4)",
	} {
		t[id] = kernel.Bound(lengthened)
	}
	for _, ty := range []types.ID{types.Numeric, types.Timestamp, types.Timestamptz, types.Interval} {
		t[kernel.BinaryID("cast", ty, ty)] = kernel.Entry{Same: true, Bind: modifier(true), Rows: true, Scaled: numeric.ScaledModifier}
	}
	return t
}

// modifier is the cast of a type to itself that applies the modifier; explicit
// for varchar. A row kernel.
func modifier(explicit bool) func(kernel.Site) kernel.Func {
	return func(s kernel.Site) kernel.Func {
		t := s.Type
		if t.ID == types.Varchar {
			return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
				n, ok := t.MaxLen()
				x := kernel.SpansOf(args[0])
				out.Arena = args[0].Arena
				for _, i := range rows.Selection() {
					p := x.Spans[int(i)&x.Mask]
					if ok {
						keep, fits := value.VarcharFits(x.Get(int(i)), n)
						if !fits && !explicit {
							return sqlerr.New(sqlerr.StringDataRightTruncation, "value too long for type %s", t)
						}
						p.Len = uint32(keep)
					}
					out.Spans[i] = p
				}
				return nil
			}
		}
		return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
			a := args[0]
			m := kernel.Mask(a)
			for _, i := range rows.Selection() {
				k := int(i) & m
				switch out.Kind {
				case vector.Int64:
					us, err := value.TimestampTypmod(t, a.I64[k])
					if err != nil {
						return err
					}
					out.I64[i] = us
				case vector.Word128:
					d, err := value.Coerce(t, vector.WordDatum(a.W128[k]), explicit)
					if err != nil {
						return err
					}
					out.W128[i] = d.W
				default:
					if err := numericModifier(out, int(i), a.Bytes(k), t); err != nil {
						return err
					}
					if err := e.Work(numericWork(len(a.Bytes(k)))); err != nil {
						return err
					}
				}
			}
			return nil
		}
	}
}

func numericModifier(out *vector.Vector, i int, b []byte, t types.Type) error {
	p, s, ok := t.PrecisionScale()
	if !ok {
		at := len(out.Arena)
		out.Arena = append(out.Arena, b...)
		kernel.EndValue(out, i, at)
		return nil
	}
	d, err := decimal.Decode(b)
	if err != nil {
		return value.NumericError(err)
	}
	d, err = d.Typmod(p, s)
	if err != nil {
		return value.NumericError(err)
	}
	kernel.PutNumeric(out, i, d)
	return nil
}
