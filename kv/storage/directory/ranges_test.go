package directory_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/directory"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// indexKey returns the key of index entry n in the first shard.
func indexKey(n int) []byte {
	w := mvcc.Write{Shard: shards[0], Index: true, Key: fmt.Appendf(nil, "%05d", n)}
	return w.AppendLocator(nil, group)
}

// commitEntries writes a value to the index entries [from, to) of the first shard.
func (m *model) commitEntries(from, to int, value string) {
	m.now += millisecond
	for n := from; n < to; n++ {
		m.write(shards[0], true, n, value, m.now)
	}
	require.NoError(m.t, m.journal.Flush())
}

// readEntries checks the first entries from one on, at most limit.
func (m *model) readEntries(from, limit int, at schema.Timestamp) {
	s, err := mvcc.NewKeyScanner(m.source.Live(), at, at)
	require.NoError(m.t, err)
	defer s.Close()
	_, to := keys.KindBounds(group, keys.KindIndex)
	s.SeekVersions(keys.AppendEnd(indexKey(from)), to)
	want := slices.DeleteFunc(m.live(keys.KindIndex, at), func(key string) bool { return key < string(indexKey(from)) })
	for i := range min(limit, len(want)+1) {
		key, value, ok, err := s.NextEntry()
		require.NoError(m.t, err)
		if require.Equal(m.t, i < len(want), ok, "at key %q", key); ok {
			_, wantValue := m.visible(want[i], at)
			require.Equal(m.t, want[i]+wantValue, string(key)+string(value))
		}
	}
}

// newLargeIndex returns a large shard with the stored index entries [0, count).
func newLargeIndex(t *testing.T, count int) (*model, *directory.Shard) {
	t.Helper()
	m := newModel(t, all)
	m.size = largeShard
	m.commitEntries(0, count, "waiting")
	m.collect(m.now)
	return m, m.admit(shards[0])
}

// Most leases of a large queue, and the deletions of their entries, do not search the store.
func TestLeasesReadLoadedRange(t *testing.T) {
	const count, batch = 1500, 10
	m, s := newLargeIndex(t, count)
	searches := 0
	for from := 0; from < count; from += batch {
		m.readEntries(0, batch, m.now)
		s.LoadWantedRanges()
		m.commitEntries(from, from+batch, "")
		m.collect(m.now)
		if searches += s.Searches(); from == count/2 {
			s.Begin(2, 1)
			m.steps(s, all)
			require.Equal(t, 1, m.dir.Ranges(), "an eviction keeps the empty beginning of the range")
		}
	}
	require.Less(t, searches, count/batch/3)
	m.checkNothingIsLeft()
	require.Zero(t, m.dir.Ranges())
}

// Readers that consume nothing do not draw the whole index into memory, and a range ends when they do.
func TestLoadedRangesAreBounded(t *testing.T) {
	const count = 4000
	m, s := newLargeIndex(t, count)
	for from := range 3 {
		m.readEntries(from, 1, m.now)
	}
	s.LoadWantedRanges()
	require.Zero(t, m.dir.Ranges(), "no two scans have begun at the same key")
	for range 20 {
		m.readEntries(0, all, m.now)
		s.LoadWantedRanges()
	}
	_, size := m.dir.Usage()
	require.Less(t, size, int64(count/2*100))
	for _, want := range []int{1, 0} {
		require.NoError(t, s.Tick())
		require.Equal(t, want, m.dir.Ranges())
	}
}

// Scans see the right entries, whatever happens to them while and after their range is loaded.
func TestRangesAgainstModel(t *testing.T) {
	for seed := range *seeds {
		t.Run(strconv.Itoa(seed), func(t *testing.T) { runRangeHistory(t, seed) })
	}
}

func runRangeHistory(t *testing.T, seed int) {
	t.Helper()
	r, size := rand.New(rand.NewPCG(uint64(seed), 2)), []int{6, 40}[seed%2]
	m, s := newLargeIndex(t, size)
	past := func() schema.Timestamp { return m.horizon + schema.Timestamp(r.Uint64N(uint64(m.now-m.horizon)+1)) }
	endLoad := func() {}
	for step := range 300 {
		switch op := r.IntN(20); {
		case op < 5:
			if m.now += schema.Timestamp(r.IntN(1500)) * millisecond; seed%3 == 0 {
				s.Hurry()
			}
			from := r.IntN(size)
			m.commitEntries(from, from+1+r.IntN(3), []string{"", strconv.Itoa(step)}[r.IntN(2)])
		case op < 9:
			endLoad()
			endLoad = s.BeginRangeLoad(indexKey(r.IntN(2)*r.IntN(size)), 1+r.IntN(size/2))
		case op < 11:
			s.Begin(r.IntN(3), r.Float64())
			m.steps(s, 1+r.IntN(4))
		case op < 14:
			m.collect([]schema.Timestamp{past(), m.now}[r.IntN(2)])
		default:
			m.readEntries(r.IntN(2)*r.IntN(size), all, []schema.Timestamp{past(), m.now}[r.IntN(2)])
		}
	}
	m.checkNothingIsLeft()
	endLoad()
	require.Zero(t, m.dir.Ranges())
}
