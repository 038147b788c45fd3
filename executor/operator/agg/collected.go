package agg

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// collected is the partial state of a percentile or a DISTINCT call: the values of its argument. A
// group's values travel as one byte string. Each is little endian, or a length of 4 bytes and a text.
type collected struct {
	values groupLists[byte]
}

// groupLists holds a list of elements for each group.
type groupLists[T any] struct {
	elements []T
	runs     []run // in the order of elements
	groups   int
	starts   []int // of each group in elements, and then the end; nil until of is called
}

// run says that the elements before end, and after the previous run, belong to a group.
type run struct {
	group uint32
	end   int
}

// assign gives a group the elements up to end that have no group yet.
func (l *groupLists[T]) assign(group uint32, end int) {
	if n := len(l.runs); n > 0 && l.runs[n-1].group == group {
		l.runs[n-1].end = end
	} else {
		l.runs = append(l.runs, run{group, end})
	}
}

// extend makes room for width elements for each selected row, gives them to the rows' groups, and returns them.
func (l *groupLists[T]) extend(gids []uint32, sel []uint16, width int) []T {
	from, current := len(l.elements), group(gids, sel[0])
	for i := 1; gids != nil && i < len(sel); i++ {
		if g := gids[sel[i]]; g != current {
			l.assign(current, from+i*width)
			current = g
		}
	}
	l.elements = grow(l.elements, from+len(sel)*width)
	l.assign(current, len(l.elements))
	return l.elements[from:]
}

// of returns the elements of a group. None may be added afterwards.
func (l *groupLists[T]) of(group int) []T {
	if l.starts == nil {
		l.sortByGroup()
	}
	return l.elements[l.starts[group]:l.starts[group+1]]
}

func (l *groupLists[T]) sortByGroup() {
	l.starts = make([]int, l.groups+1)
	from := 0
	for _, r := range l.runs {
		l.starts[r.group+1] += r.end - from
		from = r.end
	}
	for g := range l.groups {
		l.starts[g+1] += l.starts[g]
	}
	if slices.IsSortedFunc(l.runs, func(a, b run) int { return cmp.Compare(a.group, b.group) }) {
		return
	}
	sorted, next := make([]T, len(l.elements)), slices.Clone(l.starts)
	from = 0
	for _, r := range l.runs {
		next[r.group] += copy(sorted[next[r.group]:], l.elements[from:r.end])
		from = r.end
	}
	l.elements = sorted
}

// bytes returns the memory of the lists, including what sortByGroup needs.
func (l *groupLists[T]) bytes(width int) int64 {
	n := size(l.elements, width) + size(l.runs, 16) + 16*int64(l.groups)
	if len(l.runs) > 1 {
		n += int64(len(l.elements) * width)
	}
	return n
}

// reset empties the lists and keeps their memory.
func (l *groupLists[T]) reset() { *l = groupLists[T]{elements: l.elements[:0], runs: l.runs[:0]} }

func (c *collected) resize(groups int) { c.values.groups = groups }

func (c *collected) update(gids []uint32, args []*vector.Vector, sel []uint16) error {
	l, v, le := &c.values, args[0], binary.LittleEndian
	switch v.Kind {
	case vector.Int32:
		out := l.extend(gids, sel, 4)
		for i, r := range sel {
			le.PutUint32(out[4*i:], uint32(v.I32[r]))
		}
	case vector.Int64:
		out := l.extend(gids, sel, 8)
		for i, r := range sel {
			le.PutUint64(out[8*i:], uint64(v.I64[r]))
		}
	case vector.Float64:
		out := l.extend(gids, sel, 8)
		for i, r := range sel {
			le.PutUint64(out[8*i:], math.Float64bits(v.F64[r]))
		}
	case vector.Word128:
		out := l.extend(gids, sel, 16)
		for i, r := range sel {
			le.PutUint64(out[16*i:], v.W128[r][0])
			le.PutUint64(out[16*i+8:], v.W128[r][1])
		}
	default:
		for _, r := range sel {
			l.elements = append(le.AppendUint32(l.elements, v.Spans[r].Len), v.Bytes(int(r))...)
			l.assign(group(gids, r), len(l.elements))
		}
	}
	return nil
}

func (c *collected) partials() []vector.Kind { return []vector.Kind{vector.Bytes} }

func (c *collected) partial(from, to int, out []column) {
	for g := from; g < to; g++ {
		out[0].setText(g-from, append(out[0].arena(), c.values.of(g)...))
	}
}

// merge is not used: call.mergeValues unpacks the values, so that they pass the test of DISTINCT.
func (c *collected) merge([]uint32, []*vector.Vector, []uint16) error { return misuse("merge") }

func (c *collected) final(int, int, *column) error { return misuse("finalize") }

func (c *collected) bytes() int64 { return c.values.bytes(1) }

func misuse(verb string) error {
	return sqlerr.New(sqlerr.InternalError, "cannot %s the collected values of an aggregate", verb)
}

// unpack appends the values in arena[from:to] to v, which shares that arena, until it has
// vector.MaxRows. It returns where it has stopped, which is from if the first value is incomplete.
func unpack(v *vector.Vector, from, to int) int {
	le, packed, room := binary.LittleEndian, v.Arena[from:to], vector.MaxRows
	n := v.Len
	switch v.Kind {
	case vector.Int32:
		for ; n < room && len(packed) >= 4; n, packed = n+1, packed[4:] {
			v.I32[n] = int32(le.Uint32(packed))
		}
	case vector.Int64:
		for ; n < room && len(packed) >= 8; n, packed = n+1, packed[8:] {
			v.I64[n] = int64(le.Uint64(packed))
		}
	case vector.Float64:
		for ; n < room && len(packed) >= 8; n, packed = n+1, packed[8:] {
			v.F64[n] = math.Float64frombits(le.Uint64(packed))
		}
	case vector.Word128:
		for ; n < room && len(packed) >= 16; n, packed = n+1, packed[16:] {
			v.W128[n] = [2]uint64{le.Uint64(packed), le.Uint64(packed[8:])}
		}
	default:
		for ; n < room && len(packed) >= 4 && int(le.Uint32(packed)) <= len(packed)-4; n++ {
			v.Spans[n] = vector.Span{Off: uint32(to - len(packed) + 4), Len: le.Uint32(packed)}
			packed = packed[4+v.Spans[n].Len:]
		}
	}
	v.Len = n
	return to - len(packed)
}

// unpacker turns the partial states of a collected back into rows.
type unpacker struct {
	values column
	gids   []uint32
}

// makeRoom makes u large enough for one batch of the values in some partial states.
func (u *unpacker) makeRoom(kind vector.Kind, states *vector.Vector, sel []uint16) {
	const leastBytes = 4 // of one value
	rows := 0
	for _, r := range sel {
		rows += int(states.Spans[r].Len) / leastBytes
	}
	if rows = min(max(rows, 1), vector.MaxRows); rows > len(u.gids) {
		u.gids = make([]uint32, min(2*rows, vector.MaxRows))
		u.values.reset(kind, len(u.gids))
	}
}

// mergeValues adds the values in the selected partial states to a call, as if they were its input rows.
func (c *call) mergeValues(gids []uint32, states *vector.Vector, sel []uint16) error {
	if c.unpacker == nil {
		c.unpacker = new(unpacker)
	}
	c.unpacker.makeRoom(vector.KindOf(c.inputs[0]), states, sel)
	v, groups := &c.unpacker.values.v, c.unpacker.gids
	if v.Len, v.Arena = 0, states.Arena; gids == nil {
		groups = nil
	}
	add := func() error {
		defer func() { v.Len = 0 }()
		c.cache.reset()
		return c.add(groups, hash.Runs{}, []*vector.Vector{v}, vector.Rows{N: v.Len}, &c.cache)
	}
	for _, r := range sel {
		for at, end := int(states.Spans[r].Off), int(states.Spans[r].Off+states.Spans[r].Len); at < end; {
			first := v.Len
			if at = unpack(v, at, end); v.Len == first {
				return misuse("decode")
			}
			if vector.Fill(c.unpacker.gids[first:v.Len], group(gids, r)); v.Len < vector.MaxRows {
				continue
			}
			if err := add(); err != nil {
				return err
			}
		}
	}
	return add()
}

// hasCollectedEnough reports whether a partial aggregation should return its groups now, so that their
// lists of values stay short. The values must outweigh the groups, which may be returned many times.
func (a *Aggregate) hasCollectedEnough() bool {
	return slices.ContainsFunc(a.calls, func(c *call) bool {
		s, ok := c.state.(*collected)
		if !ok {
			return false
		}
		bytes := len(s.values.elements)
		return bytes >= a.q.TextBudget/8 && (c.seen == nil || bytes >= 32*a.groups)
	})
}
