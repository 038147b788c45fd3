package packedindex

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/internal/reading/readtest"
	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// A marked shard goes through the states of its list: current, changed, and made for an earlier segment. In
// each, a Scanner must return the entries of the model's rows, and use the list only if that is valid.
func TestScannerInAllStates(t *testing.T) {
	s := readtest.New(t)
	index := &schema.Index{ID: 9, State: schema.IndexReady, Keys: []schema.IndexKey{{Column: 2}}}
	prefix := slices.Clip(keys.AppendIndex(nil, readtest.Group, keys.KindIndex, s.ID, index.ID))
	entryOf := func(r readtest.Row) []byte {
		return append(keys.AppendIndexedDatum(prefix, s.Table.Columns[2].Type, keys.Order{}, vector.IntDatum(r.N)), r.Key()...)
	}
	indexAt := func(at schema.Timestamp) Index {
		return Index{Table: s.Table, Index: index, View: s.Snapshot(), At: at}
	}
	type source struct{ usesList, mayHaveChanged bool }
	check := func(at schema.Timestamp) source {
		var want, got [][]byte
		for _, r := range s.Rows(at) {
			want = append(want, entryOf(r))
		}
		slices.SortFunc(want, bytes.Compare)
		scanner, err := Open(t.Context(), indexAt(at))
		require.NoError(t, err)
		defer func() { require.NoError(t, scanner.Close()) }()
		scanner.Host = s
		from, to := keys.Bounds(prefix)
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
	s.Put(keys.AppendMark(nil, readtest.Group, s.ID, index.ID), keys.MarkValue())
	require.Equal(t, source{}, check(s.Now()))

	b, err := NewBuilder(indexAt(s.Now()))
	require.NoError(t, err)
	b.SortBytes = 1 << 20
	list, err := b.Build(t.Context(), readtest.Group, s.ID, s.Now(), CreateIndex)
	require.NoError(t, err)
	require.NoError(t, b.Close())
	for _, page := range list.Pages {
		s.Put(keys.AppendEnd(append(keys.AppendIndex(nil, readtest.Group, keys.KindList, s.ID, index.ID), page.Key...)), page.Value)
	}
	require.NoError(t, Verify(indexAt(s.Now()), readtest.Group, s.ID))
	require.Equal(t, source{usesList: true}, check(s.Now()))

	s.Delete(s.Rows(s.Now())[3])
	changed := s.Rows(s.Now())[5]
	changed.N = 1000
	s.Update(changed)
	s.Put(keys.AppendVersion(entryOf(changed), s.Now()), keys.AppendLocalValue(nil, len(changed.Key())))
	for at := range s.Now() {
		require.Equal(t, source{usesList: true, mayHaveChanged: true}, check(at+1))
	}

	s.Release()
	require.Equal(t, source{}, check(s.Now()))
}
