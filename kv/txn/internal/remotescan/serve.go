package remotescan

import (
	"context"
	"encoding/binary"
	"errors"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/txn/internal/localscan"
	"github.com/dejaq/fasti/meta/schema"
)

// This file is the site's end of a scan stream; stream.go is the coordinator's.
//
// The request is a mode, a read and a Spec. The site answers msgOpened when it has its snapshot,
// and then sends batches. After some rows it sends msgPaused and waits for any message, and each
// time it may send four times as many. So a query with LIMIT makes the site read little more than
// it needs, and a long scan needs few round trips.

const methodScan = "site.scan"

// scanMode says what a site sends.
type scanMode uint8

const (
	// sendRows: the columns of the Spec.
	sendRows scanMode = iota
	// sendSlices: the same in SliceOrder, with one slice in each window, so that the coordinator can
	// merge the sites. Each batch has the sort key of its slice.
	sendSlices
	// sendLocators: the entryColumns of the index entries, or of the rows in KeyOrder.
	sendLocators
)

// The first byte of a message from the site.
const (
	msgOpened = iota
	// msgBatch is followed by Morsel.Seq, Scan.Begun, a sort key and a block of rows.
	msgBatch
	msgPaused
)

// entryColumns returns the columns of sendLocators: the row's locator, its sort key, and how many
// bytes of that make the row's group (Order.Groups).
func entryColumns() []vector.Kind { return []vector.Kind{vector.Bytes, vector.Bytes, vector.Int64} }

// maxBurst bounds the rows between two pauses. The transport bounds the bytes in flight.
const maxBurst = 1 << 20

// locatorBatchBytes ends a batch of locators, whatever their number.
const locatorBatchBytes = 1 << 20

// ServeScan answers a request for a scan stream.
func (e *Env) ServeScan(ctx context.Context, request []byte, pipe wire.Pipe) (err error) {
	defer func() { err = Errors().Encode(err) }()
	defer e.SurvivePanic(&err)
	r := wire.NewReader(request)
	mode, visit, spec := scanMode(r.UintMax(uint64(sendLocators))), r.Bytes(), readSpec(r)
	if err := r.Done(); err != nil {
		return err
	}
	v, err := e.Visit(ctx, visit)
	if err != nil {
		return err
	}
	defer v.Close()
	v.scope.OnlyLocators, v.scope.SingleSlices = mode == sendLocators, mode == sendSlices
	sc, err := v.open(ctx, &spec)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, sc.Close()) }()
	out := scanSender{pipe: pipe, scan: sc, burst: vector.MaxRows}
	if spec.Order.By != read.NoOrder {
		out.burst = spec.Order.FirstRows()
	}
	if mode == sendLocators {
		return out.locators()
	}
	return out.rows(&spec, mode)
}

// scanSender sends the batches of a scan.
type scanSender struct {
	pipe wire.Pipe
	scan *localscan.Scan
	// sent counts the rows since the last pause, and burst is when the next is due.
	sent, burst int

	encoder vector.BlockEncoder
	message wire.Writer
}

func (s *scanSender) send(b *vector.Batch, seq uint64, sortKey []byte) error {
	w := &s.message
	w.B = append(w.B[:0], msgBatch)
	w.Uint(seq)
	w.Len(s.scan.Begun())
	w.Bytes(sortKey)
	w.B = s.encoder.Append(w.B, b)
	if err := s.pipe.Send(w.B); err != nil {
		return err
	}
	if s.sent += b.Len; s.sent < s.burst {
		return nil
	}
	s.sent, s.burst = 0, min(4*s.burst, maxBurst)
	if err := s.pipe.Send([]byte{msgPaused}); err != nil {
		return err
	}
	_, err := s.pipe.Recv()
	return err
}

func (s *scanSender) rows(spec *read.Spec, mode scanMode) (err error) {
	r, err := s.scan.OpenReader()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	if err := s.pipe.Send([]byte{msgOpened}); err != nil {
		return err
	}
	cols := make([]vector.Vector, len(spec.Columns))
	b := vector.Batch{}
	for i := range cols {
		b.Cols = append(b.Cols, &cols[i])
	}
	for {
		m, err := r.Next()
		if m == nil || err != nil {
			return err
		}
		b.Len = m.Rows()
		for i := range cols {
			if err := m.Decode(i, 0, b.Len, &cols[i]); err != nil {
				return err
			}
		}
		var sortKey []byte
		if mode == sendSlices {
			sortKey = sliceSortKey(r.Shard(), spec.Order)
		}
		if err := s.send(&b, m.Seq(), sortKey); err != nil {
			return err
		}
	}
}

// sliceSortKey returns bytes that ascend in the order in which a scan returns slices.
func sliceSortKey(shard schema.ShardID, o read.Order) []byte {
	const nullsFirst, times, nullsLast = 0, 1, 2
	switch {
	case shard.Partition == schema.NullPartition && o.NullsFirst:
		return []byte{nullsFirst}
	case shard.Partition == schema.NullPartition:
		return []byte{nullsLast}
	}
	start := uint64(shard.Start) ^ 1<<63
	if o.Desc {
		start = ^start
	}
	return binary.BigEndian.AppendUint64([]byte{times}, start)
}

func (s *scanSender) locators() (err error) {
	r, err := s.scan.OpenLocators()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	if err := s.pipe.Send([]byte{msgOpened}); err != nil {
		return err
	}
	batch := vector.NewBuilder(entryColumns()...)
	flush := func() error {
		if batch.Len() == 0 {
			return nil
		}
		defer batch.Reset()
		return s.send(batch.Batch(), 0, nil)
	}
	err = r.Each(func(locator, sortKey []byte, groupLen int) error {
		row := []vector.Datum{vector.StringDatum(string(locator)), vector.StringDatum(string(sortKey)), vector.IntDatum(int64(groupLen))}
		if err := batch.AppendDatums(row); err != nil || batch.Len() < min(s.burst-s.sent, vector.MaxRows) && batch.Used() < locatorBatchBytes {
			return err
		}
		return flush()
	})
	if err != nil {
		return err
	}
	return flush()
}
