package rowstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// This file has the changes of rows other than commits. Unless a method says otherwise, its caller holds
// Lock, and applies the batch before Unlock.

// Settle does most of the work of a later Replace, DropIndex or Export of some shards, in short steps, so
// that those hold up commits only briefly. It takes the lock itself.
func (g *Group) Settle(ctx context.Context, isWanted func(schema.ShardID) bool) error {
	ids := slices.DeleteFunc(g.s.dir.Shards(g.id), func(id schema.ShardID) bool { return !isWanted(id) })
	return each(ids, func(id schema.ShardID) error { return g.journal.Settle(ctx, id) })
}

func each[T any](list []T, f func(T) error) error {
	for _, x := range list {
		if err := f(x); err != nil {
			return err
		}
	}
	return nil
}

// holdCollector keeps the collector from applying removals until Unlock. It must then choose them again,
// because their keys may be those of other rows.
func (g *Group) holdCollector() {
	if !g.holdsForms {
		g.holdsForms = true
		g.collector.forms.Lock()
		g.collector.reshaped++
	}
}

// Range is the half-open range [From, To) of store keys.
type Range struct{ From, To []byte }

// Replace deletes the versions and parts in ranges of row keys within some shards. The caller adds the same
// rows to the batch as parts, and calls ForgetPast.
func (g *Group) Replace(shards []schema.ShardID, ranges []Range) error {
	g.holdCollector()
	if err := each(shards, g.journal.Remove); err != nil {
		return err
	}
	it, err := g.s.data.NewIter(nil)
	if err != nil {
		return err
	}
	defer func() { _ = it.Close() }() // removeRows has dealt with its errors
	return each(ranges, func(r Range) error { return removeRows(g.batch, it, r.From, r.To) })
}

// singles is how many keys are removed one by one before the rest goes as a range: removed ranges
// cost readers more.
const singles = 16

// singleEntries is singles for the entries that a list replaces. Those of neighbouring shards cannot
// share a range, and thousands of small shards may get their lists at once.
const singleEntries = 128

// isLargeValue reports whether the key under an iterator is better removed by a range. Until a compaction,
// a backward seek reads and copies every value that was removed singly, and lookups in parts seek backward.
func isLargeValue(it *store.Iterator) bool {
	const largeBytes = 32 << 10
	value := it.LazyValue()
	return value.Len() >= largeBytes
}

// removeRows removes the versions and the parts in the half-open range [from, to) of row keys.
func removeRows(b *store.Batch, it *store.Iterator, from, to []byte) error {
	if err := removeKeys(b, it, from, to, singles); err != nil {
		return err
	}
	return removeKeys(b, it, mvcc.PartBound(from), mvcc.PartBound(to), singles)
}

// removeKeys removes the store keys in the half-open range [from, to): up to so many one by one, and the others as a range.
func removeKeys(b *store.Batch, it *store.Iterator, from, to []byte, singly int) error {
	it.SetBounds(from, to)
	ok := it.First()
	for n := 0; ok && n < singly && !isLargeValue(it); n++ {
		if err := b.Delete(it.Key(), nil); err != nil {
			return err
		}
		ok = it.Next()
	}
	err := it.Error()
	if ok {
		return b.DeleteRange(it.Key(), to, nil)
	} else if store.Damage(err) != nil { // the leader has read its own
		return b.DeleteRange(from, to, nil)
	}
	return err
}

// MarkIndex stores the mark of an index in a shard, and deletes its position list (package packedindex).
// withoutEntries also deletes its entries, and the caller then calls ForgetPast.
func (g *Group) MarkIndex(id schema.ShardID, index schema.TableID, withoutEntries bool) error {
	g.holdCollector()
	if err := g.journal.Remove(id); err != nil {
		return err
	}
	it, err := g.s.data.NewIter(nil)
	if err != nil {
		return err
	}
	defer func() { _ = it.Close() }() // removeKeys has dealt with its errors
	mark := keys.AppendMark(nil, g.id, id, index)
	err = removeKeys(g.batch, it, keys.AppendEnd(keys.AppendIndex(nil, g.id, keys.KindList, id, index)), mark, singles)
	if withoutEntries {
		from, to := keys.Bounds(keys.AppendIndex(nil, g.id, keys.KindIndex, id, index))
		err = errors.Join(err, removeKeys(g.batch, it, from, to, singleEntries))
	}
	return errors.Join(err, g.batch.Set(mark, keys.MarkValue(), nil))
}

// ForgetPast raises the group's Horizon and a table's Forgot. Either timestamp may be 0.
func (g *Group) ForgetPast(horizon schema.Timestamp, table schema.TableID, below schema.Timestamp) error {
	g.holdCollector()
	g.collector.raise(horizon)
	r := collection{g: g, batch: g.batch}
	if below != 0 {
		r.forget(table, below)
	}
	return r.setHorizon()
}

// Drop deletes some shards, whose rows, entries and parts are in the ranges.
func (g *Group) Drop(shards []schema.ShardID, ranges []Range) error {
	for _, id := range shards {
		g.breakTail(id)
	}
	return errors.Join(each(shards, g.journal.Drop), each(ranges, func(r Range) error { return g.batch.DeleteRange(r.From, r.To, nil) }))
}

// DropTable deletes all shards of a table with their segments. The caller calls publish under the group's mutex.
func (g *Group) DropTable(table schema.TableID, shards []schema.ShardID) (publish func(), err error) {
	var ranges []Range
	for _, kind := range append(keys.DataKinds(), keys.KindShard, kindForgot) {
		from, to := keys.TableBounds(g.id, kind, table)
		ranges = append(ranges, Range{from, to})
	}
	return func() { delete(g.collector.forgot, table) }, g.Drop(shards, ranges)
}

// DropIndex deletes the entries, marks and lists of an index in some shards.
func (g *Group) DropIndex(shards []schema.ShardID, index uint32) error {
	it, err := g.s.data.NewIter(nil)
	if err != nil {
		return err
	}
	defer func() { _ = it.Close() }() // removeKeys has dealt with its errors
	return each(shards, func(id schema.ShardID) error {
		from, to := keys.Bounds(keys.AppendIndex(nil, g.id, keys.KindIndex, id, schema.TableID(index)))
		listFrom, listTo := keys.Bounds(keys.AppendIndex(nil, g.id, keys.KindList, id, schema.TableID(index)))
		return errors.Join(g.journal.Remove(id), g.batch.DeleteRange(from, to, nil), removeKeys(g.batch, it, listFrom, listTo, singles))
	})
}

// Export returns a snapshot that has all versions of some shards of one table under their own keys. It
// takes the lock itself.
func (g *Group) Export(shards []schema.ShardID) (*mvcc.View, error) {
	g.Lock()
	defer g.Unlock()
	for _, id := range shards {
		if err := g.journal.Remove(id); err != nil || g.journal.Shard(id) != nil {
			return nil, cmp.Or(err, fmt.Errorf("the journal of shard %v is corrupt", id))
		}
	}
	// The snapshot reads nothing from the directory, so it need not hold back its garbage collection.
	return g.s.Snapshot(g.s.data.Mark(), func(id schema.GroupID) bool { return id == g.id }, shards[0].Table, mvcc.MaxTimestamp), nil
}

// Import stores a version, a part or a mark as it is. Its shard must not be in the directory.
func (g *Group) Import(storeKey, value []byte) error {
	g.noteImport(storeKey)
	return g.batch.Set(storeKey, value, nil)
}

func (g *Group) noteImport(storeKey []byte) {
	kind := keys.Kind(storeKey[kindOffset])
	if kind != keys.KindPart && kind != keys.KindList {
		g.s.source.Storing(storeKey)
	}
	if kind == keys.KindRow || kind == keys.KindPart {
		g.breakTail(keys.Shard(storeKey[keys.RowOffset-keys.ShardLen:]))
	}
}

// Imported says that a shard has arrived with garbage up to a timestamp. The caller holds the group's mutex.
func (g *Group) Imported(id schema.ShardID, superseded schema.Timestamp) {
	g.collector.missed[id] = missed{by: superseded, imported: superseded}
}

// Install calls replace, which replaces all keys of the group and all Shards of the Owner. It takes the lock itself.
func (g *Group) Install(replace func() error) error {
	g.Pause(nil)
	defer g.Resume()
	g.collector.raise(mvcc.MaxTimestamp) // nobody knows yet what the sender has collected
	g.Lock()
	defer g.Unlock()
	g.breakAllTails()
	if err := replace(); err != nil {
		return err
	}
	g.s.source.Replaced(keys.GroupBounds(g.id))
	return errors.Join(g.journal.Forget(), g.load())
}
