package store

import (
	"bytes"
	"crypto/rand"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

// Memtables, shares and blocks are in one budget: blocks make way for the others.
func TestCacheBudget(t *testing.T) {
	gotest.Slow(t)
	const size = 64 << 20
	cache := NewCache(size)
	defer cache.Close()
	s, err := Open(Options{Dir: "s", FS: MemFS(), Cache: cache})
	require.NoError(t, err)
	defer s.Close()
	require.EqualValues(t, size/8, s.opts.MemTableSize)
	value := make([]byte, 16<<10) // that nothing compresses
	_, err = rand.Read(value)
	require.NoError(t, err)
	for from := 0; from < 4000; from += 100 {
		b := s.NewBatch()
		for i := range 100 {
			require.NoError(t, b.Set(key(from+i), append(value, byte(i)), nil))
		}
		require.NoError(t, s.Apply(b))
		require.NoError(t, b.Close())
	}
	require.NoError(t, s.Flush())
	readAll := func() int64 {
		for i := range 4000 {
			v, c, err := s.Get(key(i))
			require.NoError(t, err)
			require.True(t, bytes.HasPrefix(v, value))
			require.NoError(t, c.Close())
		}
		return cache.blocks.Metrics().Size
	}
	require.Greater(t, readAll(), int64(size/2))
	share := cache.Share(Sorting, nil, nil)
	require.EqualValues(t, size/8, share.Limit())
	setAside := cache.Held(Bookkeeping)
	require.EqualValues(t, size/10, setAside)
	share.Hold(size - setAside - 8<<20)
	require.Less(t, readAll(), int64(8<<20)+1)
	share.Hold(size - setAside - 8<<20 + 1000) // passed over
	require.EqualValues(t, size-8<<20, cache.reserved.Load())
	share.Hold(0)
	require.Greater(t, readAll(), int64(size/2))
}
