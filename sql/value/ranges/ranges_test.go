package ranges

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/kv/column/decimal"
	"github.com/dejaq/fasti/meta/types"
)

// drawRange draws a numrange whose bounds are whole numbers from -3 to 3, in various scales.
func drawRange(t *rapid.T) Range {
	ends := [2]int64{rapid.Int64Range(-3, 3).Draw(t, "lower"), rapid.Int64Range(-3, 3).Draw(t, "upper")}
	var bounds [2]Bound
	for i, v := range [2]int64{min(ends[0], ends[1]), max(ends[0], ends[1])} {
		n, err := decimal.FromInt64(v).Round(rapid.IntRange(0, 3).Draw(t, "scale"))
		require.NoError(t, err)
		bounds[i] = Bound{Element{Numeric: n}, rapid.IntRange(0, 4).Draw(t, "finite") > 0, rapid.Bool().Draw(t, "inclusive")}
	}
	r, err := New(types.NumRange, bounds[0], bounds[1])
	require.NoError(t, err)
	return r
}

// members returns which of -4, -3.5, … 4 are in r, as bits. That tells all ranges of drawRange apart.
func members(r Range) (set uint32) {
	for i := range 17 {
		if r.Has(Element{Numeric: decimal.New(int64(5*i-40), 1)}) {
			set |= 1 << i
		}
	}
	return set
}

func TestOperationsAgreeWithSets(t *testing.T) {
	contiguous := func(set uint32) bool { return (set+set&-set)&set == 0 }
	rapid.Check(t, func(t *rapid.T) {
		a, b := drawRange(t), drawRange(t)
		x, y := members(a), members(b)
		require.Equal(t, x == 0, a.Empty)
		require.Equal(t, x&y != 0, a.Overlaps(b))
		require.Equal(t, y&^x == 0, a.Contains(b))
		require.Equal(t, x != 0 && y != 0 && x&y == 0 && contiguous(x|y), a.Adjacent(b))
		for _, c := range []struct {
			operation func(Range) (Range, error)
			want      uint32
		}{{a.Union, x | y}, {a.Intersect, x & y}, {a.Minus, x &^ y}} {
			r, err := c.operation(b)
			require.Equal(t, contiguous(c.want), err == nil)
			if err == nil {
				require.Equal(t, c.want, members(r))
			}
		}
	})
}

func TestEncodingKeepsValueAndOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a, b := drawRange(t), drawRange(t)
		back, err := Decode(a.Type, a.Append(nil))
		require.NoError(t, err)
		require.Equal(t, members(a), members(back))
		require.Equal(t, a.Lower.Value.Numeric.String(), back.Lower.Value.Numeric.String())
		require.Equal(t, a.Upper.Value.Numeric.String(), back.Upper.Value.Numeric.String())
		want := cmp.Or(a.compare(a.start(), b.start()), a.compare(a.end(), b.end()))
		if a.Empty || b.Empty {
			want = cmp.Compare(members(a), members(b))
		}
		require.Equal(t, want, bytes.Compare(Key(a.Type, a.Append(nil)), Key(b.Type, b.Append(nil))))
	})
}

// Tables store these bytes, so they must not change.
func TestStoredFormat(t *testing.T) {
	one := Bound{Value: Element{Int: 1}, Finite: true}
	for want, r := range map[string]Range{
		"00":                       {Type: types.DateRange, Empty: true},
		"010180000000000000010102": {Type: types.TstzRange, Lower: one},
		"010001800000000000000100": {Type: types.Int4Range, Upper: one},
		"01000200000000":           {Type: types.NumRange},
	} {
		require.Equal(t, want, hex.EncodeToString(r.Append(nil)))
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(false, Range{Type: types.TsRange, Lower: Bound{Finite: true}}.Append(nil))
	f.Add(true, Range{Type: types.NumRange, Upper: Bound{Element{Numeric: decimal.New(150, 2)}, true, true}}.Append(nil))
	f.Fuzz(func(t *testing.T, numeric bool, encoded []byte) {
		if numeric {
			_, _ = Decode(types.NumRange, encoded) // it must not panic
		} else if r, err := Decode(types.TsRange, encoded); err == nil {
			require.Equal(t, encoded, r.Append(nil))
		}
	})
}
