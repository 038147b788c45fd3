package numeric

import (
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/value"
	"github.com/dejaq/fasti/sql/value/tochar"
)

// numberFormatMemo is the format parsed last.
type numberFormatMemo struct {
	source []byte
	format *tochar.NumberFormat
}

func (m *numberFormatMemo) get(e *kernel.Env, f []byte) (*tochar.NumberFormat, error) {
	if m.format == nil || string(m.source) != string(f) {
		n, err := tochar.ParseNumberFormat(e, string(f))
		if err != nil {
			return nil, err
		}
		m.source, m.format = append(m.source[:0], f...), n
	}
	return m.format, nil
}

// bindNumberToChar returns the kernels of to_char over numbers.
func bindNumberToChar(s kernel.Site) kernel.Func {
	var memo numberFormatMemo
	t := s.Sig.Args[0]
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		formats := kernel.SpansOf(args[1])
		for _, row := range rows.Selection() {
			i := int(row)
			f, err := memo.get(e, formats.Get(i))
			if err != nil {
				return err
			}
			at := len(out.Arena)
			switch t {
			case types.Int4, types.Int8:
				out.Arena, err = f.AppendInt(out.Arena, args[0].Int(i))
			case types.Float4:
				out.Arena = f.AppendFloat(out.Arena, args[0].Float(i), 6)
			case types.Float8:
				out.Arena = f.AppendFloat(out.Arena, args[0].Float(i), 15)
			default:
				var n decimal.Decimal
				if n, err = decimal.Decode(args[0].Bytes(i)); err != nil {
					return value.NumericError(err)
				}
				out.Arena, err = f.AppendNumeric(out.Arena, n)
			}
			if err != nil {
				return err
			}
			kernel.EndValue(out, i, at)
		}
		return nil
	}
}

// bindToNumber returns the kernel of to_number(text, text).
func bindToNumber(kernel.Site) kernel.Func {
	var memo numberFormatMemo
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		texts, formats := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
		for _, i := range rows.Selection() {
			if len(formats.Get(int(i))) == 0 {
				kernel.SetNull(out, int(i), rows.N)
				continue
			}
			f, err := memo.get(e, formats.Get(int(i)))
			if err != nil {
				return err
			}
			d, err := f.Read(string(texts.Get(int(i))), e.Values)
			if err != nil {
				return err
			}
			kernel.PutNumeric(out, int(i), d)
		}
		return nil
	}
}

func numberFormatEntries() kernel.Table {
	return kernel.Table{
		"to_char(int4,text)":    kernel.Bound(bindNumberToChar),
		"to_char(int8,text)":    kernel.Bound(bindNumberToChar),
		"to_char(float4,text)":  kernel.Bound(bindNumberToChar),
		"to_char(float8,text)":  kernel.Bound(bindNumberToChar),
		"to_char(numeric,text)": kernel.Bound(bindNumberToChar),
		"to_number(text,text)":  kernel.Bound(bindToNumber),
	}
}
