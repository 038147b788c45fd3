package store

import (
	"cmp"
	"fmt"
	"maps"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func contents(t require.TestingT, r Reader) map[string]string {
	it, err := r.NewIter(nil)
	require.NoError(t, err)
	all := map[string]string{}
	for ok := it.First(); ok; ok = it.Next() {
		all[string(it.Key())] = string(it.Value())
	}
	require.NoError(t, it.Close())
	return all
}

func applyDeferred(t require.TestingT, s *Store, write func(*Batch) error) {
	b := s.NewBatch()
	require.NoError(t, cmp.Or(write(b), s.ApplyDeferred(b), b.Close()))
}

// Readers cannot tell deferred writes from others, and a flush makes them durable.
func TestDeferredWrites(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		o := Options{Dir: "data", FS: MemFS(), MemTableSize: 1 << 20}
		s, err := Open(o)
		require.NoError(t, err)
		defer func() { require.NoError(t, s.Close()) }()
		want, nextOnce := map[string]string{}, 100 // keys from 100 on are set only once
		few, value := rapid.IntRange(0, 9), rapid.StringMatching("[a-z]")
		for range rapid.IntRange(1, 30).Draw(t, "batches") {
			b, deferred := s.NewBatch(), rapid.IntRange(0, 9).Draw(t, "deferred") > 0
			for range rapid.IntRange(1, 4).Draw(t, "writes") {
				i := few.Draw(t, "key")
				switch rapid.IntRange(0, 4).Draw(t, "kind") {
				case 0:
					i, nextOnce = nextOnce, nextOnce+1
					fallthrough
				case 1:
					want[string(key(i))] = value.Draw(t, "value")
					err = b.Set(key(i), []byte(want[string(key(i))]), nil)
				case 2:
					delete(want, string(key(i)))
					err = b.Delete(key(i), nil)
				case 3:
					if once := key(nextOnce - 1 - i); deferred && nextOnce-1-i >= 100 {
						delete(want, string(once))
						err = b.SingleDelete(once, nil)
					}
				default:
					maps.DeleteFunc(want, func(k, _ string) bool { return k >= string(key(i)) && k < string(key(i+2)) })
					err = b.DeleteRange(key(i), key(i+2), nil)
				}
				require.NoError(t, err)
			}
			if deferred {
				require.NoError(t, cmp.Or(s.ApplyDeferred(b), b.Close()))
			} else {
				require.NoError(t, cmp.Or(s.Apply(b, false), b.Close()))
			}
			if rapid.IntRange(0, 9).Draw(t, "read") == 0 {
				require.Equal(t, want, contents(t, s.Reader()))
			}
		}
		flushed, err := s.FlushAsync()
		require.NoError(t, err)
		<-flushed
		it, err := s.NewIter(&IterOptions{OnlyReadGuaranteedDurable: true})
		require.NoError(t, err)
		durable := 0
		for ok := it.First(); ok; ok = it.Next() {
			require.Equal(t, want[string(it.Key())], string(it.Value()))
			durable++
		}
		require.NoError(t, it.Close())
		require.Len(t, want, durable)
	})
}

// A version that is removed while it is deferred never reaches Pebble, and the buffer stays bounded.
func TestDeferredWritesCancel(t *testing.T) {
	const memTable, writes = 1 << 20, 4000
	s, err := Open(Options{Dir: "data", FS: MemFS(), MemTableSize: memTable})
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Close()) }()
	value := make([]byte, 1000)
	for i := range writes {
		applyDeferred(t, s, func(b *Batch) error { return cmp.Or(b.Set(key(i), value, nil), b.SingleDelete(key(i), nil)) })
		s.deferred.mu.Lock()
		require.True(t, s.deferred.filling == nil || s.deferred.filling.size() < memTable)
		s.deferred.mu.Unlock()
	}
	require.NoError(t, s.Flush())
	require.Zero(t, s.Metrics().Levels[0].TableBytesFlushed)
}

// A lazy snapshot is taken before a write that its reader could notice, and not before.
func TestLazySnapshot(t *testing.T) {
	for name, c := range map[string]struct {
		then  func(*Store)
		taken bool
	}{
		"another write":     {func(s *Store) { set(t, s, false, 2) }, true},
		"collection above":  {func(s *Store) { s.KeepSnapshots(11) }, true},
		"collection up to":  {func(s *Store) { s.KeepSnapshots(10) }, false},
		"nothing of a kind": {func(*Store) {}, false},
	} {
		s, err := Open(Options{Dir: "data", FS: MemFS()})
		require.NoError(t, err)
		applyDeferred(t, s, func(b *Batch) error { return b.Set(key(1), []byte("v"), nil) })
		snapshot := s.Mark().NewLazySnapshot(nil, 10)
		c.then(s)
		require.Equal(t, !c.taken, s.deferred.waiting.Load(), name)
		applyDeferred(t, s, func(b *Batch) error { return b.Delete(key(1), nil) })
		want := map[bool]string{true: fmt.Sprint(map[string]string{string(key(1)): "v"}), false: "map[]"}[c.taken]
		require.Equal(t, want, fmt.Sprint(contents(t, snapshot)), name)
		require.NoError(t, cmp.Or(snapshot.Close(), s.Close()))
	}
}
