package remotescan

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/meta/schema"
)

// batchSource returns the next rows of a part of a remote scan, or nil at its end. They are valid
// until the next call, and have their Seq set.
type batchSource func() (*vector.Batch, error)

// scan is a read.Scan whose rows come from sites. Each source is read by one reader.
type scan struct {
	sources    []batchSource
	nextSource atomic.Int64
	// origin explains the corruption that a fetch finds in a group that this node leads.
	origin read.Origin

	kept, known int
	begun       atomic.Int64
	lookedUp    bool

	ctx    context.Context
	cancel context.CancelFunc
	// pin is needed because rows may be fetched after later statements of the transaction have begun.
	pin       Pin
	closeOnce sync.Once

	mu      sync.Mutex // guards streams while the sites are opened
	streams []*siteStream
}

func (st *Statement) newScan(ctx context.Context, p *scanPlan) *scan {
	s := &scan{kept: p.kept, known: st.Local.View.ShardCount(p.point.Storage), pin: st.Coordinator.Pin()}
	s.origin = read.Origin{Host: st.Env.Local.Host, Table: p.spec.Table}
	s.ctx, s.cancel = context.WithCancel(ctx)
	return s
}

func (s *scan) Shards() (kept, known int) { return s.kept, s.known }

// Small reports true if a second reader would find no work.
func (s *scan) Small(int64) bool { return len(s.sources) <= 1 }

func (s *scan) Begun() int { return int(s.begun.Load()) }

// LookedUp reports whether the scan returns only rows in Spec.KeyRanges.
func (s *scan) LookedUp() bool { return s.lookedUp }

func (s *scan) Open() (read.Reader, error) { return &reader{scan: s}, nil }

func (s *scan) Close() error {
	s.closeOnce.Do(s.release)
	return nil
}

func (s *scan) release() {
	for _, stream := range s.streams {
		stream.stream.Close()
	}
	s.cancel()
	s.pin.Release()
}

// reader is the read.Reader of a scan.
type reader struct {
	scan   *scan
	source batchSource // nil between two sources
	morsel read.BatchMorsel
}

func (r *reader) Next() (read.Morsel, error) {
	for {
		if r.source == nil {
			i := r.scan.nextSource.Add(1) - 1
			if i >= int64(len(r.scan.sources)) {
				return nil, nil
			}
			r.source = r.scan.sources[i]
		}
		b, err := r.source()
		if err != nil {
			return nil, r.scan.origin.Explain(err)
		}
		if b != nil {
			r.morsel.Reset(b)
			return &r.morsel, nil
		}
		r.source = nil
	}
}

func (r *reader) Close() error { return nil }

// scanSites opens the scan of a plan at the sites.
func (st *Statement) scanSites(ctx context.Context, s *scan, p *scanPlan) (err error) {
	order := p.spec.Order
	if p.divisible {
		// One site that has everything can keep any order by itself.
		err := st.openStreams(s, p, sendRows, order.By != read.NoOrder)
		if !errors.Is(err, errScattered) {
			for i, stream := range s.streams {
				s.sources = append(s.sources, stream.numbered(uint64(i), order.By == read.NoOrder))
			}
			return err
		}
	}
	if p.divisible && order.By == read.SliceOrder {
		err = st.openStreams(s, p, sendSlices, false)
		s.sources = []batchSource{mergeSlices(s.streams)}
		return err
	}
	fetcher, err := st.newRowFetcher(ctx, p.spec.Table, p.spec.Columns)
	if err == nil {
		err = st.openStreams(s, p, sendLocators, false)
	}
	s.sources = []batchSource{s.fetchFrom(fetcher, mergeLocators(s.streams, order))}
	return err
}

func (st *Statement) openStreams(s *scan, p *scanPlan, mode scanMode, together bool) error {
	spec, kinds, network := p.spec, entryColumns(), st.Env.Router.Network()
	if mode != sendLocators {
		kinds = read.KindsOf(spec.Table, spec.Columns)
	}
	err := st.atSites(s.ctx, &p.point, p.groups, together, func(ctx context.Context, node schema.NodeID, request []byte) error {
		var w wire.Writer
		w.Uint(uint64(mode))
		w.Bytes(request)
		writeSpec(&w, &spec)
		stream, err := network.Stream(ctx, node, methodScan, w.B)
		if err != nil {
			return err
		}
		if message, err := stream.Recv(); err != nil || !bytes.Equal(message, []byte{msgOpened}) {
			stream.Close()
			return Errors().Decode(cmp.Or(err, wire.ErrCorrupt))
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.streams = append(s.streams, &siteStream{ctx: s.ctx, scan: s, node: node, stream: stream, decoder: vector.NewBlockDecoder(kinds...)})
		return nil
	})
	slices.SortStableFunc(s.streams, func(a, b *siteStream) int { return cmp.Compare(a.node, b.node) })
	return err
}

// fetchFrom returns a source of the rows of the locators that next yields, until it yields none.
func (s *scan) fetchFrom(f *rowFetcher, next func() ([][]byte, error)) batchSource {
	current := new(fetch)
	var seq uint64
	return func() (*vector.Batch, error) {
		for {
			if current.done() {
				locators, err := next()
				if len(locators) == 0 || err != nil {
					return nil, err
				}
				started, err := f.start(locators)
				if err != nil {
					return nil, err
				}
				current = started
			}
			rows := vector.NewBuilder(read.KindsOf(f.table, f.columns)...)
			count, err := current.next(s.ctx, rows)
			if err != nil {
				return nil, txnerr.WithTable(f.table, err)
			}
			if count > 0 {
				seq++
				return &vector.Batch{Len: count, Cols: rows.Columns(), Seq: seq - 1}, nil
			}
		}
	}
}
