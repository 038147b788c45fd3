package writeindex

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/storage/store"
)

func newSpace(maxBytes int64) *Space {
	cache := store.NewCache(16 * maxBytes)
	defer cache.Close() // a share counts without blocks too
	return &Space{
		Memory:    cache.Share(store.WriteIndexes, nil, nil),
		NewFile:   func() (store.File, error) { return store.MemFS().Create("run", "") },
		CheckDisk: func() error { return nil },
	}
}

// Views at random positions equal a replay of the writes, under random additions and rollbacks, in
// memory and in files.
func FuzzIndex(f *testing.F) {
	for seed := range uint64(6) {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, seed uint64) {
		random, space := rand.New(rand.NewPCG(seed, 0)), newSpace(int64(seed%2)<<30)
		randomKey := func() []byte { return fmt.Appendf(nil, "%03d", random.IntN(1+random.IntN(300))) }
		x := New(space)
		var log []entry
		for round := range 150 {
			for range random.IntN(60) {
				e := entry{randomKey(), bytes.Repeat([]byte{byte(round), byte(len(log))}, random.IntN(1<<random.IntN(13))), Position(len(log) + 1)}
				log = append(log, e)
				require.NoError(t, x.Add(t.Context(), e.key, e.value, e.at))
			}
			require.NoError(t, x.Flush(t.Context()))
			if random.IntN(3) == 0 {
				log = log[:max(0, len(log)-random.IntN(100))]
				x.Truncate(Position(len(log)))
			}
			at := max(0, len(log)-random.IntN(2)*random.IntN(500))
			view, want := x.View(Position(at)), map[string][]byte{}
			require.Less(t, view.Runs(), 12)
			for _, e := range log[:at] {
				want[string(e.key)] = e.value
			}

			from, to, descending := randomKey(), randomKey(), round%2 == 0
			value, found, err := view.Get(from)
			require.NoError(t, err)
			require.Equal(t, want[string(from)] != nil, found)
			require.Equal(t, string(want[string(from)]), string(value))

			maps.DeleteFunc(want, func(key string, _ []byte) bool { return key < string(from) || key >= string(to) })
			var got []string
			require.NoError(t, view.Scan(from, to, descending, func(key, value []byte) bool {
				require.Equal(t, string(want[string(key)]), string(value))
				got = append(got, string(key))
				return true
			}))
			if descending {
				slices.Reverse(got)
			}
			require.Equal(t, slices.Sorted(maps.Keys(want)), got)
		}
		x.Truncate(0)
		require.Zero(t, space.Used())
	})
}

// An index that exceeds its memory keeps only a small part there, and a full disk leaves it usable.
func TestLargeIndex(t *testing.T) {
	const writes = 10_000
	space := newSpace(1 << 20)
	x := New(space)
	add := func(first int) error {
		for i := first; i < first+writes; i++ {
			if err := x.Add(t.Context(), fmt.Append(nil, i), make([]byte, 1000), Position(i)); err != nil {
				return err
			}
		}
		return x.Flush(t.Context())
	}
	require.NoError(t, add(1))
	require.Less(t, space.Used(), space.Memory.Limit())

	errFull := errors.New("full")
	space.CheckDisk = func() error { return errFull }
	require.ErrorIs(t, add(writes+1), errFull)
	x.Truncate(writes)
	count := 0
	require.NoError(t, x.View(newest).Scan(nil, []byte("a"), false, func(_, _ []byte) bool { count++; return true }))
	require.Equal(t, writes, count)
}
