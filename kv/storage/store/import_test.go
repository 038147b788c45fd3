package store

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// An import replaces its range at once and durably, with what was applied before; one that
// is given up leaves no file. A snapshot from before refuses to show a part of it.
func TestImport(t *testing.T) {
	fs := NewCrashableMem()
	open := func(fs FS) *Store {
		s, err := Open(Options{Dir: "d", FS: fs, OnFatal: func(error) {}})
		require.NoError(t, err)
		return s
	}
	key := func(i int) []byte { return []byte(fmt.Sprintf("k%04d\x00", i)) }
	read := func(it *Iterator) (out []string) {
		defer func() { require.NoError(t, it.Close()) }()
		for ok := it.First(); ok; ok = it.Next() {
			out = append(out, string(it.Key()[:5])+"="+string(it.Value()))
		}
		return out
	}
	all := func(s *Store) []string {
		it, err := s.NewIter(nil)
		require.NoError(t, err)
		return read(it)
	}
	s := open(fs)
	b := s.NewBatch()
	for i := range 10 {
		require.NoError(t, b.Set(key(i), []byte("old"), nil))
	}
	require.NoError(t, s.Apply(b))
	require.NoError(t, b.Close())

	old, snap := all(s), s.NewSnapshot()
	before, err := snap.NewIter(nil)
	require.NoError(t, err)
	i := s.NewImport()
	require.NoError(t, i.Set(key(3), []byte("new")))
	require.Error(t, i.Set(key(2), []byte("new")), "out of order")
	_ = i.Drop()
	i = s.NewImport()
	require.NoError(t, i.Set(key(3), []byte("new")))
	require.NoError(t, i.Set(key(5), []byte("new")))
	require.NoError(t, i.Install(context.Background(), key(2), key(8)))
	want := []string{"k0000=old", "k0001=old", "k0003=new", "k0005=new", "k0008=old", "k0009=old"}
	require.Equal(t, want, all(s))
	require.Equal(t, old, read(before))
	_, err = snap.NewIter(nil)
	require.ErrorIs(t, err, ErrReplaced)
	_, _, err = snap.Get(key(0))
	require.ErrorIs(t, err, ErrReplaced)
	require.NoError(t, snap.Close())
	files, err := fs.List(fs.PathJoin("d", importDir))
	require.NoError(t, err)
	require.Empty(t, files)

	crashed := fs.CrashClone(CrashCloneCfg{UnsyncedDataPercent: 0, RNG: rand.New(rand.NewPCG(1, 1))})
	require.NoError(t, s.Close())
	s = open(crashed)
	require.Equal(t, want, all(s))
	require.NoError(t, s.Close())
}

// A file whose range is empty reaches the last level, although other files span that range. A range with keys keeps them.
func TestClearWay(t *testing.T) {
	s, err := Open(Options{Dir: "data", FS: MemFS()})
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Close()) }()
	key := func(n byte) []byte { return []byte{0, 0, 0, 1, kindRow, n, 0} }
	b := s.NewBatch()
	defer b.Close()
	require.NoError(t, errors.Join(b.Set(key(1), nil, nil), b.Set(key(9), nil, nil), s.Apply(b), s.Flush(), s.compact(t.Context(), key(1), key(9))))
	ingest := func(first, last byte) {
		s.ClearWay(t.Context(), key(first), key(last))
		i := s.NewImport()
		require.NoError(t, errors.Join(i.Set(key(first), nil), i.Set(key(last), nil), s.Ingest([]*Import{i})))
	}
	ingest(4, 5)
	require.EqualValues(t, 1, s.Metrics().Levels[6].TablesIngested)
	ingest(3, 6)
	for _, n := range []byte{1, 3, 4, 5, 6, 9} {
		_, closer, err := s.Get(key(n))
		require.NoError(t, err)
		require.NoError(t, closer.Close())
	}
}
