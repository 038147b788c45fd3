package colscan

import (
	"bytes"
	"cmp"
	"slices"
	"sort"

	"github.com/dejaq/fasti/kv/column/encoding"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
)

// This file compares the values of a lead column of any type.

// leadClass says in which field of a Datum a seeker holds a wanted value, and how that is compared.
type leadClass uint8

const (
	integerLeads leadClass = iota // I
	byteLeads                     // S has the stored bytes
	wordLeads                     // W
	encodedLeads                  // S has the encoding of package keys, in which 1.5 and 1.50 are the same
)

// leadOrder compares lead values in the order in which shards are sorted.
type leadOrder struct {
	typ   types.Type
	class leadClass
	// The rest is scratch memory.
	one      vector.Vector
	key, run []byte
}

func leadOrderOf(t types.Type) leadOrder {
	o := leadOrder{typ: t}
	switch kind := vector.KindOf(t); {
	case !keys.Lossless(t) || kind == vector.Bool:
		o.class = encodedLeads
	case kind == vector.Bytes:
		o.class = byteLeads
	case kind == vector.Word128:
		o.class = wordLeads
	}
	return o
}

// normalize converts values like those of Spec.Leads to the form of the order's class.
func (o *leadOrder) normalize(values []vector.Datum) []vector.Datum {
	if o.class != encodedLeads {
		return values
	}
	encoded := make([]vector.Datum, len(values))
	for i, d := range values {
		o.key = keys.Append(o.key[:0], o.typ, d)
		encoded[i].S = string(o.key)
	}
	slices.SortFunc(encoded, func(a, b vector.Datum) int { return cmp.Compare(a.S, b.S) })
	return slices.Compact(encoded)
}

// bytesOf returns bytes that compare like row i of v. They are valid until the next call.
func (o *leadOrder) bytesOf(v *vector.Vector, i int) []byte {
	if o.class == byteLeads {
		return v.Bytes(i)
	}
	o.key = keys.AppendRow(o.key[:0], o.typ, false, v, i)
	return o.key
}

// leadSearcher searches sorted rows of a chunk of the lead column, none of which is NULL.
type leadSearcher struct {
	order *leadOrder
	chunk *encoding.Chunk
	// packed searches without decoding. It can find values if hasKeys is set, and the ends of runs
	// if hasRuns is.
	packed           encoding.Searcher
	hasKeys, hasRuns bool
	// keyed is the value that keyOf was given last, and key the result.
	keyed *vector.Datum
	key   int64
}

// searcher returns a leadSearcher for rows [from, to) of a chunk. ok is false if one of them is NULL.
func (o *leadOrder) searcher(ch *encoding.Chunk, from, to int) (s leadSearcher, ok bool) {
	s.order, s.chunk = o, ch
	if o.class == integerLeads || o.class == byteLeads {
		s.packed, s.hasKeys = ch.Searcher(from, to)
		s.hasRuns = s.hasKeys
	} else if o.typ.ID != types.Interval { // its dictionary is not in the order of its values
		s.packed, s.hasRuns = ch.RunSearcher()
	}
	return s, s.hasKeys || ch.Kind() == vector.KindOf(o.typ) && !ch.HasNulls(from, to)
}

func (s *leadSearcher) bytesAt(row int) []byte {
	s.chunk.Decode(row, row+1, &s.order.one)
	return s.order.bytesOf(&s.order.one, 0)
}

// keyOf returns the key of a value. For text, that takes a search of the dictionary.
func (s *leadSearcher) keyOf(d *vector.Datum) int64 {
	if s.keyed != d {
		s.keyed, s.key = d, s.packed.Key(*d)
	}
	return s.key
}

// compare compares the value of a row with a normalized value.
func (s *leadSearcher) compare(row int, d *vector.Datum) int {
	switch {
	case s.hasKeys:
		return cmp.Compare(s.packed.At(row), s.keyOf(d))
	case s.order.class == wordLeads:
		return encoding.CompareWords(s.chunk.Word(row), d.W)
	}
	return bytes.Compare(s.bytesAt(row), []byte(d.S))
}

// atLeast returns the first of rows [from, to) whose value is not below d, or to.
func (s *leadSearcher) atLeast(from, to int, d *vector.Datum) int {
	if s.hasKeys {
		return s.packed.AtLeast(from, to, s.keyOf(d), to)
	}
	return from + sort.Search(to-from, func(i int) bool { return s.compare(from+i, d) >= 0 })
}

// atLeastNear is atLeast for a result that is probably near a row. The first steps of a binary search each miss the
// processor's cache, which this avoids.
func (s *leadSearcher) atLeastNear(from, to, guess int, d *vector.Datum) int {
	if guess < from || guess >= to {
		return s.atLeast(from, to, d)
	}
	if s.compare(guess, d) < 0 {
		return gallop(guess+1, to, func(row int) bool { return s.compare(row, d) >= 0 })
	}
	return guess - gallop(0, guess-from, func(back int) bool { return s.compare(guess-1-back, d) < 0 })
}

// above is atLeast for a value that is greater than d. It is fastest if that is near from.
func (s *leadSearcher) above(from, to int, d *vector.Datum) int {
	if s.hasKeys {
		return s.packed.Above(from, to, s.keyOf(d), from)
	}
	return gallop(from, to, func(row int) bool { return s.compare(row, d) > 0 })
}

// runEnd returns the first of rows [at, to) whose value is not that of row at, or to. It tries guess first.
func (s *leadSearcher) runEnd(at, to, guess int) int {
	if s.hasRuns {
		return s.packed.Above(at, to, s.packed.At(at), guess)
	}
	s.order.run = append(s.order.run[:0], s.bytesAt(at)...)
	differs := func(row int) bool { return !bytes.Equal(s.bytesAt(row), s.order.run) }
	if at++; at < guess && guess <= to && !differs(guess-1) {
		at = guess
	}
	return gallop(at, to, differs)
}

// gallop is a binary search of [from, to) whose cost depends only on the distance of the result from from.
func gallop(from, to int, isReached func(int) bool) int {
	step := 1
	for ; from+step <= to && !isReached(from+step-1); step *= 2 {
		from += step
	}
	return from + sort.Search(min(step-1, to-from), func(i int) bool { return isReached(from + i) })
}
