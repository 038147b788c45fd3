package move

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
)

// This file proves that a copy has as many rows as its source. The switch leads to the deletion of the
// source, so a fault in the planning or the copying would otherwise lose rows in silence.

// maxPagesProvenUnderLock is the size in Options.PageBytes up to which a move counts its rows while the writers
// wait. A larger move counts before it locks the table, so its proof does not cover the writes of its
// last moments.
const maxPagesProvenUnderLock = 8

var errWrongCopy = errors.New("the copy differs from its source, so the rows stay where they are")

// proveCopy compares the copied rows with the row counts of all sources, whichever target they were
// meant for. The counts still hold at the switch, which fails if a source has been written since.
func (x *merge) proveCopy() error {
	var rows int64
	for _, s := range x.record.Sources {
		rows += x.sizes[s.ID].Rows
	}
	if rows != x.copiedRows {
		return fmt.Errorf("%w: it has %d rows instead of %d", errWrongCopy, x.copiedRows, rows)
	}
	return nil
}

// proveBesideWriters is proveCopy at a timestamp of its own.
func (t *transfer) proveBesideWriters(ctx context.Context) error {
	tx := t.opts.DB.Begin(txn.ReadCommitted)
	defer func() { _ = tx.Rollback(ctx) }() // it has nothing but its snapshot
	if err := tx.Statement(ctx); err != nil {
		return err
	}
	tx.Snapshot.HoldOnly(t.record.Storage())
	return t.proveCopy(ctx, tx.Snapshot.ReadTS())
}

// proveCopy lets both groups count the rows at a timestamp, which the caller keeps from being collected.
func (t *transfer) proveCopy(ctx context.Context, at schema.Timestamp) error {
	m := &t.record
	source, target := rowCount{group: m.From, shards: m.Shards}, rowCount{group: m.To, shards: m.Shards}
	// The source's first answer shows that it has applied every commit up to the timestamp. The next
	// catching up therefore brings them all to the target.
	if err := t.countMore(ctx, &source, at); err != nil {
		return err
	}
	for len(source.shards) > 0 || len(target.shards) > 0 {
		// Catching up in every round also keeps the source's queue of new writes short.
		if err := t.catchUp(ctx); err != nil {
			return err
		}
		var both errgroup.Group
		both.Go(func() error { return t.countMore(ctx, &source, at) })
		both.Go(func() error { return t.countMore(ctx, &target, at) })
		if err := both.Wait(); err != nil {
			return err
		}
	}
	if source.rows != target.rows {
		return fmt.Errorf("%w: it has %d rows instead of %d", errWrongCopy, target.rows, source.rows)
	}
	return nil
}

// rowCount is the state of a count in one group. It goes on after the key after in the first of shards.
type rowCount struct {
	group  schema.GroupID
	shards []schema.ShardID
	after  []byte
	rows   uint64
}

func (t *transfer) countMore(ctx context.Context, c *rowCount, at schema.Timestamp) error {
	if len(c.shards) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	var rows, finished uint64
	var after []byte
	request := &step{at: at, shards: c.shards[:min(len(c.shards), readShards)], data: c.after}
	if err := t.call(ctx, c.group, methodCount, request, func(r *wire.Reader) {
		rows, finished, after = r.Uint(), r.UintMax(uint64(len(c.shards))), slices.Clone(r.Bytes())
	}); err != nil {
		return err
	}
	c.rows, c.shards, c.after = c.rows+rows, c.shards[finished:], after
	return nil
}

// countRows answers countMore with the number of rows, the number of shards that it has finished, and
// the last key of an unfinished one.
func (s *server) countRows(ctx context.Context, g *replica.Group, r *step, out *wire.Writer) error {
	return s.scan(ctx, g, r, nil, func(scanner *mvcc.Scanner, _ *mvcc.Codec, _ schema.Timestamp) error {
		var rows, finished uint64
		after, maxRows := r.data, uint64(s.opts.PageBytes/4) // about as much work as a few pages
		// Nothing is copied meanwhile, so long rows must end the step sooner.
		bytesLeft := 64 * s.opts.PageBytes
		for finished < uint64(len(r.shards)) && rows < maxRows && bytesLeft > 0 {
			seekAfter(scanner, keys.AppendRowPrefix(nil, g.ID(), r.shards[finished]), after)
			for after = nil; after == nil; {
				locator, value, _, ok, err := scanner.NextVersion(mvcc.MaxTimestamp)
				if err != nil {
					return err
				}
				if !ok {
					finished++
					break
				}
				if rows, bytesLeft = rows+1, bytesLeft-len(value); rows == maxRows || bytesLeft <= 0 {
					after = slices.Clone(locator[keys.RowOffset:])
				}
			}
		}
		out.Uint(rows)
		out.Uint(finished)
		out.Bytes(after)
		return admission.Pace(ctx)
	})
}

// seekAfter begins the keys that have a prefix. If after is not empty, it skips those up to that rest of a key.
func seekAfter(scanner *mvcc.Scanner, prefix, after []byte) {
	from, to := keys.Bounds(prefix)
	if len(after) > 0 {
		from = keys.AppendAfter(nil, slices.Concat(prefix, after))
	}
	scanner.Seek(from, to, nil)
}
