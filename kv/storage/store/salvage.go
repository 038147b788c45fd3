package store

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"math"
	"os"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/cockroachkvs"
)

// This file copies all that is readable out of a damaged store.

// Hole is a range of keys of which a damaged store may have lost writes. A key in it may be missing, have an
// older value, or have come back after its deletion. Both bounds are inclusive.
type Hole struct{ First, Last []byte }

// Within returns the part of the hole in [from, to), where to may become its Last.
func (h Hole) Within(from, to []byte) (part Hole, ok bool) {
	part = Hole{slices.MaxFunc([][]byte{h.First, from}, CompareKeys), slices.MinFunc([][]byte{h.Last, to}, CompareKeys)}
	return part, CompareKeys(h.First, to) < 0 && CompareKeys(h.Last, from) >= 0
}

// Contains reports whether a key is in the hole.
func (h Hole) Contains(key []byte) bool {
	return CompareKeys(h.First, key) <= 0 && CompareKeys(key, h.Last) <= 0
}

// Damaged is a store that is opened only to save its content. Its files do not change.
type Damaged struct {
	s       *Store
	options Options
	// Broken are the files that cannot be read in whole. Flips are the bits in them that would explain the wrong
	// checksums of some blocks. CopyTo does not use those guesses.
	Broken []*DamageError
	Flips  []Flip
}

// OpenDamaged reads all files of the store in o.Dir on the disk. Its manifest must be intact.
func OpenDamaged(ctx context.Context, o Options) (*Damaged, error) {
	o.FS, o.isSalvage, o.Logger = Overlay(DiskFS()), true, nil
	s, err := Open(o)
	if err != nil {
		return nil, err
	}
	d := &Damaged{s: s, options: o}
	if err := d.examine(ctx); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// Close closes the store.
func (d *Damaged) Close() error { return d.s.Close() }

func (d *Damaged) examine(ctx context.Context) error {
	files, err := d.s.tableFiles()
	if err != nil {
		return err
	}
	for _, path := range slices.Sorted(maps.Keys(files)) {
		err := d.s.validateFile(ctx, path, nil)
		if isLoss(err) {
			d.Broken = append(d.Broken, damageAt(path, err))
			err = d.s.validateFile(ctx, path, d.noteFlip)
		}
		if err != nil && !isLoss(err) || ctx.Err() != nil {
			return cmp.Or(err, ctx.Err())
		}
	}
	return nil
}

func (d *Damaged) noteFlip(f Flip) {
	if !slices.Contains(d.Flips, f) {
		d.Flips = append(d.Flips, f)
	}
}

// isLoss reports whether an error means that bytes are gone. Others, such as a missing permission, must not cost data.
func isLoss(err error) bool {
	return Damage(err) != nil || errors.Is(err, os.ErrNotExist) || errors.Is(err, io.EOF)
}

// CopyTo copies all readable keys into an empty store, and returns the holes. It keeps the readable
// rest of each broken table in memory.
func (d *Damaged) CopyTo(ctx context.Context, to *Store) (holes []Hole, err error) {
	// Skipping the range of a broken block would also skip what other files have there. So each broken table
	// is replaced by one without that block, and Pebble merges the files as usual.
	for _, broken := range d.Broken {
		if !strings.HasSuffix(broken.Path, blobExtension) {
			found, err := d.replaceTable(ctx, broken.Path)
			if err != nil {
				return nil, err
			}
			holes = append(holes, found...)
		}
	}
	// The store may still have the replaced files open.
	if err := d.s.Close(); err != nil {
		return nil, err
	}
	reopened, err := Open(d.options)
	if err != nil {
		return nil, err
	}
	d.s = reopened
	var from []byte
	files := to.NewImport()
	for {
		lost, err := d.copyFrom(ctx, from, files)
		if err != nil {
			return nil, errors.Join(err, files.Drop())
		}
		if lost == nil {
			break
		}
		holes, from = append(holes, Hole{lost, lost}), keyAfter(lost)
	}
	return holes, to.Ingest([]*Import{files})
}

// copyFrom copies keys up to the first whose value is unreadable, and returns that key.
func (d *Damaged) copyFrom(ctx context.Context, from []byte, files *Import) (lost []byte, err error) {
	it, err := d.s.db.NewIter(&IterOptions{LowerBound: from})
	if err != nil {
		return nil, err
	}
	defer func() { _ = it.Close() }() // it only repeats an error
	for ok := it.First(); ok; ok = it.Next() {
		key := it.Key()
		value, err := it.ValueAndErr()
		if isLoss(err) {
			return bytes.Clone(key), nil
		}
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
		if err := files.Set(key, value); err != nil {
			return nil, err
		}
	}
	return nil, it.Error()
}

// keyAfter returns the lowest possible key above a key. The versions of a prefix follow it, newest first.
func keyAfter(key []byte) []byte {
	n := cockroachkvs.Split(key)
	version := uint64(math.MaxUint64)
	if n < len(key) {
		version = binary.BigEndian.Uint64(key[n:]) - 1
	}
	if version == 0 {
		return append(key[:n:n], 0)
	}
	return append(binary.BigEndian.AppendUint64(key[:n:n], version), 8+1)
}
