package txn

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/indexkey"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn/internal/indexbuild"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
	"github.com/dejaq/fasti/meta/schema"
)

// CompleteIndex writes the missing entries of an index that writers already maintain
// (schema.IndexBuilding), without blocking those writers. doc.go describes the method. tbl must have
// only that index, and derive computes only its expressions. The transaction must be ReadCommitted,
// have no writes, and hold the table in ShareUpdateExclusive.
//
// When CompleteIndex returns nil, every row has its entry from then on. It waits for the transactions
// that have locked a row without an entry. It may be called again after a failure. Errors are those of
// BuildIndex and Lock.
func (t *Txn) CompleteIndex(ctx context.Context, tbl *schema.Table, derive Derive) error {
	c := &completion{t: t, isBlind: !tbl.Indexes[0].Unique}
	if c.isBlind {
		c.skipped = newKeySet()
	}
	b := t.startBuild(tbl, derive, c)
	defer b.End()
	for {
		c.missing, c.inTheWay = 0, nil
		err := c.pass(ctx, b)
		t.db.readers.leave(t) // it may wait long from here on
		if c.isBlind && c.isIncomplete.Load() {
			c.missing, c.skipped = c.missing+1, nil
		}
		if c.isBlind = false; err != nil || c.missing == 0 {
			return err
		}
		if c.inTheWay != nil {
			if err := c.inTheWay.await(ctx, t); err != nil {
				return err
			}
		}
	}
}

// completion is the state of a pass of CompleteIndex.
type completion struct {
	t *Txn
	// missing counts the rows that had no entry, and inTheWay is the first lock that the pass did not get.
	missing  int
	inTheWay *wantedKey
	// isBlind says that the pass writes the entry of each row without looking whether it is there. Only the
	// first pass of an index that is not unique does so.
	isBlind bool
	// skipped has the keys of the rows that the blind pass could not lock. It is nil if any row may lack its entry.
	skipped *keySet
	// isIncomplete is set if skipped lacks some rows, because they were too many or their commit has failed.
	isIncomplete atomic.Bool
}

// maxSkipped bounds completion.skipped.
const maxSkipped = 1 << 18

// choose locks and returns those of the loaded rows whose entries the pass writes.
func (c *completion) choose(ctx context.Context, w *table, locators *vector.Vector, rows []uint16, ids []uint64) (_ []uint16, err error) {
	if c.isBlind {
		rows = slices.DeleteFunc(slices.Clone(rows), func(r uint16) bool { return !w.entries.state[0].todo[r] })
	} else if rows, err = c.lacking(ctx, w, locators, rows, ids); err != nil {
		return nil, err
	}
	return c.lock(ctx, w, locators, rows)
}

// noteSkipped remembers a key that another transaction has locked.
func (c *completion) noteSkipped(x wantedKey) {
	if c.inTheWay == nil {
		x.key = bytes.Clone(x.key)
		c.inTheWay = &x
	}
	if !c.isBlind {
		return
	}
	if c.missing++; c.missing > maxSkipped {
		c.isIncomplete.Store(true)
	} else {
		c.skipped.set(x.key, true)
	}
}

// pass goes over the rows as they are now.
func (c *completion) pass(ctx context.Context, b *indexbuild.Build) error {
	if err := c.t.Statement(ctx); err != nil {
		return err
	}
	c.t.Snapshot.HoldOnly(b.Table.Storage())
	// Entries may be where no row is.
	if err := c.t.db.Leaders.ReadBarriers(ctx, c.t.db.Leaders.GroupsOf(b.Table.Storage()), b.Table.Storage(), c.t.Snapshot.present); err != nil {
		return err
	}
	if c.isBlind || c.skipped == nil {
		return b.Commit(ctx, nil)
	}
	return b.Commit(ctx, func(locator []byte) bool { return c.skipped.has(locator[keys.RowOffset:]) })
}

// lacking returns those of the loaded rows that have no entry at the pass's snapshot.
func (c *completion) lacking(ctx context.Context, w *table, locators *vector.Vector, rows []uint16, ids []uint64) (missing []uint16, err error) {
	var key []byte
	// eachEntry sets key and w.entries.value to the entry that each row should have.
	eachEntry := func(f func(r uint16) error) (err error) {
		var at located
		for _, r := range rows {
			if err == nil && w.entries.state[0].todo[r] {
				if at, err = w.locate(locators.Bytes(int(r)), &at); err == nil {
					err = w.eachStoredEntry(&key, 0, r, &at, ids, func() error { return f(r) })
				}
			}
		}
		return err
	}
	seek := c.t.statement().newProber(w.tbl.Storage())
	defer func() { err = errors.Join(err, seek.Close()) }()
	if seek.Remote() {
		err = eachEntry(func(uint16) error {
			if group := schema.GroupID(binary.BigEndian.Uint32(key)); group != schema.SystemGroup {
				seek.Want(group, key)
			}
			return nil
		})
	}
	if err == nil {
		err = seek.Run(ctx)
	}
	if err == nil {
		err = eachEntry(func(r uint16) error {
			_, value, ok, err := seek.Newest(key)
			listed := len(missing) > 0 && missing[len(missing)-1] == r // an inverted index has several entries for a row
			if !listed && (!ok || !bytes.Equal(indexkey.CurrentValue(w.t.Snapshot.view, value), w.entries.value)) {
				missing = append(missing, r)
			}
			return err
		})
	}
	if err != nil {
		return nil, err
	}
	c.missing += len(missing)
	return missing, nil
}

// lock tries to lock loaded rows without waiting, together with the keys of their entries if those must
// be unique. It returns the rows for which it has all locks. It skips a row that has changed since the
// pass's snapshot, because the transaction that changed it has written its entry.
func (c *completion) lock(ctx context.Context, w *table, locators *vector.Vector, rows []uint16) (_ []uint16, err error) {
	var at located
	wanted := make([]wantedKey, 0, len(rows))
	for _, r := range rows {
		if at, err = w.locate(locators.Bytes(int(r)), &at); err != nil {
			return nil, err
		}
		wanted = append(wanted, wantedKey{r, at.list, at.shard, false, at.rowKey})
		if w.entries.state[0].judged[r] {
			home, err := w.entryHome(ctx, &w.entries.list[0], at.place(), w.entryKey(0, r))
			if err != nil {
				return nil, err
			}
			wanted = append(wanted, wantedKey{r, home.home, home.first(), true, w.entryKey(0, r)})
		}
	}
	// A request for each group.
	slices.SortStableFunc(wanted, func(a, b wantedKey) int { return cmp.Compare(a.list.Group.ID(), b.list.Group.ID()) })
	k := locker{w: w, strength: replica.Share, wait: replica.SkipLocked, brief: true}
	for _, x := range wanted {
		kind := mvcc.Lock
		if x.index {
			kind = mvcc.Retract
		}
		if err := k.add(ctx, x.list, x.shard, kind, x.index, x.key); err != nil {
			return nil, err
		}
	}
	if err := k.flush(ctx); err != nil {
		return nil, err
	}
	left := map[uint16]bool{}
	for i, x := range wanted {
		if k.got[i] != replica.Held {
			left[x.row] = true
		}
		if k.got[i] == replica.Skipped {
			c.noteSkipped(x)
		}
	}
	return slices.DeleteFunc(rows, func(r uint16) bool { return left[r] }), nil
}

// wantedKey is a key that must be locked to write a row's entry. It is the key of the row or of the
// entry.
type wantedKey struct {
	row   uint16
	list  *writebuf.Buffer
	shard schema.ShardID
	index bool
	key   []byte
}

// await waits until the present holder of the key has ended. It waits in the name of t's session, so
// that a deadlock can be detected.
func (x *wantedKey) await(ctx context.Context, t *Txn) error {
	once := t.db.Begin(ReadCommitted)
	once.Locking = Locking{Session: t.locks.Session, Timeout: t.Timeout}
	defer once.end()
	k := locker{w: &table{t: once}, strength: replica.Share}
	return errors.Join(k.add(ctx, x.list, x.shard, mvcc.Retract, x.index, x.key), k.flush(ctx))
}

// appendStoredEntry appends the store key, without a version, of loaded row r's entry in index i. It
// leaves the entry's value in w.entries.value.
func (w *table) appendStoredEntry(dst []byte, i int, r uint16, at *located, ids []uint64) []byte {
	x := &w.entries.list[i]
	group, in := at.list.Group.ID(), at.shard
	w.makeEntry(i, r, group, in, ids, x.Placement == indexkey.WithRow)
	if x.Placement != indexkey.WithRow {
		group, in = w.firstAt(x.Place(&w.route.Layout, at.place(), w.entryKey(i, r)))
	}
	return append(keys.AppendIndexPrefix(dst, group, in), w.entries.key...)
}

// firstAt returns the first shard of a place, and its group. If the shard does not exist, the group is
// the system group, which has no rows.
func (w *table) firstAt(p layout.Place) (schema.GroupID, schema.ShardID) {
	id := p.FirstShard(w.tbl.Storage())
	s, _ := w.t.Snapshot.view.Shard(id)
	return s.Group, id
}
