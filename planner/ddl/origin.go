package ddl

import (
	"math"
	"strconv"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// setOrigin makes a slice of t start at origin, in µs as the time column counts them. t must have
// its width. An origin of 0 is stored as the start of the next slice, because a node of an earlier
// release takes 0 for "not set" and would replace it with the current time.
func setOrigin(t *schema.Table, origin int64) {
	if origin == 0 {
		origin = t.Width
	}
	t.Origin, t.FixedOrigin = origin, true
}

// originType returns the type in which the origin of t is written.
func originType(t *schema.Table) types.Type {
	switch {
	case t.TimeUnit != 0:
		return types.Of(types.Int8)
	case t.Columns[t.Time].Type.ID == types.Timestamptz:
		return types.Of(types.Timestamptz)
	}
	return types.Of(types.Timestamp)
}

// origin applies the option origin, which is a value of the time column.
func (b *binder) origin(t *schema.Table, v *option) error {
	settings := b.Options.Values
	if v.stored {
		settings = value.Default()
	}
	d, err := value.Parse(originType(t), v.text, settings)
	if err != nil {
		return resolve.WithPosition(err, v.pos)
	}
	origin := d.I
	if t.TimeUnit != 0 {
		origin = t.IntegerTime(origin)
	}
	// IntegerTime clamps to one step inside the infinities.
	if origin <= math.MinInt64+1 || origin >= math.MaxInt64-1 {
		return sqlerr.New(sqlerr.InvalidParameterValue, "invalid value for option \"origin\": %s", v.text).
			WithDetail("A finite value of the time column is expected.").At(v.pos)
	}
	setOrigin(t, origin)
	return nil
}

// originText returns the value of the option origin for a table whose origin is fixed.
func originText(t *schema.Table) string {
	origin := t.Origin
	if origin == t.Width { // see setOrigin
		origin = 0
	}
	switch {
	case t.TimeUnit > 0:
		return strconv.FormatInt(origin/t.TimeUnit, 10)
	case t.TimeUnit < 0:
		return strconv.FormatInt(origin*-t.TimeUnit, 10)
	}
	return value.Text(originType(t), vector.IntDatum(origin), value.Default())
}
