package store

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/blob"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/sstable/block/blockkind"
	"github.com/cockroachdb/pebble/v2/sstable/colblk"
)

// This file rewrites a broken table without its unreadable blocks.

// replaceTable puts the readable entries of a table in its place in the overlay, and returns the holes.
func (d *Damaged) replaceTable(ctx context.Context, path string) (holes []Hole, err error) {
	f, rewritten, err := d.s.createScratchFile("sst")
	if err != nil {
		return nil, err
	}
	c := tableCopy{w: sstable.NewRawWriter(objstorageprovider.NewFileWritable(f), d.s.tables)}
	err = d.s.readTable(ctx, path, nil, func(r *sstable.Reader) error {
		return cmp.Or(c.copyEntries(ctx, r), c.copyDeletions(ctx, r))
	})
	if isLoss(err) { // of an index, the footer or the deleted ranges
		c.holes, err = []Hole{{}}, nil
	}
	levels, listErr := d.s.db.SSTables()
	if err := errors.Join(err, listErr, c.w.Close(), d.s.fs.Rename(rewritten, path)); err != nil {
		return nil, err
	}
	// After an excision, only some ranges of the file are in use.
	for _, t := range slices.Concat(levels...) {
		for _, h := range c.holes {
			if h.Last == nil || CompareKeys(h.Last, t.Largest.UserKey) > 0 {
				h.Last = t.Largest.UserKey
			}
			if h.First == nil || CompareKeys(h.First, t.Smallest.UserKey) < 0 {
				h.First = t.Smallest.UserKey
			}
			if t.BackingSSTNum.String()+".sst" == d.s.fs.PathBase(path) && CompareKeys(h.First, h.Last) <= 0 {
				holes = append(holes, h)
			}
		}
	}
	return holes, nil
}

// tableCopy copies the entries of a table with their sequence numbers.
type tableCopy struct {
	w sstable.RawWriter
	// holes have nil for a bound that is the end of the file.
	holes []Hole
	// last is the last key that has been read.
	last []byte
	// handle is set if the value of the current entry is in a blob file.
	handle *blob.InlineHandle
}

func (c *tableCopy) copyEntries(ctx context.Context, r *sstable.Reader) error {
	err := c.copyRun(r, nil)
	if !isLoss(err) {
		return err
	}
	ends, indexErr := blockEnds(ctx, r)
	// Try each later block, until one can be read.
	for _, end := range ends {
		if isLoss(err) && (c.last == nil || CompareKeys(end, c.last) >= 0) {
			err = c.copyRun(r, keyAfter(end))
		}
	}
	if isLoss(err) {
		err = nil // the last hole reaches to the end
	}
	return cmp.Or(err, indexErr)
}

// copyRun copies the entries from a key on, up to the next unreadable block.
func (c *tableCopy) copyRun(r *sstable.Reader, from []byte) (err error) {
	isInHole := func() bool { return len(c.holes) > 0 && c.holes[len(c.holes)-1].Last == nil }
	defer func() {
		if err != nil && !isInHole() {
			c.holes = append(c.holes, Hole{First: bytes.Clone(c.last)})
		}
	}()
	blobs := sstable.DebugHandlesBlobContext
	blobs.BlobHandleFn = keepHandle(c, blobs.BlobHandleFn)
	it, err := r.NewIter(sstable.NoTransforms, nil, nil, blobs)
	if err != nil {
		return err
	}
	defer func() { _ = it.Close() }() // it only repeats an error
	if c.handle = nil; from == nil {
		from = []byte{0}
	}
	for entry := it.SeekGE(from, 0); entry != nil; entry = it.Next() {
		if c.last = append(c.last[:0], entry.K.UserKey...); isInHole() {
			c.holes[len(c.holes)-1].Last = bytes.Clone(c.last)
		}
		value, _, err := entry.Value(nil)
		switch {
		case c.handle != nil:
			err, c.handle = c.w.AddWithBlobHandle(entry.K, *c.handle, 0, false), nil
		case isLoss(err): // the values of older versions have blocks of their own
			err, c.holes = nil, append(c.holes, Hole{bytes.Clone(c.last), bytes.Clone(c.last)})
		case err == nil:
			err = c.w.Add(entry.K, value, false)
		}
		if err != nil {
			return err
		}
	}
	return it.Error()
}

// keepHandle wraps a BlobHandleFn so that it sets c.handle. It is generic because Pebble does not export V.
func keepHandle[V any](c *tableCopy, next func(blob.InlineHandlePreface, []byte) V) func(blob.InlineHandlePreface, []byte) V {
	return func(preface blob.InlineHandlePreface, rest []byte) V {
		c.handle = &blob.InlineHandle{InlineHandlePreface: preface, HandleSuffix: blob.DecodeHandleSuffix(rest)}
		return next(preface, rest)
	}
}

func (c *tableCopy) copyDeletions(ctx context.Context, r *sstable.Reader) error {
	it, err := r.NewRawRangeDelIter(ctx, sstable.NoFragmentTransforms, sstable.NoReadEnv)
	if it == nil || err != nil {
		return err
	}
	defer it.Close()
	span, err := it.First()
	for ; span != nil && err == nil; span, err = it.Next() {
		if err := c.w.EncodeSpan(span.Clone()); err != nil {
			return err
		}
	}
	return err
}

// blockEnds returns, for each block of entries, a key at or above its last one and below those of the next.
func blockEnds(ctx context.Context, r *sstable.Reader) (ends [][]byte, err error) {
	layout, err := r.Layout()
	if err != nil {
		return nil, err
	}
	for _, handle := range layout.Index {
		index, err := r.BlockReader().Read(ctx, block.NoReadEnv, nil, handle, blockkind.SSTableIndex, func(*block.Metadata, []byte) error { return nil })
		if err != nil {
			return nil, err
		}
		var it colblk.IndexIter
		err = it.Init(r.Comparer, index.BlockData(), sstable.NoTransforms)
		for ok := err == nil && it.First(); ok; ok = it.Next() {
			ends = append(ends, bytes.Clone(it.Separator()))
		}
		if index.Release(); err != nil {
			return nil, err
		}
	}
	return ends, nil
}
