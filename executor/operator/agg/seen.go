package agg

import (
	"math/bits"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
)

// seen tells which arguments of a DISTINCT are new to their group. Arguments get numbers,
// and each group has a bit for each number; where most bits would stay 0, a table has
// the pairs instead.
type seen struct {
	keys   []*vector.Vector // the arguments
	values *hash.Table
	ids    []uint32 // numbers of the arguments of a batch
	fresh  []uint16

	grouped bool     // false if there is only one group, for which values is enough
	width   int      // bits of a group, a power of two
	bits    []uint64 // by group, then by number
	count   int      // of pairs

	pairs   *hash.Table // of group<<32 | number, once bits are given up
	pair    vector.Vector
	pairIDs []uint32
	check   func() error
}

// bitmapBytes is the memory that bits may always take; more only as a table would too.
const (
	bitmapBytes = 1 << 20
	pairBytes   = 16
)

func newSeen(ts []types.Type) *seen {
	return &seen{keys: make([]*vector.Vector, len(ts)), values: hash.New(ts), width: 64}
}

// watch makes s ask check, as hash.Table does.
func (s *seen) watch(check func() error) {
	s.check = check
	s.values.Watch(check)
}

func (s *seen) bytes() int64 {
	n := s.values.Bytes() + int64(cap(s.bits))*8
	if s.pairs != nil {
		n += s.pairs.Bytes()
	}
	return n
}

// sieve returns the rows whose arguments are new to their group; valid until the next
// call. gids is nil when there is one group; flat has args flat.
func (s *seen) sieve(gids []uint32, args, flat []*vector.Vector, rows vector.Rows) ([]uint16, error) {
	for i := range s.keys {
		if s.keys[i] = flat[i]; args[i].Form == vector.Dict {
			s.keys[i] = args[i] // each value is looked up once
		}
	}
	s.ids = grow(s.ids, rows.N)
	if err := s.values.Map(s.ids, s.keys, rows); err != nil {
		return nil, err
	}
	s.fresh = s.fresh[:0]
	if gids == nil {
		for _, r := range s.values.Fresh() {
			s.fresh = append(s.fresh, uint16(r))
		}
		return s.fresh, nil
	}
	s.grouped = true
	last := uint32(0)
	for _, r := range rows.Sel {
		last = max(last, gids[r])
	}
	if s.pairs == nil && !s.room(int(last)+1) {
		if err := s.giveUpBits(); err != nil {
			return nil, err
		}
	}
	if s.pairs != nil {
		return s.freshPairs(gids, rows)
	}
	words := s.width / 64
	for _, r := range rows.Sel {
		id := s.ids[r]
		w := &s.bits[int(gids[r])*words+int(id>>6)]
		if bit := uint64(1) << (id & 63); *w&bit == 0 {
			*w |= bit
			s.fresh = append(s.fresh, r)
		}
	}
	s.count += len(s.fresh)
	return s.fresh, nil
}

// room makes room for so many groups and for all numbers; false when that were too much.
func (s *seen) room(groups int) bool {
	width := max(s.width, 64<<max(0, bits.Len(uint(s.values.Len()-1))-6))
	words := width / 64
	groups = max(groups, len(s.bits)/(s.width/64))
	if n := groups * words; n > bitmapBytes/8 && n > s.count*pairBytes/8 {
		return false
	}
	if width > s.width {
		old := s.width / 64
		wide := make([]uint64, len(s.bits)/old*words)
		for g := range len(s.bits) / old {
			copy(wide[g*words:], s.bits[g*old:(g+1)*old])
		}
		s.bits, s.width = wide, width
	}
	s.bits = grow(s.bits, max(groups*words, len(s.bits)))
	return true
}

// eachPair passes all pairs of a group and the number of a value to visit, in batches.
func (s *seen) eachPair(visit func(groups, values []uint32) error) (err error) {
	var groups, values []uint32
	add := func(group, value uint32) {
		if groups, values = append(groups, group), append(values, value); len(groups) == vector.MaxRows {
			if err == nil {
				err = visit(groups, values)
			}
			groups, values = groups[:0], values[:0]
		}
	}
	switch {
	case !s.grouped:
		for value := range s.values.Len() {
			add(0, uint32(value))
		}
	case s.pairs != nil:
		for _, pair := range s.pairs.Keys()[0].I64 {
			add(uint32(pair>>32), uint32(pair))
		}
	default:
		words := s.width / 64
		for i, w := range s.bits {
			for ; w != 0; w &= w - 1 {
				add(uint32(i/words), uint32(i%words*64+bits.TrailingZeros64(w)))
			}
		}
	}
	if err != nil || len(groups) == 0 {
		return err
	}
	return visit(groups, values)
}

// giveUpBits moves what is known to a table.
func (s *seen) giveUpBits() error {
	pairs := hash.New([]types.Type{types.Of(types.Int8)})
	if s.check != nil {
		pairs.Watch(s.check)
	}
	s.pair = vector.Vector{Kind: vector.Int64, I64: make([]int64, vector.MaxRows)}
	s.pairIDs = make([]uint32, vector.MaxRows)
	err := s.eachPair(func(groups, values []uint32) error {
		for i, g := range groups {
			s.pair.I64[i] = int64(g)<<32 | int64(values[i])
		}
		s.pair.Len = len(groups)
		return pairs.Map(s.pairIDs, []*vector.Vector{&s.pair}, vector.Rows{N: len(groups)})
	})
	s.pairs, s.bits = pairs, nil
	return err
}

// freshPairs is sieve by the table.
func (s *seen) freshPairs(gids []uint32, rows vector.Rows) ([]uint16, error) {
	for _, r := range rows.Sel {
		s.pair.I64[r] = int64(gids[r])<<32 | int64(s.ids[r])
	}
	s.pair.Len = rows.N
	if err := s.pairs.Map(s.pairIDs, []*vector.Vector{&s.pair}, rows); err != nil {
		return nil, err
	}
	for _, r := range s.pairs.Fresh() {
		s.fresh = append(s.fresh, uint16(r))
	}
	return s.fresh, nil
}
