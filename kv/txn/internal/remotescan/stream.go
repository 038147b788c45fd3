package remotescan

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/meta/schema"
)

// siteStream is the coordinator's end of a scan at one site.
type siteStream struct {
	ctx     context.Context
	scan    *scan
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
		return fmt.Errorf("%w: the scan on node %d was interrupted: %s", txnerr.ErrLost, s.node, err.Error())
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

// mergeSlices returns the batches of streams of sendSlices in order. Each slice is a window.
func mergeSlices(streams []*siteStream) batchSource {
	consumed := slices.Clone(streams) // whose batch has been passed on, or that have none yet
	var slice []byte
	var window uint64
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
			window++
		}
		slice, consumed, first.batch.Seq = first.sortKey, append(consumed, first), window
		return first.batch, nil
	}
}

// mergeLocators returns a function that yields the locators of streams of sendLocators, in order
// and in ever larger portions. Without an order all sort keys are empty.
func mergeLocators(streams []*siteStream, o read.Order) func() ([][]byte, error) {
	const locatorColumn, keyColumn, groupColumn = 0, 1, 2
	streams = slices.Clone(streams)
	key := func(s *siteStream) []byte { return s.batch.Cols[keyColumn].Bytes(s.row) }
	want := vector.MaxRows
	if o.Merges() {
		want = o.FirstRows()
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
			if o.Groups == 0 || !o.Merges() || group == nil || !bytes.Equal(prefix, group) {
				locators = append(locators, bytes.Clone(first.batch.Cols[locatorColumn].Bytes(first.row)))
				group = append([]byte{}, prefix...)
			}
			first.row++
		}
		want = min(4*want, vector.MaxRows)
		return locators, nil
	}
}
