package datetime

import (
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
)

// ZonedEntries returns date_add and date_subtract, and the functions behind AT LOCAL.
func ZonedEntries() kernel.Table {
	return kernel.Table{
		"date_add(timestamptz,interval)":           kernel.Row(timestampShift(0, false, true)),
		"date_subtract(timestamptz,interval)":      kernel.Row(timestampShift(0, true, true)),
		"date_add(timestamptz,interval,text)":      shiftInZone(false),
		"date_subtract(timestamptz,interval,text)": shiftInZone(true),
		"timezone(timestamp)":                      atLocal(bindAtZone(true)),
		"timezone(timestamptz)":                    atLocal(bindAtZone(false)),
		"timezone(timetz)":                         atLocal(bindTimetzAtZone),
	}
}

func shiftInZone(minus bool) kernel.Entry {
	return kernel.Bound(func(kernel.Site) kernel.Func {
		var zones zoneArg
		return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
			for _, i := range rows.Selection() {
				zone, err := zones.get(e, args[2], int(i))
				if err != nil {
					return err
				}
				iv, err := signed(vector.IntervalOf(args[1].Word(int(i))), minus)
				if err != nil {
					return err
				}
				if out.I64[i], err = ShiftTimestamp(args[0].Int(int(i)), iv, zone); err != nil {
					return err
				}
			}
			return nil
		}
	})
}

// atLocal passes the session's time zone to a kernel of AT TIME ZONE.
func atLocal(bind func(kernel.Site) kernel.Func) kernel.Entry {
	return kernel.Bound(func(s kernel.Site) kernel.Func {
		atZone := bind(s)
		return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
			name := e.Values.Zone.String()
			if e.Q != nil && e.Q.Session.Setting != nil {
				name, _ = e.Q.Session.Setting("TimeZone")
			}
			return atZone(e, out, []*vector.Vector{vector.ConstOf(vector.Bytes, vector.StringDatum(name), rows.N), args[0]}, rows)
		}
	})
}
