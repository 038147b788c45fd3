package localscan

import (
	"context"
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// A Diff gives up after it has passed maxDiffSteps stored keys or compared maxDiffRows rows. Either
	// takes a few seconds.
	maxDiffSteps, maxDiffRows = 16 << 20, 1 << 20
	// diffBatch is how many rows are compared at once.
	diffBatch = 1024
)

// Diff compares the rows of a table at two timestamps.
type Diff struct {
	Codec        *mvcc.Codec
	Columns      []int
	Since, Until schema.Timestamp
	// Emit gets the old and the new values of each row that differs in Columns, and may keep them. An
	// inserted or deleted row has only one of the two.
	Emit func([]vector.Datum) error

	sides       [2]Fetcher // at Since and at Until
	exists      [][2]bool  // for each row that waits to be compared, whether the sides have it
	steps, rows int
}

// Run compares the written rows of a group in the live store. The caller passes the barrier first,
// and checks afterwards that the versions at Since have not been collected.
func (d *Diff) Run(ctx context.Context, e *Env, group schema.GroupID, shards []replica.WrittenRows) (err error) {
	for i, at := range []schema.Timestamp{d.Since, d.Until} {
		if d.sides[i], err = e.NewFetcher(d.Codec, at, d.Columns); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, d.sides[i].Close()) }()
	}
	for _, s := range shards {
		if !s.IsKnown {
			if err := d.addVersions(ctx, e, group, s.Shard); err != nil {
				return err
			}
			if err := d.addParts(ctx, e, group, s.Shard); err != nil {
				return err
			}
		}
		slices.Sort(s.Keys)
		for _, key := range slices.Compact(s.Keys) {
			if err := d.add(append(keys.AppendRowPrefix(nil, group, s.Shard), key...)); err != nil {
				return err
			}
		}
	}
	return d.compare()
}

// addVersions searches a shard for the rows that have a version above Since.
func (d *Diff) addVersions(ctx context.Context, e *Env, group schema.GroupID, shard schema.ShardID) (err error) {
	versions, err := mvcc.NewKeyScanner(e.Host.Rows().Live(), d.Until, d.Since)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, versions.Close()) }()
	for versions.SeekVersions(keys.ShardBounds(group, shard)); ; {
		locator, _, ts, ok, err := versions.NextKey()
		switch d.steps++; {
		case !ok:
			return err
		case d.steps > maxDiffSteps:
			return read.ErrTooManyChanges
		case d.steps%diffBatch == 0 && ctx.Err() != nil:
			return context.Cause(ctx)
		case ts > d.Since:
			if err := d.add(slices.Clone(locator)); err != nil {
				return err
			}
		}
	}
}

// addParts searches a shard for the parts that inserts have written after Since. The sealer's parts do not
// matter, because packing collects the versions that it replaces.
func (d *Diff) addParts(ctx context.Context, e *Env, group schema.GroupID, shard schema.ShardID) (err error) {
	if !d.Codec.RowID() || !d.Codec.Packs() {
		return nil
	}
	parts, err := mvcc.NewParts(e.Host.Rows().Live(), d.Until)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, parts.Close()) }()
	for parts.Seek(keys.ShardBounds(group, shard)); ctx.Err() == nil; {
		part, err := parts.Next(false)
		switch {
		case part == nil || err != nil:
			return err
		case part.TS <= d.Since:
			continue
		case part.Sealed():
			return read.ErrTooManyChanges
		}
		for _, id := range part.IDs() {
			if err := d.add(binary.BigEndian.AppendUint64(keys.AppendRowPrefix(nil, group, shard), uint64(id))); err != nil {
				return err
			}
		}
	}
	return context.Cause(ctx)
}

// add reads a row on both sides.
func (d *Diff) add(locator []byte) (err error) {
	if d.rows++; d.rows > maxDiffRows {
		return read.ErrTooManyChanges
	}
	var exists [2]bool
	for i := range d.sides {
		if exists[i], err = d.sides[i].Add(locator, writebuf.Version{}); err != nil {
			return err
		}
	}
	if d.exists = append(d.exists, exists); len(d.exists) < diffBatch && !d.sides[0].Full() && !d.sides[1].Full() {
		return nil
	}
	return d.compare()
}

// compare emits those of the waiting rows that differ.
func (d *Diff) compare() (err error) {
	var batches [2]vector.Batch
	for i := range d.sides {
		if batches[i], err = d.sides[i].Batch(); err != nil {
			return err
		}
		defer d.sides[i].Reset()
	}
	var next [2]int
	for _, exists := range d.exists {
		var images [][]vector.Datum
		for i := range batches {
			if exists[i] {
				row := make([]vector.Datum, len(d.Columns))
				for c, v := range batches[i].Cols {
					row[c] = vector.At(v, next[i])
				}
				images = append(images, row)
				next[i]++
			}
		}
		if len(images) == 2 && slices.EqualFunc(images[0], images[1], IsIdentical) {
			continue
		}
		for _, row := range images {
			if err := d.Emit(row); err != nil {
				return err
			}
		}
	}
	d.exists = d.exists[:0]
	return nil
}

// IsIdentical compares floats by their bits, so that NaN equals itself and -0 differs from 0.
func IsIdentical(a, b vector.Datum) bool {
	return a.Null == b.Null && a.I == b.I && a.W == b.W && a.S == b.S && math.Float64bits(a.F) == math.Float64bits(b.F)
}
