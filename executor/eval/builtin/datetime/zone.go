package datetime

import (
	"bytes"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// zoneArg is the zone of an argument: looked up when it changes.
type zoneArg struct {
	east bool // numbers count east of UTC
	// wholeZone makes an abbreviation such as MSK stand for its zone, summer time included.
	wholeZone bool
	name      []byte
	memo      value.ZoneMemo
	ok        bool
	fresh     bool // the last get looked up another zone
}

// get returns the zone that row i of v names. Errors: 22023.
func (z *zoneArg) get(e *kernel.Env, v *vector.Vector, i int) (*value.ZoneMemo, error) {
	name := v.Bytes(i)
	z.fresh = false
	if z.ok && bytes.Equal(z.name, name) {
		return &z.memo, nil
	}
	lookup := e.Values.Zones.Lookup
	if z.east {
		lookup = e.Values.Zones.LookupEast
	}
	loc, err := lookup(string(name))
	if err != nil {
		return nil, err
	}
	z.memo, z.ok, z.fresh = value.NewZoneMemo(loc), true, true
	if !z.wholeZone {
		z.memo.UseAbbreviation(string(name))
	}
	z.name = append(z.name[:0], name...)
	return &z.memo, nil
}

// bindAtZone returns the kernels of AT TIME ZONE with a name: timestamp to
// timestamptz when toUTC, else the other way.
func bindAtZone(toUTC bool) func(kernel.Site) kernel.Func {
	return func(kernel.Site) kernel.Func {
		var zones zoneArg
		return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
			m := kernel.Mask(args[1])
			for _, i := range rows.Selection() {
				us := args[1].I64[int(i)&m]
				zone, err := zones.get(e, args[0], int(i))
				if err != nil {
					return err
				}
				if toUTC {
					us = zone.ToUTC(us)
				} else {
					us = zone.ToLocal(us)
				}
				if !inRange(us) {
					return timestampOutOfRange()
				}
				out.I64[i] = us
			}
			return nil
		}
	}
}

// atOffset is AT TIME ZONE with an interval.
func atOffset(toUTC bool) kernel.Func {
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		m, n := kernel.Mask(args[0]), kernel.Mask(args[1])
		for _, i := range rows.Selection() {
			w, us := args[0].W128[int(i)&m], args[1].I64[int(i)&n]
			iv := vector.IntervalOf(w)
			if iv.Months != 0 || iv.Days != 0 {
				return sqlerr.New(sqlerr.InvalidParameterValue, `interval time zone "%s" must not include months or days`,
					value.Text(types.Of(types.Interval), vector.WordDatum(w), e.Values))
			}
			if !isInf(us) {
				off := iv.Micros / value.Second * value.Second
				if toUTC {
					off = -off
				}
				us += off
				if !inRange(us) || isInf(us) {
					return timestampOutOfRange()
				}
			}
			out.I64[i] = us
		}
		return nil
	}
}
