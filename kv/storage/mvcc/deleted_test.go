package mvcc

import (
	"encoding/binary"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// A queue is drained from its head, and some entries come back. Reads of the present must step over the deleted
// entries, and reads at any timestamp must find exactly the entries that were live then.
func TestDeletedEntries(t *testing.T) {
	const entries, batch = 2000, 100
	data := openData(t)
	defer func() { require.NoError(t, data.Close()) }()
	source := NewSource(data, nil, func(_ schema.GroupID, begin func(), finish func() error) {
		begin()
		require.NoError(t, finish())
	})
	prefix := slices.Clip(keys.AppendIndexPrefix(nil, 1, schema.ShardID{Table: 7}))
	history := []map[int]bool{{}} // the live entries at each timestamp
	commit := func(from, to int, value []byte) {
		live, b := maps.Clone(history[len(history)-1]), data.NewBatch()
		for i := from; i < to; i++ {
			key := keys.AppendVersion(binary.BigEndian.AppendUint32(prefix, uint32(i)), schema.Timestamp(len(history)))
			source.Storing(key)
			require.NoError(t, b.Set(key, value, nil))
			if live[i] = true; value == nil {
				delete(live, i)
			}
		}
		require.NoError(t, data.Apply(b))
		require.NoError(t, b.Close())
		history = append(history, live)
	}
	check := func(at int) (extraSteps int) {
		view := source.Snapshot(data.Mark(), nil, 0, 0)
		defer view.Close()
		s, err := NewScanner(view, nil, schema.Timestamp(at), true)
		require.NoError(t, err)
		defer func() { require.NoError(t, s.Close()) }()
		s.ExpectDeletions()
		s.SeekVersions(keys.Bounds(prefix))
		var found []int
		for {
			key, _, ok, err := s.NextEntry()
			if require.NoError(t, err); !ok {
				require.Equal(t, slices.Sorted(maps.Keys(history[at])), found, "at %d", at)
				return s.stored.Stats().ForwardStepCount[store.InternalIterCall] - len(found)
			}
			found = append(found, int(binary.BigEndian.Uint32(key[len(prefix):])))
		}
	}
	commit(0, entries, []byte{1})
	random := rand.New(rand.NewPCG(1, 2))
	for head := 0; head+batch < entries; head += batch {
		commit(head, head+batch, nil)
		require.LessOrEqual(t, check(len(history)-1), 4*batch)
		if back := random.IntN(head + batch); random.IntN(2) == 0 {
			commit(back, back+1, []byte{1})
		}
		check(len(history) - 1)
		check(1 + random.IntN(len(history)-1))
	}
}

// Packing deletes the first versions of a shard again and again. Later readers must not step through those, and an
// earlier snapshot must still find them, like a version that is stored among them afterwards.
func TestPackedVersionsAreSkipped(t *testing.T) {
	const rows, batch = 3000, 1000
	data := openData(t)
	defer func() { require.NoError(t, data.Close()) }()
	source := NewSource(data, nil, func(_ schema.GroupID, begin func(), finish func() error) {
		begin()
		require.NoError(t, finish())
	})
	shard := schema.ShardID{Table: 7}
	from, to := keys.ShardBounds(1, shard)
	locator := func(id int) []byte {
		return binary.BigEndian.AppendUint64(keys.AppendRowPrefix(nil, 1, shard), uint64(id))
	}
	write := func(change func(*store.Batch) error) {
		b := data.NewBatch()
		require.NoError(t, errors.Join(change(b), data.Apply(b), b.Close()))
	}
	put := func(id int) {
		key := keys.AppendVersion(locator(id), 1)
		source.Storing(key)
		write(func(b *store.Batch) error { return b.Set(key, []byte{1}, nil) })
	}
	snapshot := func() *View { return source.Snapshot(data.Mark(), nil, 0, 1) }
	find := func(view *View, first int) (steps int) {
		p, err := NewParts(view, 1)
		require.NoError(t, err)
		defer func() { require.NoError(t, errors.Join(p.Close(), view.Close())) }()
		alone, err := p.Alone(from, to)
		require.NoError(t, err)
		require.False(t, alone)
		require.Equal(t, keys.AppendEnd(locator(first)), p.FirstVersion())
		return passedKeys(p.versions)
	}
	for id := range rows + 1 {
		put(id)
	}
	for end := batch; end <= rows; end += batch {
		earlier := snapshot()
		write(func(b *store.Batch) error { return b.DeleteRange(from, keys.AppendEnd(locator(end)), nil) })
		require.LessOrEqual(t, find(snapshot(), end), batch)
		require.Zero(t, find(snapshot(), end))
		find(earlier, end-batch)
	}
	put(17)
	find(snapshot(), 17)
}
