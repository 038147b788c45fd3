package window

import "github.com/dejaq/fasti/kv/column/vector"

// column makes the results n values of a kind, none of them NULL.
func (c *call) column(kind vector.Kind, n int) *vector.Vector {
	c.out = vector.Vector{Kind: kind, Len: n}
	switch kind {
	case vector.Int32:
		c.own.I32 = dirty(c.own.I32, n)
		c.out.I32 = c.own.I32
	case vector.Int64:
		c.own.I64 = dirty(c.own.I64, n)
		c.out.I64 = c.own.I64
	case vector.Float64:
		c.own.F64 = dirty(c.own.F64, n)
		c.out.F64 = c.own.F64
	}
	return &c.out
}

// nulls gives the results a bitmap of NULLs, none yet.
func (c *call) nulls() []uint64 {
	if c.out.Nulls == nil {
		c.own.Nulls = dirty(c.own.Nulls, (c.out.Len+63)/64)
		clear(c.own.Nulls)
		c.out.Nulls = c.own.Nulls
	}
	return c.out.Nulls
}

// number is row_number, rank and dense_rank.
func (c *call) number(k *chunk) *result {
	v := c.column(vector.Int64, k.n)
	for p := range len(k.parts) - 1 {
		part := v.I64[k.parts[p]:k.parts[p+1]]
		for i := range part {
			part[i] = int64(i + 1)
		}
	}
	switch c.name {
	case "rank":
		for _, t := range k.tiedRows() {
			v.I64[t] = v.I64[t-1]
		}
	case "dense_rank":
		if len(k.tiedRows()) > 0 {
			k.denseRanks(v.I64)
		}
	}
	return c.give(v, nil)
}

func (k *chunk) denseRanks(out []int64) {
	ties := k.tiedRows()
	k.partitions(func(from, to int) {
		n := int64(0)
		for i := from; i < to; i++ {
			if len(ties) > 0 && ties[0] == uint32(i) {
				ties = ties[1:]
			} else {
				n++
			}
			out[i] = n
		}
	})
}

// share is percent_rank and cume_dist.
func (c *call) share(k *chunk) *result {
	v := c.column(vector.Float64, k.n)
	peers, percent := k.peerGroups(), c.name == "percent_rank"
	g := 0
	k.partitions(func(from, to int) {
		for ; int(peers[g]) < to; g++ {
			x := float64(int(peers[g+1])-from) / float64(to-from)
			if percent {
				x = 0
				if to-from > 1 {
					x = float64(int(peers[g])-from) / float64(to-from-1)
				}
			}
			for i := peers[g]; i < peers[g+1]; i++ {
				v.F64[i] = x
			}
		}
	})
	return c.give(v, nil)
}

// ntile cuts each partition into buckets, the first ones larger by one row. The
// number is that of the first row that has one.
func (c *call) ntile(k *chunk) (*result, error) {
	v := c.column(vector.Int32, k.n)
	var err error
	k.partitions(func(from, to int) {
		i := from
		var buckets int64
		for ; i < to; i++ {
			var null bool
			if buckets, null = c.args[0].at(k, i); !null {
				break
			}
			v.I32[i] = 0
			c.nulls()[i>>6] |= 1 << (uint(i) & 63)
		}
		if i < to && buckets <= 0 && err == nil {
			err = invalidTiles()
		}
		if err != nil {
			return
		}
		each, more := int64(to-from)/max(buckets, 1), int64(to-from)%max(buckets, 1)
		for bucket := int64(1); i < to; bucket++ {
			size := each
			if bucket <= more {
				size++
			}
			for end := min(i+int(size), to); i < end; i++ {
				v.I32[i] = int32(bucket)
			}
		}
	})
	return c.give(v, nil), err
}
