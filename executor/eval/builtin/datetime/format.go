package datetime

import (
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
	"github.com/dejaq/fasti/sql/value/tochar"
)

// timeFormatMemo is the format parsed last.
type timeFormatMemo struct {
	source []byte
	format *tochar.TimeFormat
}

func (m *timeFormatMemo) get(e *kernel.Env, f []byte) (*tochar.TimeFormat, error) {
	if m.format == nil || string(m.source) != string(f) {
		format, err := tochar.ParseTimeFormat(e, string(f))
		if err != nil {
			return nil, err
		}
		m.source, m.format = append(m.source[:0], f...), format
	}
	return m.format, nil
}

// read reads a text in a format.
func (m *timeFormatMemo) read(e *kernel.Env, text, format []byte) (tochar.WallClock, error) {
	f, err := m.get(e, format)
	if err != nil {
		return tochar.WallClock{}, err
	}
	return f.Read(string(text))
}

// bindTimeToChar returns the kernels of to_char over timestamp, timestamptz and
// interval.
func bindTimeToChar(s kernel.Site) kernel.Func {
	var memo timeFormatMemo
	t := s.Sig.Args[0]
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		formats, m := kernel.SpansOf(args[1]), kernel.Mask(args[0])
		for _, i := range rows.Selection() {
			format := formats.Get(int(i))
			k := int(i) & m
			if len(format) == 0 || t != types.Interval && isInf(args[0].I64[k]) {
				kernel.SetNull(out, int(i), rows.N)
				continue
			}
			var f tochar.Fields
			switch t {
			case types.Interval:
				f = tochar.IntervalFields(vector.IntervalOf(args[0].W128[k]))
			case types.Timestamp:
				f = tochar.TimestampFields(args[0].I64[k])
			default:
				us := args[0].I64[k]
				f = tochar.ZonedFields(us, e.SessionZone().ToLocal(us), e.Values.Zone)
			}
			parsed, err := memo.get(e, format)
			if err != nil {
				return err
			}
			at := len(out.Arena)
			if out.Arena, err = parsed.Append(e, out.Arena, &f); err != nil {
				return err
			}
			kernel.EndValue(out, int(i), at)
		}
		return nil
	}
}

// bindToDate returns the kernel of to_date(text, text).
func bindToDate(kernel.Site) kernel.Func {
	var memo timeFormatMemo
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		texts, formats := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
		for _, i := range rows.Selection() {
			text := texts.Get(int(i))
			w, err := memo.read(e, text, formats.Get(int(i)))
			if err != nil {
				return err
			}
			d, ok := w.Days()
			if !ok || d < value.MinDate || d >= value.EndDate {
				return sqlerr.New(sqlerr.DatetimeFieldOverflow, `date out of range: "%s"`, text)
			}
			out.I32[i] = int32(d)
		}
		return nil
	}
}

// bindToTimestamp returns the kernel of to_timestamp(text, text).
func bindToTimestamp(kernel.Site) kernel.Func {
	var memo timeFormatMemo
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		texts, formats := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
		zone := e.SessionZone()
		for _, i := range rows.Selection() {
			w, err := memo.read(e, texts.Get(int(i)), formats.Get(int(i)))
			if err != nil {
				return err
			}
			d, ok := w.Days()
			if !ok || d > value.EndTimestamp/value.Day+1 {
				return timestampOutOfRange()
			}
			us := d*value.Day + w.Clock
			if w.Zoned {
				us -= w.Offset
			} else {
				us = zone.ToUTC(us)
			}
			if us < value.MinTimestamp || us >= value.EndTimestamp {
				return timestampOutOfRange()
			}
			if w.Precision > 0 {
				if us, err = value.TimestampTypmod(types.Type{ID: types.Timestamptz, Mod: int32(w.Precision)}, us); err != nil {
					return err
				}
			}
			out.I64[i] = us
		}
		return nil
	}
}
