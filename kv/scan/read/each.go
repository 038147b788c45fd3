package read

import (
	"cmp"
	"context"
	"errors"
	"math"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// Scanner opens scans. A transaction is one.
type Scanner interface {
	Scan(context.Context, Spec) (Scan, error)
}

// Whole returns the Spec of all rows and columns of a table, followed by the extra columns.
func Whole(t *schema.Table, extra ...int) Spec {
	columns := make([]int, len(t.Columns), len(t.Columns)+len(extra))
	for i := range columns {
		columns[i] = i
	}
	return Spec{Table: t, Columns: append(columns, extra...), Lo: math.MinInt64, Hi: math.MaxInt64, Nulls: true}
}

// EachMorsel runs a scan with one Reader, and calls f with each morsel that has rows. It is meant for long
// work, and so lets short statements go first.
func EachMorsel(ctx context.Context, from Scanner, spec Spec, f func(Morsel) error) (err error) {
	scan, err := from.Scan(ctx, spec)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, scan.Close()) }()
	reader, err := scan.Open()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, reader.Close()) }()
	for {
		if err := cmp.Or(context.Cause(ctx), admission.Pace(ctx)); err != nil {
			return err
		}
		m, err := reader.Next()
		if m == nil || err != nil {
			return err
		}
		if m.Rows() == 0 {
			continue
		}
		if err := f(m); err != nil {
			return err
		}
	}
}

// EachBatch is EachMorsel with all columns decoded. A batch is valid until f returns.
func EachBatch(ctx context.Context, from Scanner, spec Spec, f func(*vector.Batch) error) error {
	columns := make([]vector.Vector, len(spec.Columns))
	return EachMorsel(ctx, from, spec, func(m Morsel) error {
		b := &vector.Batch{Len: m.Rows()}
		for i := range columns {
			if err := m.Decode(i, 0, b.Len, &columns[i]); err != nil {
				return err
			}
			b.Cols = append(b.Cols, &columns[i])
		}
		return f(b)
	})
}
