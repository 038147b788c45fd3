package cleanup

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/indexkey"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// This file keeps retention and drop_chunks exact to the slice where slices have been merged.
//
// A merged shard that keeps some of its slices has to be trimmed: the rows of the others are deleted.
// Under the table's exclusive lock those slices are only marked as expired, together with the shards that
// go as a whole. The deletes follow beside the table's writers. Each of their transactions covers whole
// slices, so a reader finds all rows of a slice or none.
//
// An expired slice must get no new row, and its rows no lock that would hold up the deletes. A writer that
// comes near it therefore completes the trim first. So do DDL and, after a crash, DB.Recover.

// Reader is a transaction whose first statement takes the snapshot for all its scans.
type Reader interface {
	read.Scanner
	Statement(context.Context) error
	// BeginDelete starts a transaction of any size, which fails to commit if one of its rows has changed
	// since that snapshot. The caller rolls it back in the end, also after an error.
	BeginDelete(context.Context, *schema.Table) (Deleter, error)
	Rollback(context.Context) error
}

// Deleter is a transaction that deletes rows without locking their table.
type Deleter interface {
	Delete(ctx context.Context, t *schema.Table, locators *vector.Vector, rows vector.Rows, old *vector.Batch) error
	Commit(context.Context) error
	Rollback(context.Context) error
}

// trimKeys is about how many rows and index entries one transaction of a trim deletes, unless a single
// slice has more. The other commits of a group wait while it is applied.
const trimKeys = 1 << 14

// splitMerged takes the sorted slices that a table is to lose, all of which lie within times. It returns
// the shards that can be dropped as a whole, and the slices of the merged shards that have to be trimmed.
func splitMerged(view *cluster.View, t *schema.Table, ids []schema.ShardID, times read.TimeRange) (whole, trimmed []schema.ShardID) {
	for ranges := view.Merged(t.Storage()); len(ids) > 0; {
		r, n := ranges.At(ids[0].Start), 1
		for r != nil && n < len(ids) && ids[n].Start < r.End {
			n++
		}
		switch {
		case r == nil:
			whole = append(whole, ids[0])
		// While a merge is unfinished, its sources still have rows. If their range went, a new slice could
		// take the ID of such a source.
		case times.Lo <= r.Start && r.End <= times.Hi && n == len(slices.Collect(r.Slices(math.MinInt64, math.MaxInt64))) && view.MergeOf(ids[0]) == nil:
			for _, s := range view.AllShardsIn(t.Storage(), r.Start, r.End) {
				whole = append(whole, s.ID)
			}
		default:
			trimmed = append(trimmed, ids[:n]...)
		}
		ids = ids[n:]
	}
	return whole, trimmed
}

// HasExpired reports whether a storage has slices that Trim has yet to delete.
func (r *Slices) HasExpired(storage schema.TableID) bool {
	return slices.ContainsFunc(r.Shards.Cluster.View().Merged(storage), (*cluster.MergedRange).HasExpired)
}

// Trim deletes the rows of a table's expired slices, and then the slices. The caller holds the
// table's lock in RowExclusive at least, so no other slices expire meanwhile.
func (r *Slices) Trim(ctx context.Context, storage schema.TableID) error {
	if !r.HasExpired(storage) {
		return nil
	}
	select {
	case r.trimming <- struct{}{}:
		defer func() { <-r.trimming }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	return r.trim(ctx, storage, func() ([]schema.ShardID, error) {
		// Another node may have completed the trim, and a writer may have created the slices again. A change
		// of nothing brings the view up to the manager's.
		_, err := r.Shards.Cluster.SetShardState(ctx, nil, schema.ShardExpired)
		return r.Shards.Cluster.View().ExpiredSlices(storage), txnerr.FromMetadata(err)
	})
}

// trim deletes the rows of slices in merged ranges, and then the slices. list returns them in order. It is
// called after each snapshot, all of whose rows in those slices are deleted.
func (r *Slices) trim(ctx context.Context, storage schema.TableID, list func() ([]schema.ShardID, error)) error {
	for {
		err := r.trimAtSnapshot(ctx, storage, list)
		if _, isDeadlock := errors.AsType[*replica.DeadlockError](err); !isDeadlock && !errors.Is(err, txnerr.ErrConflict) {
			return err
		}
	}
}

func (r *Slices) trimAtSnapshot(ctx context.Context, storage schema.TableID, list func() ([]schema.ShardID, error)) (err error) {
	defer r.leaders.Sites.SurvivePanic(&err) // the expressions of indexes are the user's
	d := trimmer{reader: r.Begin()}
	defer func() { err = errors.Join(err, d.reader.Rollback(ctx)) }()
	if err := d.reader.Statement(ctx); err != nil {
		return err
	}
	ids, err := list()
	if d.table = r.leaders.Sites.Local.Table(storage); len(ids) == 0 || d.table == nil || err != nil {
		return err
	}
	var end func()
	if d.derive, end, err = r.Derive(ctx, d.table); err != nil {
		return err
	}
	defer end()
	for rest := ids; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].Start == d.table.SliceEnd(rest[n-1].Start) {
			n++
		}
		if err := d.deleteNeighbours(ctx, rest[:n]); err != nil {
			return err
		}
		rest = rest[n:]
	}
	return r.Shards.Forget(ctx, ids)
}

// trimmer deletes rows that one snapshot shows.
type trimmer struct {
	reader Reader
	table  *schema.Table
	derive indexkey.Derive // or nil
}

// deleteNeighbours deletes the rows of consecutive slices, the oldest slice first.
func (d *trimmer) deleteNeighbours(ctx context.Context, ids []schema.ShardID) error {
	t, places := d.table, layout.Of(d.table)
	lo, keys := ids[0].Start, make([]int, len(ids))
	err := d.scan(ctx, lo, lo+int64(len(ids))*t.Width, []int{t.Time}, func(b *vector.Batch) error {
		for row := range b.Len {
			us, _ := places.RowTime(b.Cols[0], row)
			keys[(us-lo)/t.Width] += 1 + len(t.Indexes)
		}
		return nil
	})
	for first, sum, i := 0, 0, 0; i < len(ids) && err == nil; i++ {
		if sum += keys[i]; sum > 0 && (i == len(ids)-1 || sum+keys[i+1] > trimKeys) {
			err = d.deleteTimes(ctx, ids[first].Start, ids[i].Start+t.Width)
			first, sum = i+1, 0
		}
	}
	return err
}

// deleteTimes deletes the rows in [lo, hi) with their index entries, in one transaction.
func (d *trimmer) deleteTimes(ctx context.Context, lo, hi int64) (err error) {
	tx, err := d.reader.BeginDelete(ctx, d.table)
	defer func() { err = errors.Join(err, tx.Rollback(ctx)) }()
	if err != nil {
		return err
	}
	err = d.scan(ctx, lo, hi, read.Whole(d.table, read.Locator).Columns, func(b *vector.Batch) error {
		old, locators, err := d.derive.Split(b)
		if err != nil {
			return err
		}
		return tx.Delete(ctx, d.table, locators, old.Rows(), old)
	})
	if err != nil {
		return err
	}
	return tx.Commit(ctx)
}

// scan passes some columns of the rows in [lo, hi) to f. The time column is among them. The others are
// decoded only for those rows, because a merged shard is scanned once for each transaction.
func (d *trimmer) scan(ctx context.Context, lo, hi int64, columns []int, f func(*vector.Batch) error) error {
	places, cols := layout.Of(d.table), make([]vector.Vector, len(columns))
	var times vector.Vector
	var rows []uint16
	return read.EachMorsel(ctx, d.reader, read.Spec{Table: d.table, Lo: lo, Hi: hi, Columns: columns}, func(m read.Morsel) error {
		if err := m.Decode(slices.Index(columns, d.table.Time), 0, m.Rows(), &times); err != nil {
			return err
		}
		rows = rows[:0]
		for row := range m.Rows() {
			if us, ok := places.RowTime(&times, row); ok && lo <= us && us < hi {
				rows = append(rows, uint16(row))
			}
		}
		if len(rows) == 0 {
			return nil
		}
		b := &vector.Batch{Len: len(rows)}
		for i := range cols {
			if err := m.DecodeSel(i, rows, &cols[i]); err != nil {
				return err
			}
			b.Cols = append(b.Cols, &cols[i])
		}
		return f(b)
	})
}
