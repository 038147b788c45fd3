package localscan

import (
	"sync/atomic"

	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
)

// rowScan is a read.Scan of at most one row, which has been looked up already.
type rowScan struct {
	origin         read.Origin
	codec          *mvcc.Codec
	columns        []int
	locator, value []byte
	known          int
	listed         bool // the key came from Spec.KeyRanges
	// taken means that a reader has returned the row.
	taken atomic.Bool
}

// NewRowScan returns a scan of the row with a locator and a value. The value is empty if there is
// no such row, and the locator is nil if there is not even a shard for it.
func (sn *Snapshot) NewRowScan(spec *read.Spec, codec *mvcc.Codec, locator, value []byte) read.Scan {
	s := &rowScan{
		origin: read.Origin{Host: sn.Env.Host, Table: spec.Table}, codec: codec, columns: spec.Columns,
		locator: locator, value: value, known: sn.View.ShardCount(spec.Table.Storage()), listed: spec.KeyRanges != nil,
	}
	if locator != nil {
		s.origin.First = ShardOfKey(locator)
		s.origin.Last = s.origin.First
	}
	return s
}

func (s *rowScan) Shards() (kept, known int) { return min(len(s.locator), 1), s.known }

func (s *rowScan) Small(int64) bool { return true }

// LookedUp is Scan.LookedUp.
func (s *rowScan) LookedUp() bool { return s.listed }

func (s *rowScan) Begun() int {
	if s.taken.Load() {
		return 1
	}
	return 0
}

func (s *rowScan) Open() (read.Reader, error) { return &rowScanReader{scan: s}, nil }

func (s *rowScan) Close() error { return nil }

// rowScanReader returns the row of a rowScan, if it is the first reader to ask for it.
type rowScanReader struct {
	scan   *rowScan
	morsel *versionMorsel // nil unless the reader has the row
}

func (r *rowScanReader) String() string { return "one key" }

func (r *rowScanReader) Next() (read.Morsel, error) {
	s := r.scan
	if len(s.value) == 0 || s.taken.Swap(true) {
		return nil, nil
	}
	r.morsel = newMorsel(&s.origin, s.columns)
	return r.morsel.orNil(s.origin.Explain(r.morsel.rows.Single(s.codec, s.locator, s.value)))
}

func (r *rowScanReader) Close() error {
	if r.morsel != nil {
		r.morsel.release()
		r.morsel = nil
	}
	return nil
}
