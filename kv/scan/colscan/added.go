package colscan

import (
	"errors"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/mvcc"
)

// errTooMany ends a search that has found more changes than are kept.
var errTooMany = errors.New("txn: too many changes over a segment")

// addedRows converts the row versions that lie over a segment to columns, which scans read far faster.
type addedRows struct {
	rows     *mvcc.Scanner
	m        mvcc.Morsel
	cols     []vector.Vector
	builder  *vector.Builder // has all columns of the table
	maxBytes int64
}

func newAddedRows(s *Scan) (*addedRows, error) {
	rows, err := mvcc.NewScanner(s.Snap, s.Codec, s.At, true)
	if err != nil {
		return nil, err
	}
	kinds := make([]vector.Kind, len(s.Spec.Table.Columns))
	for i := range kinds {
		kinds[i] = vector.KindOf(s.Codec.Table().Columns[i].Type)
	}
	return &addedRows{
		rows: rows, cols: make([]vector.Vector, len(kinds)), builder: vector.NewBuilder(kinds...),
		maxBytes: min(changesMost, s.Env.Changes.share.Limit()),
	}, nil
}

// close may be called on nil.
func (a *addedRows) close() error {
	if a == nil {
		return nil
	}
	return a.rows.Close()
}

func (a *addedRows) append(locator, value []byte) error {
	if err := a.rows.Add(&a.m, locator, value); err != nil || !a.m.Full() {
		return err
	}
	return a.flush()
}

// flush moves the rows of the morsel to the builder, or returns errTooMany.
func (a *addedRows) flush() error {
	b := vector.Batch{Len: a.m.Rows()}
	if b.Len == 0 {
		return nil
	}
	for o := range a.cols {
		if err := a.m.Decode(o, 0, b.Len, &a.cols[o]); err != nil {
			return err
		}
		b.Cols = append(b.Cols, &a.cols[o])
	}
	defer a.m.Reset()
	if a.builder.Bytes() > a.maxBytes {
		return errTooMany
	}
	return a.builder.Append(&b)
}
