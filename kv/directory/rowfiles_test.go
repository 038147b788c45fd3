package directory_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/directory"
)

// evictAll stores the rows of a shard, and removes them from memory.
func (m *model) evictAll(s *directory.Shard) {
	s.Begin(2, 1)
	m.steps(s, all)
}

// overflowingQueue returns a shard that is too large to be loaded, and whose lookups have earned it row files.
func overflowingQueue(t *testing.T, rows int) (*model, *directory.Shard) {
	t.Helper()
	m := newModel(t, 1<<20)
	m.size = directory.Size{Rows: 20_000, Bytes: 4 << 20}
	m.commit(0, rows, "waiting")
	s := m.admit(shards[0])
	m.commit(0, 1, "leased")
	m.lookUp(m.now)
	require.Zero(t, s.RowFileHits())
	m.steps(s, all)
	return m, s
}

// Row files have the rows that were stored before them and those that are evicted later, but never an outdated one.
func TestRowFiles(t *testing.T) {
	const rows = 600
	m, s := overflowingQueue(t, rows)
	before := m.now
	m.lookUp(m.now)
	require.Equal(t, rows-1, s.RowFileHits(), "all but the row in memory")

	m.commit(0, 100, "")
	m.commit(100, 200, "leased")
	m.commit(rows, rows+50, "new")
	m.evictAll(s)
	m.lookUp(m.now)
	require.Equal(t, rows-100+50, s.RowFileHits())
	m.lookUp(before)

	// A tombstone that is trimmed leaves no trace in memory that could hide a copy.
	m.commit(100, 300, "")
	m.collect(m.now)
	m.lookUp(m.now)
}

// A shard that fits in memory gets no row files while it waits to be loaded.
func TestNoRowFilesBeforeLoad(t *testing.T) {
	m := newModel(t, all)
	m.size = directory.Size{Rows: 20_000, Bytes: 4 << 20}
	m.commit(0, 600, "waiting")
	s := m.admit(shards[0])
	m.commit(0, 1, "leased")
	m.lookUp(m.now)
	m.steps(s, all)
	require.Zero(t, m.dir.RowFileBytes())
}

func TestRowFilesAreGivenUp(t *testing.T) {
	t.Run("nobody reads them", func(t *testing.T) {
		m, s := overflowingQueue(t, 600)
		for tick := range 12 {
			require.Positive(t, m.dir.RowFileBytes(), "tick %d", tick)
			if tick < 6 {
				m.lookUp(m.now)
			}
			require.NoError(t, s.Tick())
		}
		require.Zero(t, m.dir.RowFileBytes())
		m.lookUp(m.now)
	})
	t.Run("the queue drains", func(t *testing.T) {
		m, s := overflowingQueue(t, 4000)
		m.lookUp(m.now)
		require.NoError(t, s.Tick())
		require.Positive(t, m.dir.RowFileBytes())
		m.commit(0, 3900, "")
		require.NoError(t, s.Tick())
		require.Zero(t, m.dir.RowFileBytes())
	})
	t.Run("the disk fills", func(t *testing.T) {
		m, s := overflowingQueue(t, 600)
		require.Positive(t, m.dir.RowFileBytes())
		m.isDiskFull = true
		require.NoError(t, s.Tick())
		m.lookUp(m.now)
		m.steps(s, all)
		require.Zero(t, m.dir.RowFileBytes())
	})
}
