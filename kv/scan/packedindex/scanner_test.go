package packedindex

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/readtest"
	"github.com/dejaq/fasti/meta/schema"
)

// indexedShard is a shard with an index on its third column.
type indexedShard struct {
	*readtest.Shard
	index  *schema.Index
	prefix []byte // of the entries' store keys
}

func newIndexedShard(t *testing.T) indexedShard {
	s, index := readtest.New(t), &schema.Index{ID: 9, State: schema.IndexReady, Keys: []schema.IndexKey{{Column: 2}}}
	return indexedShard{s, index, slices.Clip(keys.AppendIndex(nil, readtest.Group, keys.KindIndex, s.ID, index.ID))}
}

func (s indexedShard) entryOf(r readtest.Row) []byte {
	return append(keys.AppendIndexedDatum(s.prefix, s.Table.Columns[2].Type, keys.Order{}, vector.IntDatum(r.N)), r.Key()...)
}

func (s indexedShard) indexAt(at schema.Timestamp) Index {
	return Index{Table: s.Table, Index: s.index, View: s.Snapshot(), At: at}
}

func (s indexedShard) buildList(t *testing.T, purpose Purpose) {
	b, err := NewBuilder(s.indexAt(s.Now()))
	require.NoError(t, err)
	b.SortBytes = 1 << 20
	list, err := b.Build(t.Context(), readtest.Group, s.ID, s.Now(), purpose)
	require.NoError(t, err)
	require.NoError(t, b.Close())
	for _, page := range list.Pages {
		s.Put(keys.AppendEnd(append(keys.AppendIndex(nil, readtest.Group, keys.KindList, s.ID, s.index.ID), page.Key...)), page.Value)
	}
}

// A marked shard goes through the states of its list: current, changed, and made for an earlier segment. In
// each, a Scanner must return the entries of the model's rows, and use the list only if that is valid.
func TestScannerInAllStates(t *testing.T) {
	s := newIndexedShard(t)
	type source struct{ usesList, mayHaveChanged bool }
	check := func(at schema.Timestamp) source {
		var want, got [][]byte
		for _, r := range s.Rows(at) {
			want = append(want, s.entryOf(r))
		}
		slices.SortFunc(want, bytes.Compare)
		scanner, err := Open(t.Context(), s.indexAt(at))
		require.NoError(t, err)
		defer func() { require.NoError(t, scanner.Close()) }()
		scanner.Host = s.Shard
		from, to := keys.Bounds(s.prefix)
		for scanner.Seek(from, to, nil); ; {
			key, _, ok, err := scanner.NextEntry()
			if require.NoError(t, err); !ok {
				require.Equal(t, want, got)
				return source{scanner.marked.usesList, scanner.marked.mayHaveChanged}
			}
			got = append(got, bytes.Clone(key))
		}
	}

	s.Insert(200)
	s.Release()
	s.Put(keys.AppendMark(nil, readtest.Group, s.ID, s.index.ID), keys.MarkValue())
	require.Equal(t, source{}, check(s.Now()))

	s.buildList(t, CreateIndex)
	require.NoError(t, Verify(s.indexAt(s.Now()), readtest.Group, s.ID))
	require.Equal(t, source{usesList: true}, check(s.Now()))

	s.Delete(s.Rows(s.Now())[3])
	changed := s.Rows(s.Now())[5]
	changed.N = 1000
	s.Update(changed)
	s.Put(keys.AppendVersion(s.entryOf(changed), s.Now()), keys.AppendLocalValue(nil, len(changed.Key())))
	for at := range s.Now() {
		require.Equal(t, source{usesList: true, mayHaveChanged: true}, check(at+1))
	}

	s.Release()
	require.Equal(t, source{}, check(s.Now()))
}

// Reads that step over the consumed start of a range return the model's entries at every timestamp, also after a
// consumed row has got its listed entry back. They look up few rows.
func TestScannerSkipsConsumed(t *testing.T) {
	s := newIndexedShard(t)
	sorted := func(at schema.Timestamp) []readtest.Row {
		return slices.SortedFunc(slices.Values(s.Rows(at)), func(a, b readtest.Row) int { return bytes.Compare(s.entryOf(a), s.entryOf(b)) })
	}
	var consumed Consumed
	// check returns how many outdated entries the read has passed before its first row.
	check := func(at schema.Timestamp) (passed int) {
		scanner, err := Open(t.Context(), s.indexAt(at))
		require.NoError(t, err)
		defer func() { require.NoError(t, scanner.Close()) }()
		scanner.Host, scanner.Consumed = s.Shard, &consumed
		from, to := keys.Bounds(s.prefix)
		scanner.Seek(from, to, nil)
		for i, r := range sorted(at) {
			key, _, ok, err := scanner.NextEntry()
			require.NoError(t, err)
			require.True(t, ok)
			require.Equal(t, s.entryOf(r), key)
			if i == 0 {
				passed = scanner.marked.consumed.count
			}
		}
		_, _, ok, err := scanner.NextEntry()
		require.NoError(t, err)
		require.False(t, ok)
		return passed
	}
	s.Insert(2500)
	s.Release()
	s.Put(keys.AppendMark(nil, readtest.Group, s.ID, s.index.ID), keys.MarkValue())
	s.buildList(t, Renew)
	listedAt, first := s.Now(), sorted(s.Now())[0]

	const step = 100
	for range 2 * maxFrontiers {
		s.Delete(sorted(s.Now())[:step]...)
		require.LessOrEqual(t, check(s.Now()), step+1)
	}
	for at := listedAt; at <= s.Now(); at++ {
		check(at)
	}
	require.LessOrEqual(t, check(s.Now()-1), 2*step+1)

	s.Update(first)
	s.Put(keys.AppendVersion(s.entryOf(first), s.Now()), keys.AppendLocalValue(nil, len(first.Key())))
	check(s.Now())

	// A new list of the changed shard replaces that stored entry. It has no exact commit, so nothing is known of it.
	for range 2 {
		s.buildList(t, Renew)
		s.Put(keys.AppendVersion(s.entryOf(first), s.Now()), nil)
		check(s.Now())

		s.Delete(first)
		check(s.Now())
		s.Update(first)
	}
}
