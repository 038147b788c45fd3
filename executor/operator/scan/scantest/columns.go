package scantest

import (
	"context"
	"sync/atomic"

	"github.com/dejaq/fasti/executor/operator/scan"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/meta/schema"
)

// Columns is a store of tables as batches made before, for benchmarks: a scan costs
// no more than handing them out. What is written goes to Mem, and is not read.
type Columns struct {
	*Mem
	// Tables are the flat batches of each table, whole and dense; column i is the
	// table's.
	Tables map[schema.TableID][]*vector.Batch
	// Times is how often a scan gives them, at least once.
	Times int
}

var _ scan.Store = (*Columns)(nil)

// Scan begins a scan of all rows.
func (c *Columns) Scan(_ context.Context, s read.Spec) (read.Scan, error) {
	return &columnsScan{columns: s.Columns, batches: c.Tables[s.Table.ID], times: max(c.Times, 1)}, nil
}

type columnsScan struct {
	columns []int
	batches []*vector.Batch
	times   int
	next    atomic.Int64
}

func (s *columnsScan) Shards() (kept, known int) { return len(s.batches), len(s.batches) }
func (s *columnsScan) Begun() int                { return len(s.batches) }
func (s *columnsScan) Small(int64) bool          { return false }
func (s *columnsScan) Close() error              { return nil }

func (s *columnsScan) Open() (read.Reader, error) {
	return &columnsReader{scan: s, parts: make([]vector.Scratch, len(s.columns))}, nil
}

// columnsReader is its own morsel.
type columnsReader struct {
	scan  *columnsScan
	seq   int64
	batch *vector.Batch
	parts []vector.Scratch
}

func (r *columnsReader) Next() (read.Morsel, error) {
	s := r.scan
	if r.seq = s.next.Add(1) - 1; r.seq >= int64(s.times*len(s.batches)) {
		return nil, nil
	}
	r.batch = s.batches[int(r.seq)%len(s.batches)]
	return r, nil
}

func (r *columnsReader) Close() error { return nil }
func (r *columnsReader) Rows() int    { return r.batch.Len }
func (r *columnsReader) Seq() uint64  { return uint64(r.seq) }

func (r *columnsReader) Times() (lo, hi int64, ok bool) { return 0, 0, false }
func (r *columnsReader) Bounds(int) (lo, hi vector.Datum, ok bool, err error) {
	return lo, hi, false, nil
}
func (r *columnsReader) Segment() (id segment.ID, ok bool)          { return id, false }
func (r *columnsReader) Sorted() bool                               { return false }
func (r *columnsReader) Dictionary(int) (*vector.Dictionary, error) { return nil, nil }

func (r *columnsReader) Decode(col, from, to int, out *vector.Vector) error {
	*out = *r.parts[col].Slice(r.batch.Cols[r.scan.columns[col]], from, to)
	return nil
}

func (r *columnsReader) DecodeSel(col int, rows []uint16, out *vector.Vector) error {
	*out = *r.parts[col].Select(r.batch.Cols[r.scan.columns[col]], rows)
	return nil
}
