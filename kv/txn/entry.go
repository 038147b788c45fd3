package txn

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/indexkey"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn/internal/remotescan"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
	"github.com/dejaq/fasti/meta/schema"
)

// entryState is what is known of the entries of a batch's rows in one index.
type entryState struct {
	buf  []byte
	ends []uint32 // of the keys in buf, by row
	todo []bool   // the row's entry is to be written
	// judged says, by row, that the entry's key must be unique. check is the check of the entry's write.
	judged []bool
	check  []mvcc.Check
	home   []*target // of entries that are not local
}

func (e *entryState) reset(n int) {
	e.buf = e.buf[:0]
	e.ends = slices.Grow(e.ends[:0], n)[:n]
	e.todo = slices.Grow(e.todo[:0], n)[:n]
	e.judged = slices.Grow(e.judged[:0], n)[:n]
	e.check = slices.Grow(e.check[:0], n)[:n]
	e.home = slices.Grow(e.home[:0], n)[:n]
	clear(e.todo)
}

// key returns the index's id and the keys of a row; starts remembers where they begin.
func (e *entryState) key(start uint32, row int) []byte { return e.buf[start:e.ends[row]:e.ends[row]] }

// entries is what a transaction keeps of the indexes of a table.
type entries struct {
	list []indexkey.Index
	// own records which unique keys the transaction has inserted and removed. stale means that own must
	// be rebuilt from the writes.
	own   *keySet
	stale bool

	state  []entryState // by index, of the batch being written
	starts [][]uint32   // by index and row: where the key begins in buf
	key    []byte
	value  []byte

	// loaded are the columns of the batch being written. Inverted indexes compute a row's terms from
	// them only when they write its entries. The other fields are their scratch space.
	loaded          []*vector.Vector
	terms, oldTerms []int64
	rowKey          []byte

	// divert, if set, takes the entries instead of the transaction. An index build sorts them first.
	divert func(group schema.GroupID, shard schema.ShardID, key, value []byte) error
}

func (w *table) initEntries() {
	e := &w.entries
	e.list, e.own = indexkey.Of(&w.route.Layout), e.own.reused()
	n := len(e.list)
	e.state, e.starts = slices.Grow(e.state[:0], n)[:n], slices.Grow(e.starts[:0], n)[:n]
}

// loadEntries computes the keys of all rows of a batch of n rows.
func (w *table) loadEntries(cols []*vector.Vector, n int, rows []uint16) {
	w.entries.loaded = cols
	for i := range w.entries.list {
		x, e := &w.entries.list[i], &w.entries.state[i]
		e.reset(n)
		if x.Inverted {
			for _, r := range rows {
				e.todo[r], e.judged[r] = x.Holds(cols, int(r)), false
			}
			continue
		}
		e.buf = slices.Grow(e.buf, len(rows)*(4+9*len(x.Fields))) // exact for keys of eight bytes
		starts := slices.Grow(w.entries.starts[i][:0], n)[:n]
		for _, r := range rows {
			if !x.Holds(cols, int(r)) {
				continue
			}
			starts[r] = uint32(len(e.buf))
			var null bool
			e.buf, null = x.AppendKeys(e.buf, cols, int(r))
			e.ends[r] = uint32(len(e.buf))
			e.todo[r], e.judged[r], e.check[r], e.home[r] = true, x.IsUniqueKey(null), mvcc.None, nil
		}
		w.entries.starts[i] = starts
	}
}

func (w *table) entryKey(i int, row uint16) []byte {
	return w.entries.state[i].key(w.entries.starts[i][row], int(row))
}

// judgeEntries finds the shard of each index entry that the rows of runs need, unless the entry is
// stored with its row. It returns an error if a unique key is a duplicate. cols are the columns of the
// batch.
func (w *table) judgeEntries(ctx context.Context, cols []*vector.Vector, runs []run) error {
	judged := false
	groups := make(map[schema.GroupID]struct{})
	for i := range w.entries.list {
		x, e := &w.entries.list[i], &w.entries.state[i]
		if x.Placement == indexkey.WithRow {
			continue
		}
		for _, u := range runs {
			for _, r := range u.rows {
				if !e.todo[r] {
					continue
				}
				h, err := w.entryHome(ctx, x, u.to.Place, w.entryKey(i, r))
				if err != nil {
					return err
				}
				e.home[r] = h
				groups[h.home.Group.ID()] = struct{}{}
				judged = judged || e.judged[r]
			}
		}
	}
	if !judged {
		return nil
	}
	own, err := w.ownEntries()
	if err != nil {
		return err
	}
	if w.unseen {
		return w.judge(own, nil, cols, runs)
	}
	if err := w.catchUpIn(ctx, groups); err != nil {
		return err
	}
	if err := w.lockEntries(ctx, runs); err != nil {
		return err
	}
	seek, err := w.newKeyProber(ctx)
	if err == nil && seek.Remote() {
		err = w.probeEntries(ctx, &seek, runs)
	}
	if err != nil {
		return err
	}
	return errors.Join(w.judge(own, &seek, cols, runs), seek.Close())
}

// probeEntries looks up the unique keys of loaded rows in their uniqueness shards.
func (w *table) probeEntries(ctx context.Context, seek *remotescan.Prober, runs []run) error {
	for i := range w.entries.list {
		e := &w.entries.state[i]
		for _, u := range runs {
			for _, r := range u.rows {
				if e.todo[r] && e.judged[r] {
					seek.Want(e.home[r].home.Group.ID(), w.homedEntry(e.home[r], w.entryKey(i, r)))
				}
			}
		}
	}
	return seek.Run(ctx)
}

// homedEntry returns the store key of an index entry in the shard of home. It is valid until the next
// call.
func (w *table) homedEntry(home *target, key []byte) []byte {
	w.entries.key = append(keys.AppendIndexPrefix(w.entries.key[:0], home.home.Group.ID(), home.first()), key...)
	return w.entries.key
}

func (w *table) judge(own *keySet, seek *remotescan.Prober, cols []*vector.Vector, runs []run) error {
	for i := range w.entries.list {
		x, e := &w.entries.list[i], &w.entries.state[i]
		for _, u := range runs {
			for _, r := range u.rows {
				if !e.todo[r] || !e.judged[r] {
					continue
				}
				key := w.entryKey(i, r)
				switch own.set(key, true) {
				case keyLive:
					return w.entryTaken(x, cols, int(r))
				case keyRemoved:
					continue
				}
				e.check[r] = mvcc.Absent
				if w.unseen {
					continue
				}
				ts, value, ok, err := seek.Newest(w.homedEntry(e.home[r], key))
				if err != nil {
					return err
				}
				// ON CONFLICT has not seen a row that is newer than the snapshot. That row may also have the key of an
				// arbiter, so the statement must look again before it reports a duplicate.
				isUnseen := w.arbiters[x.ID] || len(w.arbiters) > 0 && ts > w.t.Snapshot.readTS || w.rerunsUpsert()
				if ok && len(value) > 0 && w.inserting && isUnseen {
					return w.t.RowLocks.overtaken(&ConflictError{Table: w.tbl})
				} else if ok && len(value) > 0 {
					return w.entryTaken(x, cols, int(r))
				}
				if ok {
					if err := w.reuseKey(ts); err != nil {
						return err
					}
				}
			}
		}
	}
	return nil
}

// first returns the shard of a place that has the entries of unique indexes.
func (tg *target) first() schema.ShardID {
	id := tg.shard.ID
	id.Sequence = 0
	return id
}

// entryHome returns the target whose first shard has an entry that is not local.
func (w *table) entryHome(ctx context.Context, x *indexkey.Index, at layout.Place, key []byte) (*target, error) {
	h := w.route.target(x.Place(&w.route.Layout, at, key))
	if h.resolved {
		return h, nil
	}
	return h, w.resolve(ctx, []*target{h})
}

// entryTaken returns the error for a row of a batch whose unique key another row has.
func (w *table) entryTaken(x *indexkey.Index, cols []*vector.Vector, row int) error {
	var ds []vector.Datum
	for _, k := range x.Fields {
		ds = append(ds, vector.At(cols[k.Column], row))
	}
	return &DuplicateKeyError{Table: w.tbl, Index: x.Index, Key: ds, Row: row, InBatch: true}
}

// putEntries writes the entries of rows that have been put into a shard. ids are the
// row ids, by row, of a table without a primary key. areNew says that the rows did not have these entries before.
func (w *table) putEntries(l *writebuf.Buffer, shard schema.ShardID, rows []uint16, ids []uint64, areNew bool) error {
	for i := range w.entries.list {
		e := &w.entries.state[i]
		for _, r := range rows {
			if !e.todo[r] {
				continue
			}
			if x := &w.entries.list[i]; x.Inverted {
				if err := w.putTerms(x, l, shard, int(r), ids); err != nil {
					return err
				}
				continue
			}
			to, in := l, shard
			if h := e.home[r]; h != nil {
				to, in = h.home, h.first()
			}
			w.makeEntry(i, r, l.Group.ID(), shard, ids, e.home[r] == nil)
			kind := mvcc.Replace
			// The entry ends with its row's key, so only a running build can have written it too.
			if areNew && !e.judged[r] && w.entries.list[i].State != schema.IndexBuilding {
				kind = mvcc.Insert
			}
			if err := w.putEntry(to, in, kind, e.check[r], w.entries.key, w.entries.value); err != nil {
				return err
			}
		}
	}
	return nil
}

// makeEntry encodes a loaded row's entry in index i into w.entries.key and w.entries.value. The row is
// stored in the given group and shard. local says that the entry is stored in that shard too.
func (w *table) makeEntry(i int, r uint16, g schema.GroupID, shard schema.ShardID, ids []uint64, local bool) {
	s := &w.entries
	s.key = append(s.key[:0], w.entryKey(i, r)...)
	n := len(s.key)
	if !s.state[i].judged[r] {
		s.key = w.appendRowKey(s.key, int(r), ids)
	}
	if local {
		s.value = keys.AppendLocalValue(s.value[:0], len(s.key)-n)
		return
	}
	s.value = indexkey.AppendRowShard(s.value[:0], g, shard)
	s.value = w.appendRowKey(s.value, int(r), ids)
}

// appendRowKey appends the row key of a loaded row.
func (w *table) appendRowKey(dst []byte, row int, ids []uint64) []byte {
	if len(w.tbl.KeyOrder()) > 0 {
		dst = append(dst, w.enc.Key(row)...)
	}
	if !w.codec.RowID() {
		return dst
	}
	return binary.BigEndian.AppendUint64(dst, ids[row])
}

func (w *table) putEntry(l *writebuf.Buffer, shard schema.ShardID, kind mvcc.WriteKind, check mvcc.Check, key, value []byte) error {
	if len(key) > writebuf.MaxKey {
		return &TooLargeError{What: "key", Size: len(key), Limit: writebuf.MaxKey}
	}
	if w.entries.divert != nil {
		return w.entries.divert(l.Group.ID(), shard, key, value)
	}
	ws, err := l.Room(len(key) + len(value))
	if err != nil {
		return err
	}
	before := ws.Len()
	ws.Begin(shard, w.seenAt(check))
	// The replicas would count the value too, which the entry's tombstone cannot free, because it has only the key.
	if kind.HasValue() && w.statesSizes() {
		ws.NoteGrowth(int64(keys.RowOffset + len(key) + keys.VersionLen))
	}
	ws.AddEntry(kind, check, key, value)
	return l.Wrote(ws, before)
}

// dropEntry removes the entry of a stored row in an index. key has the index's id and
// the keys of the row.
func (w *table) dropEntry(ctx context.Context, own *keySet, x *indexkey.Index, r *located, key []byte, null bool) error {
	judged := x.IsUniqueKey(null)
	l, shard := r.list, r.shard
	if x.Placement != indexkey.WithRow {
		h, err := w.entryHome(ctx, x, r.place(), key)
		if err != nil {
			return err
		}
		l, shard = h.home, h.first()
	}
	if judged {
		own.set(key, false)
		if err := w.lockKey(ctx, l, shard, true, key); err != nil {
			return err
		}
	} else {
		key = append(key, r.rowKey...)
		w.entries.key = key // keeps the memory for the next row
	}
	check := mvcc.None                                                            // the row has one
	if judged && x.State == schema.IndexReady && x.Since <= w.t.Snapshot.readTS { // else the entry may be newer than its row
		check = mvcc.Unchanged
	}
	return w.putEntry(l, shard, mvcc.Retract, check, key, nil)
}

// dropEntries removes all entries of a stored row, which is row i of a batch.
func (w *table) dropEntries(ctx context.Context, own *keySet, r *located, old []*vector.Vector, i int) error {
	for k := range w.entries.list {
		x := &w.entries.list[k]
		if x.Inverted {
			if err := w.dropTerms(x, r, old, i); err != nil {
				return err
			}
			continue
		}
		if !x.Holds(old, i) {
			continue
		}
		var null bool
		w.entries.key, null = x.AppendKeys(w.entries.key[:0], old, i)
		if err := w.dropEntry(ctx, own, x, r, w.entries.key, null); err != nil {
			return err
		}
	}
	return nil
}

// changeEntries compares the index entries of a row that is updated in place with those of its new
// version. The row has position i in both batches. Obsolete entries are removed. An unchanged entry is
// not written again, unless the index is still being built and may lack it.
func (w *table) changeEntries(ctx context.Context, own *keySet, r *located, old []*vector.Vector, i int) error {
	for k := range w.entries.list {
		x, e := &w.entries.list[k], &w.entries.state[k]
		if x.Inverted {
			e.todo[i] = false
			if err := w.changeTerms(x, r, old, i); err != nil {
				return err
			}
			continue
		}
		if !x.Holds(old, i) {
			continue
		}
		var null bool
		w.entries.key, null = x.AppendKeys(w.entries.key[:0], old, i)
		// An unchanged entry is stored already, unless the index is still being built.
		if e.todo[i] && x.State != schema.IndexBuilding && bytes.Equal(w.entries.key, w.entryKey(k, uint16(i))) {
			e.todo[i] = false
			continue
		}
		if err := w.dropEntry(ctx, own, x, r, w.entries.key, null); err != nil {
			return err
		}
	}
	return nil
}

// ownEntries returns the set of unique index keys that the transaction has written. It rebuilds the set
// from the transaction's writes if it is stale.
func (w *table) ownEntries() (*keySet, error) {
	s := &w.entries
	if !s.stale {
		return s.own.atLevel(w.t.level), w.checkKeyLimit()
	}
	s.own = s.own.emptied()
	unique := make(map[schema.TableID]bool)
	for i := range s.list {
		unique[s.list[i].ID] = s.list[i].Unique
	}
	err := w.t.buffered.EachWrite(w.tbl.Storage(), func(k *mvcc.Write) {
		// The key of an entry begins with the four bytes of its index's ID.
		if k.Index && len(k.Key) > 4 && unique[schema.TableID(binary.BigEndian.Uint32(k.Key))] {
			s.own.set(k.Key, !k.Kind.Tombstone())
		}
	})
	if err != nil {
		return nil, err
	}
	s.stale = false
	return s.own.atLevel(w.t.level), nil
}
