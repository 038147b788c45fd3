package array

import (
	"cmp"
	"math"
	"slices"

	"github.com/dejaq/fasti/executor/eval/builtin/compare"
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// bindMakeRecord is ROW(…), a kernel that takes NULL.
func bindMakeRecord(s kernel.Site) kernel.Func {
	return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		for _, r := range rows.Selection() {
			i := int(r)
			at := len(out.Arena)
			out.Arena = nested.AppendRecord(out.Arena, len(args))
			for k, v := range args {
				out.Arena = nested.AppendField(out.Arena, s.Args[k].ID, kernel.Peek(v, i))
			}
			kernel.EndValue(out, i, at)
		}
		return nil
	}
}

// recordField is field n, from 0, of a record: (x).f.
func recordField(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	for _, r := range rows.Selection() {
		i := int(r)
		rec, err := kernel.RecordAt(args[0], i)
		if err != nil {
			return err
		}
		var d vector.Datum
		for range args[1].Int(i) + 1 {
			if _, d, err = rec.Next(); err != nil {
				return kernel.CorruptRecord()
			}
		}
		kernel.SetDatum(out, i, rows.N, d)
	}
	return nil
}

// recordOrder is record_cmp: by field, NULL last. Records of unlike columns do
// not compare (42804).
type recordOrder struct {
	orders map[types.ID]func(a, b vector.Datum) int
	// image: fields are the same only when they are stored alike, as 1.0 and 1.00 are not.
	image bool
}

func (o *recordOrder) compare(a, b nested.Record) (int, error) {
	for k := 1; k <= min(a.Len(), b.Len()); k++ {
		ta, x, err := a.Next()
		if err != nil {
			return 0, kernel.CorruptRecord()
		}
		tb, y, err := b.Next()
		if err != nil {
			return 0, kernel.CorruptRecord()
		}
		if ta != tb {
			return 0, sqlerr.New(sqlerr.DatatypeMismatch, "cannot compare dissimilar column types %s and %s at record column %d", types.Of(ta), types.Of(tb), k)
		}
		switch {
		case x.Null && y.Null:
			continue
		case x.Null:
			return 1, nil
		case y.Null:
			return -1, nil
		}
		order := o.orders[ta]
		if order == nil {
			if order = compareImages; !o.image {
				order = datumOrder(types.Of(ta))
			}
			o.orders[ta] = order
		}
		if c := order(x, y); c != 0 {
			return c, nil
		}
	}
	if a.Len() != b.Len() {
		return 0, sqlerr.New(sqlerr.DatatypeMismatch, "cannot compare record types with different numbers of columns")
	}
	return 0, nil
}

// compareImages orders two values of a type by how they are stored: numbers as if they had no
// sign, texts by their bytes. PostgreSQL's order is the same but for types whose bytes differ
// from ours, as those of numeric.
func compareImages(a, b vector.Datum) int {
	return cmp.Or(
		cmp.Compare(uint64(a.I), uint64(b.I)), cmp.Compare(math.Float64bits(a.F), math.Float64bits(b.F)),
		slices.Compare(a.W[:], b.W[:]), cmp.Compare(a.S, b.S),
	)
}

// bindCompareRecords is a comparison of two records: with image, *= and its like.
func bindCompareRecords(op compare.Op, image bool) func(kernel.Site) kernel.Func {
	return func(kernel.Site) kernel.Func {
		order := recordOrder{orders: map[types.ID]func(a, b vector.Datum) int{}, image: image}
		return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
			for _, r := range rows.Selection() {
				i := int(r)
				a, err := kernel.RecordAt(args[0], i)
				if err != nil {
					return err
				}
				b, err := kernel.RecordAt(args[1], i)
				if err != nil {
					return err
				}
				c, err := order.compare(a, b)
				if err != nil {
					return err
				}
				kernel.SetBit(out, i, op.Holds(c))
			}
			return nil
		}
	}
}

// bindRecordIsNull is x IS [NOT] NULL of a record: whether all fields are NULL,
// or none is. It takes NULL.
func bindRecordIsNull(not bool) func(kernel.Site) kernel.Func {
	return func(kernel.Site) kernel.Func {
		return func(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
			for _, r := range rows.Selection() {
				i := int(r)
				if args[0].IsNull(i) {
					kernel.SetBit(out, i, !not)
					continue
				}
				rec, err := kernel.RecordAt(args[0], i)
				if err != nil {
					return err
				}
				all := true
				for range rec.Len() {
					_, d, err := rec.Next()
					if err != nil {
						return kernel.CorruptRecord()
					}
					all = all && d.Null != not
				}
				kernel.SetBit(out, i, all)
			}
			return nil
		}
	}
}
