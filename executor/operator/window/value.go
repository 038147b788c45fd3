package window

import (
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// shifted is lag and lead: the row so many before or behind, in the partition.
func (c *call) shifted(k *chunk) (*result, error) {
	sign := int64(1)
	if c.name == "lag" {
		sign = -1
	}
	if v := c.moved(k, sign); v != nil {
		return c.give(v, nil), nil
	}
	c.rows = dirty(c.rows, k.n)
	rows := c.rows
	src, defaults := c.args[0].vector(k), false
	if len(c.args) == 3 && !(c.args[2].column < 0 && c.args[2].value.Null) {
		// The defaults stand behind the values.
		b := c.builder()
		for i := range rows {
			rows[i] = uint32(i)
		}
		for i := 0; i < 3; i += 2 {
			c.src[0] = c.args[i].vector(k)
			if err := b.AppendRows(c.src[:], rows); err != nil {
				return nil, err
			}
		}
		src, defaults = b.Columns()[0], true
	}
	missing := func(i int) uint32 {
		if defaults {
			return uint32(k.n + i)
		}
		return vector.NoRow
	}
	offset := argument{column: -1, value: vector.IntDatum(1)}
	if len(c.args) > 1 {
		offset = c.args[1]
	}
	k.partitions(func(from, to int) {
		if offset.column < 0 && !offset.value.Null {
			shift(rows, from, to, sign*offset.value.I, missing)
			return
		}
		for i := from; i < to; i++ {
			by, null := offset.at(k, i)
			at := int64(i) + sign*by
			switch {
			case null:
				rows[i] = vector.NoRow
			case at < int64(from) || at >= int64(to):
				rows[i] = missing(i)
			default:
				rows[i] = uint32(at)
			}
		}
	})
	return c.give(src, rows), nil
}

// moved returns the column itself, moved by a constant number of rows, with NULL where
// the partition has no such row; nil when the call asks for more than that.
func (c *call) moved(k *chunk, by int64) *vector.Vector {
	a := &c.args[0]
	if a.column < 0 || len(c.args) == 3 && !(c.args[2].column < 0 && c.args[2].value.Null) {
		return nil
	}
	if len(c.args) > 1 {
		if c.args[1].column >= 0 || c.args[1].value.Null {
			return nil
		}
		by *= c.args[1].value.I
	}
	src := k.cols[a.column]
	c.out = vector.Vector{Kind: src.Kind, Form: src.Form, Exp: src.Exp, Dict: src.Dict, Arena: src.Arena, Len: k.n}
	c.nulls()
	rows := int(max(min(by, int64(k.n)), -int64(k.n)))
	switch v := &c.out; {
	case src.Form == vector.Dict:
		c.own.Codes = move(c.own.Codes, src.Codes, k.parts, rows)
		v.Codes = c.own.Codes
	case src.Kind == vector.Bool:
		c.own.Bits = dirty(c.own.Bits, len(v.Nulls))
		clear(c.own.Bits)
		v.Bits = c.own.Bits
		moveBits(v.Bits, src.Bits, k.parts, rows)
	case src.Kind == vector.Int32:
		c.own.I32 = move(c.own.I32, src.I32, k.parts, rows)
		v.I32 = c.own.I32
	case src.Kind == vector.Int64 || src.Form == vector.Scaled:
		c.own.I64 = move(c.own.I64, src.I64, k.parts, rows)
		v.I64 = c.own.I64
	case src.Kind == vector.Float64:
		c.own.F64 = move(c.own.F64, src.F64, k.parts, rows)
		v.F64 = c.own.F64
	case src.Kind == vector.Word128:
		c.own.W128 = move(c.own.W128, src.W128, k.parts, rows)
		v.W128 = c.own.W128
	default:
		c.own.Spans = move(c.own.Spans, src.Spans, k.parts, rows)
		v.Spans = c.own.Spans
	}
	if src.Nulls != nil {
		moveBits(c.out.Nulls, src.Nulls, k.parts, rows)
	}
	for p := range len(k.parts) - 1 {
		from, to := int(k.parts[p]), int(k.parts[p+1])
		if rows < 0 {
			vector.SetBits(c.out.Nulls, from, min(from-rows, to))
		} else {
			vector.SetBits(c.out.Nulls, max(to-rows, from), to)
		}
	}
	return &c.out
}

// move sets each row of dst to the row by behind it in src, zero where the partition
// has none.
func move[T any](dst, src []T, parts []uint32, by int) []T {
	dst = dirty(dst, int(parts[len(parts)-1]))
	for p := range len(parts) - 1 {
		d, s := dst[parts[p]:parts[p+1]], src[parts[p]:parts[p+1]]
		if by < 0 {
			n := min(-by, len(d))
			clear(d[:n])
			copy(d[n:], s)
		} else {
			n := min(by, len(d))
			clear(d[copy(d, s[n:]):])
		}
	}
	return dst
}

// moveBits is move for bits; those of dst are zero.
func moveBits(dst, src []uint64, parts []uint32, by int) {
	for p := range len(parts) - 1 {
		from, to := int(parts[p]), int(parts[p+1])
		n := min(max(by, -by), to-from)
		if by < 0 {
			vector.CopyBits(dst, from+n, src, from, to-from-n)
		} else {
			vector.CopyBits(dst, from, src, from+n, to-from-n)
		}
	}
}

// shift sets the rows [from, to) to the rows by behind them.
func shift(rows []uint32, from, to int, by int64, missing func(int) uint32) {
	first, last := from, to // those whose row is in the partition
	if by < 0 {
		first = int(min(int64(to), int64(from)-by))
	} else {
		last = int(max(int64(from), int64(to)-by))
	}
	for i := from; i < first; i++ {
		rows[i] = missing(i)
	}
	at := uint32(int64(first) + by)
	for i := range rows[first:max(first, last)] {
		rows[first+i] = at + uint32(i)
	}
	for i := max(first, last); i < to; i++ {
		rows[i] = missing(i)
	}
}

// framed is first_value, last_value and nth_value.
func (c *call) framed(k *chunk) (*result, error) {
	f, err := k.frame(c)
	if err != nil {
		return nil, err
	}
	c.rows = dirty(c.rows, k.n)
	if err := c.choose(k, f); err != nil {
		return nil, err
	}
	return c.give(c.args[0].vector(k), c.rows), nil
}

// choose sets c.rows to the row that framed takes of each frame.
func (c *call) choose(k *chunk, f *frame) error {
	rows := c.rows
	switch c.name {
	case "first_value":
		for i := range rows {
			rows[i] = f.nth(i, 0)
		}
	case "last_value":
		for i := range rows {
			rows[i] = f.last(i)
		}
	default:
		for i := range rows {
			n, null := c.args[1].at(k, i)
			switch {
			case null:
				rows[i] = vector.NoRow
			case n <= 0:
				return sqlerr.New(sqlerr.InvalidArgumentForNthValue, "argument of nth_value must be greater than zero")
			default:
				rows[i] = f.nth(i, n-1)
			}
		}
	}
	return nil
}
