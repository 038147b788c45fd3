package write

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/expr"
)

// stored reads rows as they are before they change, as far as the indexes of their
// table need them.
type stored struct {
	columns []int // ordinals that indexes have as keys; none without indexes
	inInput []int // as physical.Update.Old
	rows    *vector.Builder
	places  []uint32
	aligned vector.Window
	out     vector.Batch
}

func newStored(t *schema.Table, derived []expr.Expr) stored {
	var s stored
	need := make([]bool, len(t.Columns))
	for i := range t.Indexes {
		if t.Indexes[i].State == schema.IndexImplied {
			continue
		}
		for _, k := range t.Indexes[i].Keys {
			if k.Column >= 0 {
				need[k.Column] = true
			}
		}
	}
	for _, c := range expr.Columns(derived...) {
		need[c] = true
	}
	for c, n := range need {
		if n {
			s.columns = append(s.columns, c)
		}
	}
	s.also(t, t.RecordedColumns())
	return s
}

// also has columns read that no index needs.
func (s *stored) also(t *schema.Table, columns []int) {
	s.columns = slices.Compact(slices.Sorted(slices.Values(append(s.columns, columns...))))
	kinds := make([]vector.Kind, len(s.columns))
	for i, c := range s.columns {
		kinds[i] = vector.KindOf(t.Columns[c].Type)
	}
	s.rows = vector.NewBuilder(kinds...)
	s.out.Cols = make([]*vector.Vector, len(t.Columns))
}

// UseStored tells an Update or Delete where its input has stored values: see physical.Update.Old.
func (w *writer) UseStored(positions []int) { w.old.inInput = positions }

// of is read for a batch whose first column has the locators. It takes the values from the batch if
// that has them all.
func (s *stored) of(w *writer, b *vector.Batch) (*vector.Batch, error) {
	if s.inInput == nil || slices.ContainsFunc(s.columns, func(c int) bool { return s.inInput[c] < 0 }) {
		return s.read(w, b.Cols[0], b.Rows())
	}
	// The input may have more than the indexes need: the time column, for continuous aggregates.
	for c, at := range s.inInput {
		if at >= 0 {
			s.out.Cols[c] = b.Cols[at]
		}
	}
	s.out.Len, s.out.Sel = b.Len, b.Sel
	return w.before.Derive(w.q, &s.out)
}

// read returns the rows that locators name, row i of it being row i of them, with the
// columns that indexes need and nil for the others; nil without indexes. It is valid
// until the next call.
func (s *stored) read(w *writer, locators *vector.Vector, rows vector.Rows) (*vector.Batch, error) {
	if len(s.columns) == 0 && w.before.program == nil {
		return nil, nil
	}
	s.rows.Reset()
	if err := w.store.Fetch(w.q.Go, w.table, s.columns, locators, rows, s.rows); err != nil {
		return nil, err
	}
	cols := s.rows.Columns()
	if rows.Sel != nil {
		s.places = s.places[:0]
		for range rows.N {
			s.places = append(s.places, vector.NoRow)
		}
		for i, r := range rows.Sel {
			s.places[r] = uint32(i)
		}
		cols = s.aligned.Gather(cols, s.places).Cols
	}
	for i, c := range s.columns {
		s.out.Cols[c] = cols[i]
	}
	s.out.Len, s.out.Sel = rows.N, rows.Sel
	return w.before.Derive(w.q, &s.out)
}
