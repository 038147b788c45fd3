package txn

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/kv/wire"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// batchSource returns the next rows of a part of a remote scan, or nil at its end. They are valid
// until the next call, and have their Seq set.
type batchSource func() (*vector.Batch, error)

// remoteScan is a scan whose rows come from sites. Each source is read by one Reader.
type remoteScan struct {
	sources []batchSource

	ctx    context.Context
	cancel context.CancelFunc
	// pin keeps the scan's versions from being collected. Rows may be fetched after later
	// statements of the transaction have begun.
	pin     Txn
	readers *readers

	mu      sync.Mutex // guards streams while the sites are opened
	streams []*siteStream
}

func (t *Txn) newRemoteScan(ctx context.Context) *remoteScan {
	s := &remoteScan{readers: &t.db.readers}
	s.ctx, s.cancel = context.WithCancel(ctx)
	s.readers.pin(&s.pin, t)
	return s
}

func (s *remoteScan) close() {
	for _, stream := range s.streams {
		stream.stream.Close()
	}
	s.cancel()
	s.readers.leave(&s.pin)
}

// scanSites opens the scan of a plan at the sites.
func (t *Txn) scanSites(ctx context.Context, p *scanPlan) (err error) {
	sc := p.scan
	s := t.newRemoteScan(ctx)
	defer func() {
		if sc.remote = s; err != nil {
			s.close()
		}
	}()
	order := sc.spec.Order
	if p.divisible {
		// One site that has everything can keep any order by itself.
		err := t.openStreams(s, p, sendRows, order.By != NoOrder)
		if !errors.Is(err, errScattered) {
			for i, stream := range s.streams {
				s.sources = append(s.sources, stream.numbered(uint64(i), order.By == NoOrder))
			}
			return err
		}
	}
	if p.divisible && order.By == SliceOrder {
		err = t.openStreams(s, p, sendSlices, false)
		s.sources = []batchSource{mergeSlices(s.streams)}
		return err
	}
	fetcher, err := t.newRowFetcher(ctx, sc.spec.Table, sc.spec.Columns)
	if err == nil {
		err = t.openStreams(s, p, sendLocators, false)
	}
	s.sources = []batchSource{s.fetchFrom(fetcher, mergeLocators(s.streams, order))}
	return err
}

func (t *Txn) openStreams(s *remoteScan, p *scanPlan, mode scanMode, together bool) error {
	spec, kinds := p.scan.spec, entryColumns()
	if len(spec.Leads) > 1 && t.view.Level() < cluster.LevelSeveralLeads {
		spec.Leads = nil // the sites then send all rows, which the caller filters anyway
	}
	if mode != sendLocators {
		kinds = kindsOf(spec.Table, spec.Columns)
	}
	err := t.atSites(s.ctx, &p.point, p.groups, together, func(ctx context.Context, node schema.NodeID, read []byte) error {
		var w wire.Writer
		w.Uint(uint64(mode))
		w.Bytes(read)
		spec.write(&w)
		stream, err := t.db.Network().Stream(ctx, node, methodScan, w.B)
		if err != nil {
			return err
		}
		if message, err := stream.Recv(); err != nil || !bytes.Equal(message, []byte{msgOpened}) {
			stream.Close()
			return Errors().Decode(cmp.Or(err, wire.ErrCorrupt))
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.streams = append(s.streams, &siteStream{ctx: s.ctx, scan: p.scan, node: node, stream: stream, decoder: vector.NewBlockDecoder(kinds...)})
		return nil
	})
	slices.SortStableFunc(s.streams, func(a, b *siteStream) int { return cmp.Compare(a.node, b.node) })
	return err
}

// siteStream is the coordinator's end of a scan at one site.
type siteStream struct {
	ctx     context.Context
	scan    *Scan
	node    schema.NodeID
	stream  wire.Stream
	decoder *vector.BlockDecoder

	// batch is the last one received, nil before the first and at the end. row is a position in it.
	batch   *vector.Batch
	sortKey []byte
	row     int
	begun   int64
}

// advance receives the next batch.
func (s *siteStream) advance() error {
	s.batch, s.row = nil, 0
	for {
		message, err := s.stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		r := wire.NewReader(message)
		kind := r.Uint()
		if err == nil && kind == msgPaused {
			if err = s.stream.Send(nil); err == nil {
				continue
			}
		}
		if err != nil {
			return s.failed(Errors().Decode(err))
		}
		seq, begun := r.Uint(), int64(r.Uint())
		if s.sortKey = r.Bytes(); kind != msgBatch || r.Err() != nil {
			return fmt.Errorf("%w: rows from node %d", wire.ErrCorrupt, s.node)
		}
		if s.batch, err = s.decoder.Decode(r.Rest()); err != nil {
			return fmt.Errorf("txn: rows from node %d: %w", s.node, err)
		}
		s.batch.Seq = seq
		s.scan.begun.Add(begun - s.begun)
		s.begun = begun
		return nil
	}
}

// failed returns the error of a stream that ended early. The statement must fail or run again,
// because its result would lack rows.
func (s *siteStream) failed(err error) error {
	switch {
	case s.ctx.Err() != nil:
		return context.Cause(s.ctx)
	case Misrouted(err):
		return fmt.Errorf("%w: the scan on node %d was interrupted: %s", ErrLost, s.node, err.Error())
	}
	return err
}

// numbered returns the stream as a source. With renumber, its batches get numbers that those of no
// other stream have.
func (s *siteStream) numbered(position uint64, renumber bool) batchSource {
	seq := position << 40
	return func() (*vector.Batch, error) {
		if err := s.advance(); err != nil || s.batch == nil {
			return nil, err
		}
		if renumber {
			s.batch.Seq, seq = seq, seq+1
		}
		return s.batch, nil
	}
}

// mergeSlices returns the batches of streams of sendSlices in order. Each slice is a stretch.
func mergeSlices(streams []*siteStream) batchSource {
	consumed := slices.Clone(streams) // whose batch has been passed on, or that have none yet
	var slice []byte
	var stretch uint64
	return func() (*vector.Batch, error) {
		for _, s := range consumed {
			if err := s.advance(); err != nil {
				return nil, err
			}
		}
		var first *siteStream
		for _, s := range streams {
			if s.batch != nil && (first == nil || bytes.Compare(s.sortKey, first.sortKey) < 0) {
				first = s
			}
		}
		if consumed = consumed[:0]; first == nil {
			return nil, nil
		}
		if slice != nil && !bytes.Equal(slice, first.sortKey) {
			stretch++
		}
		slice, consumed, first.batch.Seq = first.sortKey, append(consumed, first), stretch
		return first.batch, nil
	}
}

// mergeLocators returns a function that yields the locators of streams of sendLocators, in order
// and in ever larger portions. Without an order all sort keys are empty.
func mergeLocators(streams []*siteStream, o Order) func() ([][]byte, error) {
	const locatorColumn, keyColumn, groupColumn = 0, 1, 2
	streams = slices.Clone(streams)
	key := func(s *siteStream) []byte { return s.batch.Cols[keyColumn].Bytes(s.row) }
	want := vector.MaxRows
	if o.merges() {
		want = o.firstRows()
	}
	var group []byte // of the last row, nil before the first
	return func() (locators [][]byte, err error) {
		for len(locators) < want {
			var first *siteStream
			for _, s := range streams {
				if s.batch == nil || s.row == s.batch.Len {
					if err := s.advance(); err != nil {
						return nil, err
					}
				}
				if s.batch == nil {
					continue
				}
				if s.batch.Len == 0 {
					return nil, fmt.Errorf("%w: no locators from node %d", wire.ErrCorrupt, s.node)
				}
				if first == nil {
					first = s
				} else if c := bytes.Compare(key(s), key(first)); c != 0 && c < 0 != o.Desc {
					first = s
				}
			}
			if streams = slices.DeleteFunc(streams, func(s *siteStream) bool { return s.batch == nil }); first == nil {
				break
			}
			// Each site sends the first row of every group that it has, and only the very first is wanted.
			prefix := key(first)[:min(uint64(first.batch.Cols[groupColumn].Int(first.row)), uint64(len(key(first))))]
			if o.Groups == 0 || !o.merges() || group == nil || !bytes.Equal(prefix, group) {
				locators = append(locators, bytes.Clone(first.batch.Cols[locatorColumn].Bytes(first.row)))
				group = append([]byte{}, prefix...)
			}
			first.row++
		}
		want = min(4*want, vector.MaxRows)
		return locators, nil
	}
}

// fetchFrom returns a source of the rows of the locators that next yields, until it yields none.
func (s *remoteScan) fetchFrom(f *rowFetcher, next func() ([][]byte, error)) batchSource {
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
			rows := vector.NewBuilder(kindsOf(f.table, f.columns)...)
			count, err := current.next(s.ctx, rows)
			if errors.Is(err, errForgotten) {
				err = &PastError{Table: f.table}
			}
			if err != nil {
				return nil, err
			}
			if count > 0 {
				seq++
				return &vector.Batch{Len: count, Cols: rows.Columns(), Seq: seq - 1}, nil
			}
		}
	}
}

// nextRemote is Reader.next for a remote scan.
func (r *Reader) nextRemote() (*Morsel, error) {
	sources := r.scan.remote.sources
	for {
		if r.source == nil {
			i := int(r.scan.next.Add(1)) - 1
			if i >= len(sources) {
				r.scan.next.Store(int64(len(sources))) // no overflow by idle readers
				return nil, nil
			}
			r.source = sources[i]
		}
		b, err := r.source()
		if err != nil {
			return nil, err
		}
		if b == nil {
			r.source = nil
			continue
		}
		if len(r.m.slots) < len(b.Cols) {
			r.m.slots = make([]vector.Scratch, len(b.Cols))
		}
		r.m.batch, r.m.seq, r.m.table = b, b.Seq, nil
		return r.m, nil
	}
}
