package array

import (
	"sort"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// bindWidthBucketArray is width_bucket over an ascending array of lower bounds: how
// many of them are not above the value. Errors: 22004 for a NULL among them,
// 2202E for an array of more than one dimension.
func bindWidthBucketArray(s kernel.Site) kernel.Func {
	elem := s.Args[0]
	if elem.ID == types.JSON || elem.ID == types.JSONPath {
		return func(*kernel.Env, *vector.Vector, []*vector.Vector, vector.Rows) error {
			return sqlerr.New(sqlerr.UndefinedFunction, "could not identify a comparison function for type %s", elem.Plain())
		}
	}
	order := datumOrder(elem)
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		for _, r := range rows.Selection() {
			i := int(r)
			bounds, err := kernel.ArrayAt(args[1], i)
			if err != nil {
				return err
			}
			switch {
			case len(bounds.Dims()) > 1:
				return sqlerr.New(sqlerr.ArraySubscriptError, "thresholds must be one-dimensional array")
			case bounds.HasNulls():
				return sqlerr.New(sqlerr.NullValueNotAllowed, "thresholds array must not contain NULLs")
			}
			x := kernel.Peek(args[0], i)
			out.I32[i] = int32(sort.Search(bounds.Len(), func(k int) bool { return order(bounds.Peek(k), x) > 0 }))
		}
		return nil
	}
}
