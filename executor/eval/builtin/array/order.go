package array

import (
	"bytes"
	"slices"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// OrderEntries returns the functions that reorder the first dimension of an array.
func OrderEntries() kernel.Table {
	return kernel.Table{
		"array_sort(anyarray)":           reorder(sortItems),
		"array_sort(anyarray,bool)":      reorder(sortItems),
		"array_sort(anyarray,bool,bool)": reorder(sortItems),
		"array_shuffle(anyarray)":        reorder(sampleItems),
		"array_sample(anyarray,int4)":    reorder(sampleItems),
		"array_reverse(anyarray)": reorder(func(_ *kernel.Env, x items, _ []vector.Datum) ([]int, error) {
			slices.Reverse(x.order)
			return x.order, nil
		}),
	}
}

// items is an array as a list of elements, or of subarrays if it has several dimensions.
type items struct {
	array nested.Array
	elem  types.Type
	// order has the numbers of all items, and each item has width elements.
	order []int
	width int
}

// itemBytes is about the memory that sorting needs for each item, apart from its value.
const itemBytes = 64

// reorder is the entry of a function whose result has the items that choose returns.
func reorder(choose func(e *kernel.Env, x items, options []vector.Datum) ([]int, error)) kernel.Entry {
	return kernel.BoundDatums(func(s kernel.Site) kernel.DatumFunc {
		return func(e *kernel.Env, args []vector.Datum) (_ vector.Datum, err error) {
			x := items{elem: s.Args[0].Elem()}
			if x.array, err = nested.PeekArray(args[0].S); err != nil {
				return vector.NullDatum, sqlerr.New(sqlerr.DataCorrupted, "corrupt array value")
			}
			dims := slices.Clone(x.array.Dims())
			if len(dims) > 0 {
				if err := e.Charge(int(dims[0].Len)*itemBytes + 2*len(args[0].S)); err != nil {
					return vector.NullDatum, err
				}
				x.order, x.width = make([]int, dims[0].Len), x.array.Len()/int(dims[0].Len)
			}
			for i := range x.order {
				x.order[i] = i
			}
			chosen, err := choose(e, x, args[1:])
			if err != nil {
				return vector.NullDatum, err
			}
			var b nested.Builder
			e.StartArray(&b, vector.KindOf(x.elem))
			for _, item := range chosen {
				for k := range x.width {
					b.Append(x.array.Peek(item*x.width + k))
				}
			}
			if len(chosen) > 0 && s.Sig.Name == "array_sample" {
				dims[0] = nested.Dim{Len: int32(len(chosen)), Lower: 1}
			}
			return vector.StringDatum(string(b.AppendTo(nil, dims...))), nil
		}
	})
}

// sortItems takes the options descending and nulls_first.
func sortItems(_ *kernel.Env, x items, options []vector.Datum) ([]int, error) {
	if x.elem.ID == types.JSON || x.elem.ID == types.JSONPath {
		return nil, sqlerr.New(sqlerr.UndefinedFunction, "could not identify a comparison function for type %s", x.elem)
	}
	descending := len(options) > 0 && options[0].I != 0
	const nullBefore, notNull, nullAfter = 0, 1, 2
	null := byte(nullAfter) // in ascending order
	if len(options) > 1 && (options[1].I != 0) != descending && len(x.array.Dims()) == 1 {
		null = nullBefore
	}
	keys := make([][]byte, len(x.order))
	for i := range x.array.Len() {
		if key := &keys[i/x.width]; x.array.IsNull(i) {
			*key = append(*key, null)
		} else {
			*key = appendDatumKey(append(*key, notNull), x.elem, x.array.Peek(i))
		}
	}
	slices.SortStableFunc(x.order, func(a, b int) int {
		if descending {
			a, b = b, a
		}
		return bytes.Compare(keys[a], keys[b])
	})
	return x.order, nil
}

// sampleItems takes the size of the sample as an option. Without it, it shuffles all items.
func sampleItems(e *kernel.Env, x items, options []vector.Datum) ([]int, error) {
	n := len(x.order)
	if len(options) > 0 {
		if n = int(options[0].I); n < 0 || n > len(x.order) {
			return nil, sqlerr.New(sqlerr.InvalidParameterValue, "sample size must be between 0 and %d", len(x.order))
		}
	}
	e.Random().Shuffle(len(x.order), func(a, b int) { x.order[a], x.order[b] = x.order[b], x.order[a] })
	return x.order[:n], nil
}
