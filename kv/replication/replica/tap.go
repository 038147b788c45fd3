package replica

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/keysort"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/rowstore"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// maxTapBytes bounds the writes that wait in the taps of a group, which share it equally. A move that falls further behind fails.
	maxTapBytes = 64 << 20
	// orderLen is the length of a zero byte, a timestamp and a count. The numbers are inverted, so that the
	// last write of a key sorts first.
	orderLen = 1 + 8 + 8
)

// tap collects the writes that the applier makes to the shards of a move, from the snapshot of each on.
type tap struct {
	move *Move
	// others counts the group's other taps.
	others atomic.Int32
	// newest has the newest commit in the snapshot of each shard that has one. Those are the first shards
	// of the move. Only the applier uses it, and the two buffers.
	newest     []schema.Timestamp
	key, value []byte

	mu sync.Mutex
	// writes has the parts as they are stored. The key of a version ends in orderLen bytes instead. Its value
	// has one more byte, which is 1 if the key had no value before, and the version is newer than the snapshot
	// and than all writes that have been taken.
	writes keysort.Sorter
	count  uint64 // of all versions so far
	// added is the newest commit so far, and taken was that at the last call of take.
	added, taken schema.Timestamp
	err          error
}

func (t *tap) add(w *mvcc.Write, ts schema.Timestamp) {
	i, found := slices.BinarySearchFunc(t.move.Shards[:len(t.newest)], w.Shard, schema.ShardID.Compare)
	if !found {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.err != nil:
		return
	case t.writes.Bytes() > maxTapBytes/int(1+t.others.Load()):
		t.writes, t.err = keysort.Sorter{}, fmt.Errorf("%w: the shards are written faster than they are copied", ErrMoveStep)
		return
	case w.Kind == mvcc.Pack:
		t.key, t.value = keys.AppendPart(t.key[:0], 0, w.Shard, w.Key), mvcc.AppendPartValue(t.value[:0], ts, w.Value)
	default:
		var isNew byte
		if rowstore.IsNewKey(w) && ts > max(t.newest[i], t.taken) {
			isNew = 1
		}
		t.count++
		t.key = w.AppendKey(t.key[:0], 0, ^ts)
		t.key = binary.BigEndian.AppendUint64(t.key[:len(t.key)-1], ^t.count)
		t.value = append(append(t.value[:0], w.Value...), isNew)
	}
	t.added = max(t.added, ts)
	t.writes.Add(t.key[:keys.RowOffset], t.key[keys.RowOffset:], t.value)
}

// size returns the bytes that wait, or why the export has failed.
func (t *tap) size() (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.writes.Bytes(), t.err
}

// take removes all writes. It returns those that reads from a horizon on need, in sorted pages of about
// pageBytes. All commits up to that horizon must have been applied.
func (t *tap) take(horizon schema.Timestamp, pageBytes int) ([][]byte, error) {
	t.mu.Lock()
	buckets, err := t.writes.Take(), t.err
	t.taken = t.added
	t.mu.Unlock()

	var pages [][]byte
	var page, storeKey []byte
	for _, b := range buckets {
		storeKey = append(storeKey[:0], b.Prefix...)
		put := func(key, value []byte) {
			storeKey = append(storeKey[:keys.RowOffset], key...)
			if page = AppendPair(page, storeKey, value); len(page) >= pageBytes {
				pages, page = append(pages, page), make([]byte, 0, pageBytes+pageBytes/16)
			}
		}
		if keys.Kind(b.Prefix[groupLen]) != keys.KindPart {
			eachNeeded(b, horizon, put)
			continue
		}
		for key, value := range b.Sorted() {
			put(key, value)
		}
	}
	if len(page) > 0 {
		pages = append(pages, page)
	}
	return pages, err
}

// eachNeeded calls put with the versions of a tap that a read at or above a horizon may see. It leaves out a
// tombstone too if the target will have nothing for it to hide. Most of a queue's writes vanish like this.
func eachNeeded(b *keysort.Bucket, horizon schema.Timestamp, put func(key, value []byte)) {
	var buffer []byte
	putVersion := func(key []byte, ts schema.Timestamp, value []byte) {
		buffer = keys.AppendVersion(append(buffer[:0], key...), ts)
		put(buffer, value)
	}
	// These describe the previous write. isHidden says that a needed version hides all older ones of its key,
	// and deletedAt is set if that version is a tombstone.
	var previous []byte
	var previousTS, deletedAt schema.Timestamp
	var isHidden, isNew bool
	finishKey := func() {
		if deletedAt != 0 && !isNew {
			putVersion(previous, deletedAt, nil)
		}
		previousTS, deletedAt, isHidden = 0, 0, false
	}
	for ordered, flagged := range b.Sorted() {
		key, value := ordered[:len(ordered)-orderLen], flagged[:len(flagged)-1]
		ts := ^schema.Timestamp(binary.BigEndian.Uint64(ordered[len(key)+1:]))
		if !bytes.Equal(key, previous) {
			finishKey()
		}
		switch {
		case isHidden || ts == previousTS:
		case ts <= horizon && len(value) == 0:
			deletedAt = ts
		default:
			putVersion(key, ts, value)
		}
		previous, previousTS, isHidden, isNew = key, ts, ts <= horizon, flagged[len(value)] == 1
	}
	finishKey()
}

func (t *tap) fail(why string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.writes, t.err = keysort.Sorter{}, fmt.Errorf("%w: %s", ErrMoveStep, why)
}

// failExport fails the export of shards that lose keys other than by a write.
func (m *machine) failExport(ids []schema.ShardID) {
	for _, t := range m.tapList() {
		if slices.ContainsFunc(ids, t.move.has) {
			t.fail("a shard or an index has been dropped")
		}
	}
}

func (m *machine) tapList() []*tap {
	if list := m.taps.Load(); list != nil {
		return *list
	}
	return nil
}

// changeTaps replaces the list by what edit makes of a copy, because the applier reads it without a lock.
func (m *machine) changeTaps(edit func([]*tap) []*tap) {
	m.mu.Lock()
	defer m.mu.Unlock()
	taps := edit(slices.Clone(m.tapList()))
	for _, t := range taps {
		t.others.Store(int32(len(taps) - 1))
	}
	m.taps.Store(&taps)
}
