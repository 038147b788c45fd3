package txn

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// CompleteIndex makes the entries that are missing in an index which writers keep up already
// (schema.IndexBuilding), without keeping these from the table; doc.go says how. The index is
// the only one in tbl, and what derive gives is for it alone. The transaction is ReadCommitted,
// has written nothing, and holds the table in ShareUpdateExclusive.
//
// When it returns nil, each row has its entry from then on. It goes on from wherever an earlier
// call has come to, and waits for those who have locked a row without an entry. Errors are those of BuildIndex.
func (t *Txn) CompleteIndex(ctx context.Context, tbl *schema.Table, derive Derive) error {
	b := builder{t: t, tbl: tbl, derive: derive, beside: true}
	defer b.announce()()
	for pause := passPause; ; b.validating.Store(true) {
		if err := t.Statement(ctx); err != nil {
			return err
		}
		for _, g := range t.db.groupsOf(tbl.Storage()) { // entries may be where no row is
			if err := t.barrier(ctx, g.ID()); err != nil {
				return err
			}
		}
		b.missing, b.made = 0, 0
		if err := b.entries(ctx, false); err != nil || b.missing == 0 {
			return err
		}
		if b.made == 0 { // all of them are locked
			if err := sleep(ctx, pause); err != nil {
				return err
			}
			pause = min(2*pause, passPauseMost)
		}
	}
}

// How long CompleteIndex waits after a pass over the table in which it could do nothing: at first, and at most.
const (
	passPause     = 10 * time.Millisecond
	passPauseMost = 2 * time.Second
)

// lacking returns those of the loaded rows that have no entry at the builder's snapshot, and which
// it could lock as they were there. A row that has changed since has its entry from who changed it.
func (b *builder) lacking(ctx context.Context, w *table, locators *vector.Vector, rows []uint16, ids []uint64) (_ []uint16, err error) {
	seek, err := mvcc.NewSeeker(b.t.db.opts.Data.Reader())
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, seek.Close()) }()
	var missing []uint16
	var at located
	var key []byte
	for _, r := range rows {
		if !w.entries.state[0].todo[r] {
			continue
		}
		if at, err = w.locate(locators.Bytes(int(r)), &at); err != nil {
			return nil, err
		}
		key = w.appendStoredEntry(key[:0], 0, r, &at, ids)
		_, value, ok, err := seek.NewestAt(key, b.t.readTS)
		if err != nil {
			return nil, err
		}
		if !ok || !bytes.Equal(value, w.entries.value) {
			missing = append(missing, r)
		}
	}
	if b.missing += len(missing); len(missing) == 0 {
		return nil, nil
	}
	held, err := w.t.Lock(ctx, w.tbl, locators, vector.Rows{N: locators.Len, Sel: missing}, replica.Share, replica.SkipLocked, nil)
	b.made += len(held)
	return held, err
}

// appendStoredEntry appends the key in the store, without a version, of the entry that loaded row r has in
// index i; w.entries.value is its value then.
func (w *table) appendStoredEntry(dst []byte, i int, r uint16, at *located, ids []uint64) []byte {
	x := &w.entries.list[i]
	group, in := at.list.group.ID(), at.shard
	w.makeEntry(i, r, group, in, ids, x.homing == entryLocal)
	if x.homing != entryLocal {
		group, in = w.firstAt(x.place(&w.route.spread, at.place(), w.entryKey(i, r)))
	}
	return append(keys.AppendIndexPrefix(dst, group, in), w.entries.key...)
}

// firstAt returns the first shard of a place, and its group: the system's, which has no rows, if it is not there.
func (w *table) firstAt(p place) (schema.GroupID, schema.ShardID) {
	id := schema.ShardID{Table: w.tbl.Storage(), Start: p.start, Partition: p.partition}
	s, _ := w.t.view.Shard(id)
	return s.Group, id
}

// ChangeTableAside is ChangeTable for who must not hold writers up for long. They stand in line behind who
// waits for a table, so it waits a moment at a time, a fifth of all, and longer ones only when those never do.
func (t *Txn) ChangeTableAside(ctx context.Context, storage schema.TableID) error {
	if t.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, t.Timeout, replica.ErrLockTimeout)
		defer cancel()
	}
	errLater := errors.New("txn: later")
	for wait := 10 * time.Millisecond; ; wait = min(wait+wait/4, lockPatience/4) {
		moment, cancel := context.WithTimeoutCause(ctx, wait, errLater)
		err := t.LockTable(moment, storage, AccessExclusive, true)
		cancel()
		if !errors.Is(err, errLater) {
			if err != nil {
				return err
			}
			return t.ChangeTable(ctx, storage)
		}
		if err := sleep(ctx, 4*wait); err != nil {
			return err
		}
	}
}

// sleep waits for d, or returns why ctx has ended.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
