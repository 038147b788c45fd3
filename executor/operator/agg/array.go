package agg

import (
	"math"
	"slices"
	"unsafe"

	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// arrayAgg is array_agg: the values of a group in order of arrival, NULL among
// them. Of arrays it makes one with a dimension more (stack). A partial state is
// an array of the values.
type arrayAgg struct {
	kind   vector.Kind // of the values
	stack  bool
	groups []itemList
	items  pages[item]
	texts  texts
	to     nested.Builder
}

// itemList is a list of items, by their places plus one; 0 is none.
type itemList struct{ head, tail uint32 }

// item is one value.
type item struct {
	word [2]uint64 // of a fixed width, or the place of a text
	next uint32    // place plus one, 0 at the end
	null bool
}

func newArrayAgg(arg types.Type) *arrayAgg {
	return &arrayAgg{kind: vector.KindOf(arg), stack: arg.ID.IsArray()}
}

func (a *arrayAgg) resize(groups int) { a.groups = grow(a.groups, groups) }

func (a *arrayAgg) update(gids []uint32, args []*vector.Vector, sel []uint16) error {
	for _, r := range sel {
		d := vector.Datum{Null: true}
		if !args[0].IsNull(int(r)) {
			d = peek(args[0], int(r))
		}
		if a.stack {
			if err := a.check(group(gids, r), d); err != nil {
				return err
			}
		}
		if err := a.add(group(gids, r), d); err != nil {
			return err
		}
	}
	return nil
}

// peek returns row i of v; its S aliases v.
func peek(v *vector.Vector, i int) vector.Datum {
	if v.Kind != vector.Bytes {
		return vector.At(v, i)
	}
	b := v.Bytes(i)
	return vector.StringDatum(unsafe.String(unsafe.SliceData(b), len(b)))
}

// check refuses an array that does not lie upon those of its group.
func (a *arrayAgg) check(g uint32, d vector.Datum) error {
	if d.Null {
		return sqlerr.New(sqlerr.NullValueNotAllowed, "cannot accumulate null arrays")
	}
	x, err := nested.OpenArray([]byte(d.S))
	if err != nil {
		return err
	}
	switch head := a.groups[g].head; {
	case x.Len() == 0 && head == 0:
		return sqlerr.New(sqlerr.ArraySubscriptError, "cannot accumulate empty arrays")
	case len(x.Dims()) == nested.MaxDims:
		return value.TooManyDims(nested.MaxDims + 1)
	case head != 0:
		first, err := nested.OpenArray(a.texts.get(textAt(a.items.at(head - 1).word)))
		if err != nil {
			return err
		}
		if !slices.Equal(first.Dims(), x.Dims()) {
			return sqlerr.New(sqlerr.ArraySubscriptError, "cannot accumulate arrays of different dimensionality")
		}
	}
	return nil
}

func (a *arrayAgg) add(g uint32, d vector.Datum) error {
	if a.items.n == math.MaxUint32 {
		return vector.ErrTooLarge
	}
	it := item{null: d.Null}
	switch a.kind {
	case vector.Bytes:
		t, err := a.texts.add(unsafe.Slice(unsafe.StringData(d.S), len(d.S)))
		if err != nil {
			return err
		}
		it.word = t.word()
	case vector.Float64:
		it.word[0] = math.Float64bits(d.F)
	case vector.Word128:
		it.word = d.W
	default:
		it.word[0] = uint64(d.I)
	}
	a.items.add(it)
	place := uint32(a.items.n)
	if l := &a.groups[g]; l.head == 0 {
		*l = itemList{place, place}
	} else {
		a.items.at(l.tail - 1).next = place
		l.tail = place
	}
	return nil
}

func (a *arrayAgg) datum(it *item) vector.Datum {
	if it.null {
		return vector.NullDatum
	}
	switch a.kind {
	case vector.Bytes:
		b := a.texts.get(textAt(it.word))
		return vector.StringDatum(unsafe.String(unsafe.SliceData(b), len(b)))
	case vector.Float64:
		return vector.FloatDatum(math.Float64frombits(it.word[0]))
	case vector.Word128:
		return vector.WordDatum(it.word)
	}
	return vector.IntDatum(int64(it.word[0]))
}

func (a *arrayAgg) partials() []vector.Kind { return []vector.Kind{vector.Bytes} }

func (a *arrayAgg) partial(from, to int, out []column) {
	for g := from; g < to; g++ {
		if a.groups[g].head == 0 {
			out[0].setNull(g - from)
			continue
		}
		a.collect(g, &out[0])
		out[0].setText(g-from, a.to.AppendTo(out[0].arena()))
	}
}

// collect puts the values of a group, which go to out, into a.to.
func (a *arrayAgg) collect(g int, out *column) {
	a.to.Progress = out.progress
	a.to.Reset(a.kind)
	for p := a.groups[g].head; p != 0 && out.err == nil; {
		it := a.items.at(p - 1)
		a.to.Append(a.datum(it))
		p = it.next
	}
}

func (a *arrayAgg) merge(gids []uint32, in []*vector.Vector, sel []uint16) error {
	for _, r := range sel {
		if in[0].IsNull(int(r)) {
			continue
		}
		values, err := nested.OpenArray(in[0].Bytes(int(r)))
		if err != nil {
			return err
		}
		for i := range values.Len() {
			d := values.Peek(i)
			if a.stack {
				if err := a.check(group(gids, r), d); err != nil {
					return err
				}
			}
			if err := a.add(group(gids, r), d); err != nil {
				return err
			}
		}
	}
	return nil
}

func (a *arrayAgg) final(from, to int, out *column) error {
	for g := from; g < to; g++ {
		switch {
		case a.groups[g].head == 0:
			out.setNull(g - from)
		case a.stack:
			if err := a.stacked(g, g-from, out); err != nil {
				return err
			}
		default:
			a.collect(g, out)
			out.setText(g-from, a.to.AppendTo(out.arena()))
		}
	}
	return nil
}

// stacked writes the array of the arrays of a group.
func (a *arrayAgg) stacked(g, row int, out *column) error {
	var dims []nested.Dim
	a.to.Progress = out.progress
	for p := a.groups[g].head; p != 0 && out.err == nil; {
		it := a.items.at(p - 1)
		p = it.next
		x, err := nested.OpenArray(a.texts.get(textAt(it.word)))
		if err != nil {
			return err
		}
		if dims == nil {
			a.to.Reset(x.Kind)
			dims = append([]nested.Dim{{Lower: 1}}, x.Dims()...)
		}
		dims[0].Len++
		for i := range x.Len() {
			a.to.AppendElement(&x, i)
		}
		if a.to.Len() > nested.MaxElements {
			return value.TooManyElements()
		}
	}
	out.setText(row, a.to.AppendTo(out.arena(), dims...))
	return nil
}

func (a *arrayAgg) keeps() *texts { return &a.texts }

func (a *arrayAgg) bytes() int64 {
	return size(a.groups, 8) + int64(a.items.room)*int64(unsafe.Sizeof(item{})) + int64(a.texts.room)
}
