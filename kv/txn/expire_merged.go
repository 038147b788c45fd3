package txn

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/admission"
	"github.com/dejaq/fasti/kv/layout"
	"github.com/dejaq/fasti/kv/read"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/tablelock"
	"github.com/dejaq/fasti/kv/vector"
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
// comes near it therefore completes the trim first. So do DDL and, after a crash, Recover.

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

// trimAfter calls release, which gives up the exclusive locks that o has of some storages, and then deletes
// the rows of their expired slices. The drop has been decided, so no caller can cancel that.
func (db *DB) trimAfter(o *tablelock.Holder, storages []schema.TableID, release func()) (err error) {
	// The locks of one transaction do not conflict, so no DDL can come between the two locks.
	weak := &tablelock.Holder{Session: o.Session, Txn: o.Txn}
	defer db.unlockTables(weak, tablelock.All)
	for _, storage := range storages {
		if db.hasExpiredSlices(storage) {
			err = errors.Join(err, db.tables.Lock(db.halted, weak, storage, tablelock.RowExclusive, 0, false))
		}
	}
	release()
	for _, storage := range weak.Storages(tablelock.RowExclusive) {
		err = errors.Join(err, db.trimExpired(db.Admission().Ensure(db.halted), storage))
	}
	return err
}

func (db *DB) hasExpiredSlices(storage schema.TableID) bool {
	return slices.ContainsFunc(db.opts.Cluster.View().Merged(storage), (*cluster.MergedRange).HasExpired)
}

// FinishDrop returns when a table has none of the rows that retention or drop_chunks has begun to remove.
// It waits for the table's lock as long as locking allows.
func (db *DB) FinishDrop(ctx context.Context, storage schema.TableID, locking Locking) (err error) {
	tx := db.Begin(ReadCommitted)
	tx.Locking = locking
	defer func() { err = errors.Join(err, tx.Rollback(context.WithoutCancel(ctx))) }()
	// The weakest lock is enough to wait for a drop that has not marked its slices yet.
	if err := tx.LockTable(ctx, storage, tablelock.AccessShare, true); err != nil {
		return err
	}
	if err := db.Sync(ctx); err != nil || !db.hasExpiredSlices(storage) {
		return err
	}
	if err := tx.LockTable(ctx, storage, tablelock.RowExclusive, true); err != nil {
		return err
	}
	return db.trimExpired(ctx, storage)
}

// awaitTrim completes the trim of the merged range at an instant, if there is one.
func (w *table) awaitTrim(ctx context.Context, us int64) error {
	if r := w.route.merged.At(us); r == nil || !r.HasExpired() || w.t.guarded {
		return nil
	}
	if err := w.t.Confirm(ctx); err != nil { // as in resolve
		return err
	}
	db, storage := w.t.db, w.tbl.Storage()
	if err := db.trimExpired(ctx, storage); err != nil {
		return err
	}
	w.route.merged = db.opts.Cluster.View().Merged(storage)
	return nil
}

// checkNotExpired is for a lookup of the keys of loaded rows. If one of them belongs in an expired slice, it
// completes the trim and makes the statement restart, whose snapshot may have a dropped row with that key.
func (w *table) checkNotExpired(ctx context.Context, rows []uint16) error {
	if len(w.route.merged) == 0 {
		return nil
	}
	for _, row := range rows {
		us, ok := w.route.RowTime(w.enc.Columns()[w.tbl.Time], int(row))
		if r := w.route.merged.At(us); ok && r != nil && r.IsExpired(us) {
			if err := w.awaitTrim(ctx, us); err != nil {
				return err
			}
			w.t.outdated = true
			return ErrTableGone
		}
	}
	return nil
}

// trimExpired deletes the rows of a table's expired slices, and then the slices. The caller holds the
// table's lock in RowExclusive at least, so no other slices expire meanwhile.
func (db *DB) trimExpired(ctx context.Context, storage schema.TableID) error {
	if !db.hasExpiredSlices(storage) {
		return nil
	}
	select {
	case db.trimming <- struct{}{}:
		defer func() { <-db.trimming }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	return db.trim(ctx, storage, func() ([]schema.ShardID, error) {
		// Another node may have completed the trim, and a writer may have created the slices again. A change
		// of nothing brings the view up to the manager's.
		_, err := db.opts.Cluster.SetShardState(ctx, nil, schema.ShardExpired)
		return db.opts.Cluster.View().ExpiredSlices(storage), createError(err)
	})
}

// trim deletes the rows of slices in merged ranges, and then the slices. list returns them in order. It is
// called after each snapshot, all of whose rows in those slices are deleted.
func (db *DB) trim(ctx context.Context, storage schema.TableID, list func() ([]schema.ShardID, error)) error {
	for {
		err := db.trimAtSnapshot(ctx, storage, list)
		if _, isDeadlock := errors.AsType[*replica.DeadlockError](err); !isDeadlock && !errors.Is(err, ErrConflict) {
			return err
		}
	}
}

func (db *DB) trimAtSnapshot(ctx context.Context, storage schema.TableID, list func() ([]schema.ShardID, error)) (err error) {
	defer db.sites.SurvivePanic(&err) // the expressions of indexes are the user's
	d := trimmer{reader: db.Begin(RepeatableRead)}
	defer func() { err = errors.Join(err, d.reader.Rollback(ctx)) }()
	if err := d.reader.Statement(ctx); err != nil {
		return err
	}
	ids, err := list()
	if d.table = db.opts.Table(storage); len(ids) == 0 || d.table == nil || err != nil {
		return err
	}
	var end func()
	if d.derive, end, err = db.opts.Derive(ctx, d.table); err != nil {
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
	rev, err := db.opts.Cluster.RemoveShards(ctx, ids)
	if err != nil {
		return err
	}
	return db.announce(ctx, rev)
}

// trimmer deletes rows that one snapshot shows.
type trimmer struct {
	reader *Txn
	table  *schema.Table
	derive Derive // or nil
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
	db, t := d.reader.db, d.table
	tx := db.Begin(ReadCommitted)
	tx.guarded, tx.buffered.IsUnlimited = true, true // a slice cannot be divided, and the writes are staged
	defer func() { err = errors.Join(err, tx.Rollback(ctx)) }()
	if _, err := tx.writes(ctx, t); err != nil {
		return err
	}
	tx.readTS = d.reader.readTS // the commit fails if a row has changed since it was read
	n := len(t.Columns)
	columns := make([]int, n, n+1)
	for i := range columns {
		columns[i] = i
	}
	err = d.scan(ctx, lo, hi, append(columns, read.Locator), func(b *vector.Batch) (err error) {
		old := &vector.Batch{Len: b.Len, Cols: b.Cols[:n:n]}
		if d.derive != nil {
			if old, err = d.derive(old); err != nil {
				return err
			}
		}
		return tx.Delete(ctx, t, b.Cols[n], old.Rows(), old)
	})
	if err != nil {
		return err
	}
	return tx.Commit(ctx)
}

// scan passes some columns of the rows in [lo, hi) to f. The time column is among them. The others are
// decoded only for those rows, because a merged shard is scanned once for each transaction.
func (d *trimmer) scan(ctx context.Context, lo, hi int64, columns []int, f func(*vector.Batch) error) (err error) {
	s, err := d.reader.Scan(ctx, read.Spec{Table: d.table, Lo: lo, Hi: hi, Columns: columns})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	r, err := s.Open()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	places, cols := layout.Of(d.table), make([]vector.Vector, len(columns))
	var times vector.Vector
	var rows []uint16
	for {
		if err := errors.Join(context.Cause(ctx), admission.Pace(ctx)); err != nil {
			return err
		}
		m, err := r.Next()
		if m == nil || err != nil {
			return err
		}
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
			continue
		}
		b := &vector.Batch{Len: len(rows)}
		for i := range cols {
			if err := m.DecodeSel(i, rows, &cols[i]); err != nil {
				return err
			}
			b.Cols = append(b.Cols, &cols[i])
		}
		if err := f(b); err != nil {
			return err
		}
	}
}
