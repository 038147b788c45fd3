package txn

import (
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/indexkey"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/rowlock"
	"github.com/dejaq/fasti/kv/storage/rowstore"
	"github.com/dejaq/fasti/kv/txn/internal/remotescan"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
	"github.com/dejaq/fasti/meta/schema"
)

// Conflicts finds the rows with which the selected rows of b would conflict in a unique index, or in
// the primary key if index is 0. b is as for Insert. For each row, Conflicts appends to dst the locator
// of the row that has the same key, or NULL if there is none. dst has one column of bytes.
//
// The answer is as of the statement's snapshot. Another transaction may insert one of the keys later.
// Insert and Commit then return a *ConflictError instead of a *DuplicateKeyError, so that the caller
// runs the statement again and finds that row.
//
// If WrittenByFunction holds, Conflicts also considers what the transaction has written since the
// statement began. It returns NULL for a key that such a write has freed, and an empty locator for a
// key that it has taken.
func (t *Txn) Conflicts(ctx context.Context, tbl *schema.Table, index schema.TableID, b *vector.Batch, dst *vector.Builder) error {
	w, err := t.writes(ctx, tbl)
	if err != nil {
		return err
	}
	if w.arbiters == nil {
		w.arbiters, w.everArbiter = make(map[schema.TableID]bool), make(map[schema.TableID]bool)
	}
	w.arbiters[index], w.everArbiter[index] = true, true
	return t.keyHolders(ctx, tbl, index, b, dst, t.WrittenByFunction(tbl))
}

// ConflictsForUpdate is Conflicts for a caller that goes on to lock the conflicting rows with a strength.
// It takes the locks at once if the caller would otherwise take them out of the batch's order.
func (t *Txn) ConflictsForUpdate(ctx context.Context, tbl *schema.Table, index schema.TableID, b *vector.Batch, s replica.Strength, dst *vector.Builder) error {
	first := dst.Len()
	if err := t.Conflicts(ctx, tbl, index, b, dst); err != nil || !t.RowLocks.locksInOrder(b) {
		return err
	}
	w := t.tables[tbl.Storage()] // which has the rows of b loaded
	wanted, err := w.upsertKeys(ctx, index, b.Rows().Selection(), dst.Columns()[0], first)
	if err != nil {
		return err
	}
	return w.lockInOrder(ctx, wanted, s)
}

// locksInOrder reports whether the keys of a batch are locked ahead of their inserts.
func (rl *RowLocks) locksInOrder(b *vector.Batch) bool {
	return rl.txn.Early && b.Count() > 1 && rl.inserted < earlyInserts
}

// LockNewKeys is for a caller that skips conflicting rows, and is about to insert those of b. It locks their
// keys in some indexes if the inserts would take those locks out of the batch's order.
func (t *Txn) LockNewKeys(ctx context.Context, tbl *schema.Table, indexes []schema.TableID, b *vector.Batch) error {
	if t.RowLocks.statement.skipsConflicts = true; !t.RowLocks.locksInOrder(b) || t.outdated {
		return nil
	}
	w, err := t.writes(ctx, tbl)
	if err != nil {
		return err
	}
	rows := b.Rows().Selection()
	w.load(b, rows)
	for _, index := range indexes {
		wanted, err := w.upsertKeys(ctx, index, rows, nil, 0)
		if err == nil {
			err = w.lockInOrder(ctx, wanted, replica.Update)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// AwaitKeyHolders is for a caller that skips the rows of b, because the rows that holders names at the same
// positions have their keys in an index. It waits for the transactions that are changing those rows, and locks
// nothing. Otherwise a job would be lost if its key is sent again while its worker is about to commit a delete.
//
// Under ReadCommitted, a key that has been given up makes the statement Outdated. Under RepeatableRead, any
// change of its row is a *ConflictError.
func (t *Txn) AwaitKeyHolders(ctx context.Context, tbl *schema.Table, index schema.TableID, b *vector.Batch, holders *vector.Vector) error {
	w, err := t.writes(ctx, tbl)
	if err != nil || !t.db.knowsLockPurposes() {
		return err
	}
	rows := slices.DeleteFunc(slices.Clone(b.Rows().Selection()), func(r uint16) bool { return len(holders.Bytes(int(r))) == 0 })
	wanted := make([]orderedKey, len(rows))
	var at located
	for i, r := range rows {
		if at, err = w.locateToLock(holders.Bytes(int(r)), &at); err != nil {
			return err
		}
		wanted[i].located = at
	}
	got, err := w.watch(ctx, wanted)
	if err != nil || !slices.ContainsFunc(got, isChanged) {
		return err
	}
	if t.isolation != ReadCommitted {
		return &ConflictError{Table: tbl}
	}
	// On a busy row, a restart for every change would never end. So only a change of the key counts. A
	// row whose primary key has changed is Gone, and any other key has an index entry of its own.
	isFreed := slices.Contains(got, replica.Gone)
	if !isFreed && index != 0 {
		w.load(b, rows)
		if wanted, err = w.upsertKeys(ctx, index, rows, nil, 0); err == nil {
			got, err = w.watch(ctx, wanted)
		}
		isFreed = slices.ContainsFunc(got, isChanged)
	}
	t.outdated = t.outdated || isFreed
	return err
}

func isChanged(got replica.Locked) bool { return got != replica.Held }

// watch waits for the writers of some keys, and returns in any order whether they have changed since the snapshot.
func (w *table) watch(ctx context.Context, wanted []orderedKey) ([]replica.Locked, error) {
	sortByGroup(wanted)
	k := locker{w: w, purpose: rowlock.ToWatch}
	for _, key := range wanted {
		if err := k.add(ctx, key.list, key.shard, mvcc.Lock, key.isIndex, key.rowKey); err != nil {
			return nil, err
		}
	}
	err := k.flush(ctx)
	return k.got, err
}

// KeyHolders appends the locators that the statement sees, as Conflicts does, but a later insert of
// a key that is taken still fails with a *DuplicateKeyError.
func (t *Txn) KeyHolders(ctx context.Context, tbl *schema.Table, index schema.TableID, b *vector.Batch, dst *vector.Builder) error {
	return t.keyHolders(ctx, tbl, index, b, dst, false)
}

// keyHolders looks up the keys. With latest, it considers all of the transaction's own writes.
func (t *Txn) keyHolders(ctx context.Context, tbl *schema.Table, index schema.TableID, b *vector.Batch, dst *vector.Builder, latest bool) error {
	w, err := t.writes(ctx, tbl)
	if err == nil {
		err = t.provisional.beforeRead(ctx)
	}
	if err != nil {
		return err
	}
	rows := b.Rows().Selection()
	if len(rows) == 0 {
		return nil
	}
	if latest {
		view, err := t.db.awaitViews(ctx, 0) // those writes may have created shards
		if err != nil {
			return err
		}
		t.Snapshot.view = view
	}
	w.load(b, rows)
	if err := w.checkNotExpired(ctx, rows); err != nil {
		return err
	}
	at := -1
	for i := range w.entries.list {
		if w.entries.list[i].ID == index {
			at = i
		}
	}
	own := &writebuf.Lookup{}
	seek := t.statement().newProber(tbl.Storage())
	// An index that was rebuilt after the snapshot has only later entries. Their rows tell whether they are too new.
	isRebuilt := at >= 0 && w.entries.list[at].Since > t.Snapshot.readTS && t.db.knowsLockPurposes()
	if isRebuilt {
		if seek, err = w.newKeyProber(ctx); err != nil {
			return err
		}
	}
	if len(rows) == 1 {
		seek.Access = rowstore.One // the insert asks for the same key
	}
	locators := make([][]byte, len(rows))
	var arena []byte // of the locators
	// Neighbouring rows mostly share their uniqueness shard, which is then looked up once.
	var home layout.Place
	var first []schema.Shard
	var closedKeys []closedKey
	// No restart shows a transaction that keeps its snapshot that a key has been freed, so it has to ask.
	var homes []orderedKey
	if t.isolation != ReadCommitted && !t.CallerRetries && w.arbiters[index] && t.db.knowsLockPurposes() {
		homes = make([]orderedKey, len(rows))
	}
	for i, row := range rows {
		p := w.route.placeOf(w.enc.Columns(), int(row), layout.Place{}, 0)
		var key []byte
		var h layout.Place
		if at < 0 {
			key = w.enc.Key(int(row))
			h = w.route.KeyPlace(p, key)
			closedKeys = w.appendClosedKeys(closedKeys, p, rows[i:i+1])
		} else {
			if e := &w.entries.state[at]; !e.todo[row] || !e.judged[row] {
				continue
			}
			key = w.entryKey(at, row)
			h = w.entries.list[at].Place(&w.route.Layout, p, key)
		}
		moved := first == nil || h != home
		if moved {
			home, first = h, t.Snapshot.view.Slice(tbl.Storage(), h.Start, h.Partition)
			if at < 0 {
				first = first[min(len(first), int(w.route.keyShard(h).Sequence)):]
			}
		}
		if len(first) == 0 || !first[0].State.Live() {
			continue
		}
		if moved && !seek.Remote() { // a probe passes the barrier itself
			if len(rows) == 1 && at < 0 {
				err = t.statement().local().KeyBarrier(ctx, first[0].Group, first[0].ID, key)
			} else {
				err = t.statement().local().Barrier(ctx, first[0].Group, tbl.Storage())
			}
			if err != nil {
				return err
			}
		}
		if size := keys.RowOffset + len(key); cap(arena) < size {
			arena = make([]byte, 0, max(size, min(size*(len(rows)-i), 16<<10)))
		}
		locator := (&mvcc.Write{Shard: first[0].ID, Index: at >= 0, Key: key}).AppendLocator(arena, first[0].Group)
		if t.buffered.Bytes() > 0 {
			own.Want(locator, i)
		}
		locators[i], arena = locator, locator[len(locator):]
		if homes != nil {
			homes[i] = orderedKey{located: located{t.buffer(first[0].Group), first[0].ID, slices.Clone(key)}, isIndex: at >= 0}
		}
		if seek.Remote() {
			seek.Want(first[0].Group, locators[i])
		}
	}
	if err := w.lookUpOwn(ctx, own, latest); err != nil {
		return err
	}
	if homes != nil {
		if err := w.dropFreedKeys(ctx, homes, own, locators); err != nil {
			return errors.Join(err, seek.Close())
		}
	}
	inClosed, err := w.seenInClosed(ctx, closedKeys, latest)
	if err != nil {
		return err
	}
	if err := seek.Run(ctx); err != nil {
		return err
	}
	from := dst.Len()
	err = errors.Join(w.conflicts(&seek, own, at >= 0, rows, locators, inClosed, dst), seek.Close())
	if err != nil || !isRebuilt {
		return err
	}
	wanted, err := w.upsertKeys(ctx, index, rows, dst.Columns()[0], from)
	if err != nil {
		return err
	}
	got, err := w.watch(ctx, slices.DeleteFunc(wanted, func(k orderedKey) bool { return k.home != nil }))
	if err == nil && slices.ContainsFunc(got, isChanged) {
		err = t.RowLocks.overtaken(&ConflictError{Table: tbl})
	}
	return err
}

// lookUpOwn fills own from the writes that the statement sees, or with latest from all writes.
func (w *table) lookUpOwn(ctx context.Context, own *writebuf.Lookup, latest bool) error {
	tbl, err := w.inBuffers()
	switch {
	case err != nil:
		return err
	case latest:
		return own.FillLatest(ctx, &w.t.buffered, tbl)
	}
	return own.FillSeen(ctx, &w.t.buffered, tbl)
}

func (w *table) conflicts(seek *remotescan.Prober, own *writebuf.Lookup, indexed bool, rows []uint16, locators [][]byte, inClosed map[uint16][]byte, dst *vector.Builder) (err error) {
	for i, row := range rows {
		d := vector.NullDatum
		if locator := inClosed[row]; locator != nil {
			d = vector.StringDatum(string(locator))
		} else if locators[i] != nil {
			written := own.Get(i)
			value := written.Value
			if !written.Found {
				if _, value, _, err = seek.Newest(locators[i]); err != nil {
					return err
				}
			}
			switch {
			case len(value) == 0:
			case written.Found && written.Unseen:
				d = vector.StringDatum("")
			case indexed:
				l, err := indexkey.AppendLocator(nil, w.t.Snapshot.view, locators[i], value)
				if err != nil {
					return err
				}
				d = vector.StringDatum(string(l))
			case mvcc.IsStub(value):
				id, err := mvcc.StubShard(value)
				if err != nil {
					return err
				}
				if s, ok := w.t.Snapshot.view.CurrentShard(id); ok && s.State.Live() {
					d = vector.StringDatum(string(append(keys.AppendRowPrefix(nil, s.Group, s.ID), w.enc.Key(int(row))...)))
				}
			default:
				d = vector.StringDatum(string(locators[i]))
			}
		}
		// The caller goes on to insert a key that is free, and the commit checks that write.
		if d.S != "" && w.t.Snapshot.recordsReads(w.tbl) {
			w.t.Snapshot.reads.AddRow(w.tbl.Storage(), []byte(d.S))
		}
		if err := dst.AppendDatums([]vector.Datum{d}); err != nil {
			return err
		}
	}
	return nil
}
