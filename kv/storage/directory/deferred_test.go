package directory_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/directory"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// largeShard is the size of a shard that defers deletions, and is never loaded.
var largeShard = directory.Size{Rows: 1 << 30, Bytes: 1 << 40}

// newLargeQueue returns a large shard whose stored rows [0, count) have been looked up.
func newLargeQueue(t *testing.T, count int) (*model, *directory.Shard) {
	t.Helper()
	m := newModel(t, all)
	m.size = largeShard
	m.commit(0, count, "waiting")
	m.collect(m.now)
	s := m.admit(shards[0])
	m.lookUpRows(0, count)
	return m, s
}

// The stored versions of leased and acknowledged rows stay until the next sweep, which needs no search for them.
func TestSweepDeletesDeferredGarbage(t *testing.T) {
	const count = 1000 // several steps
	m, s := newLargeQueue(t, count)
	m.commit(0, count, "leased")
	m.collect(m.now)
	m.commit(10, count, "")
	m.collect(m.now)
	require.Equal(t, count, m.count(keys.KindRow))
	require.Empty(t, m.journal.Garbage())
	m.lookUp(m.now)

	s.Searches()
	s.Begin(1, 1)
	m.steps(s, all)
	require.Less(t, s.Searches(), count/10, "a few notes of lookups may have displaced each other")
	require.Equal(t, 10, m.count(keys.KindRow))
	require.Equal(t, m.now, m.journal.CleanUpTo(m.now))
	m.checkNothingIsLeft()
}

// A restart does not bring back a row whose deletion was deferred.
func TestRestartWithDeferredDeletions(t *testing.T) {
	m, _ := newLargeQueue(t, 10)
	m.commit(0, 10, "")
	m.collect(m.now)
	for range 2 {
		m.restart(all)
		m.collect(m.now)
		m.lookUp(m.now)
	}
	m.checkNothingIsLeft()
}

// A restart searches the store neither for deferred rows nor for their index entries. A sweep then does so by itself.
func TestRestartDefersSearchesForEntries(t *testing.T) {
	const count = 1000 // several steps
	m, _ := newLargeQueue(t, count)
	writeEntries := func(value string) {
		m.now += millisecond
		for n := range count {
			m.write(shards[0], true, n, value, m.now)
		}
		require.NoError(t, m.journal.Flush())
	}
	writeEntries("entry")
	require.NoError(t, m.journal.Remove(shards[0]))
	m.collect(m.now)
	m.admit(shards[0])
	m.commit(0, count, "")
	writeEntries("")
	m.collect(m.now)
	require.Less(t, m.clean, m.now)

	m.restart(all)
	s := m.journal.Shard(shards[0])
	require.Zero(t, s.Searches())
	m.lookUp(m.now)
	m.steps(s, all)
	require.Equal(t, m.now, m.journal.CleanUpTo(m.now))
	require.Zero(t, m.count(keys.KindRow)+m.count(keys.KindIndex))
	m.checkNothingIsLeft()
}

// A deferred deletion outlasts neither the page of its tombstone nor a later insert of the key.
func TestInsertAboveDeferredDeletion(t *testing.T) {
	m, s := newLargeQueue(t, 1)
	m.commit(0, 1, "")
	m.commit(0, 1, "again, with a longer page than the tombstone has")
	m.collect(m.now)
	s.Begin(0, 0.3)
	m.steps(s, all)
	m.restart(all)
	m.commit(0, 1, "")
	m.checkNothingIsLeft()
}

// If a version with deferred garbage is stored as history, the replica learns that it must collect below it.
func TestHistoryAboveDeferredDeletion(t *testing.T) {
	m, s := newLargeQueue(t, 1)
	m.commit(0, 1, "leased")
	leased := m.now
	m.collect(m.now)
	m.commit(0, 1, "")
	m.now += 40_000 * millisecond
	m.commit(1, 2, "this commit stores the history")
	w := mvcc.Write{Shard: shards[0], Key: []byte("00000")}
	require.Contains(t, m.superseding, string(w.AppendKey(nil, group, leased)))
	s.Begin(1, 1)
	m.steps(s, all)
	m.collect(leased)
	m.checkNothingIsLeft()
}

// Deletions are not deferred for long, nor if the rows are consumed in key order.
func TestDeferringEnds(t *testing.T) {
	const count = 2000
	m, s := newLargeQueue(t, count)
	m.commit(0, 100, "")
	m.collect(m.now)
	for ticks := 0; m.count(keys.KindRow) == count; ticks++ {
		require.Less(t, ticks, 31)
		m.commit(count, count+1, "keeps the shard from settling")
		require.NoError(t, s.Tick())
		m.steps(s, all)
	}

	m.commit(100, 1100, "")
	m.collect(m.now)
	for range 10 {
		require.Equal(t, count-100, m.count(keys.KindRow))
		m.scan(keys.KindRow, m.now, false)(all)
	}
	m.steps(s, all)
	m.commit(1100, 1200, "")
	m.collect(m.now)
	require.Equal(t, count-1200, m.count(keys.KindRow))
}

// A shard that only checks keys has no rows, but its filter is sized by its keys and then stays.
func TestFilterOfKeyShard(t *testing.T) {
	plain := shards[0]
	defer func() { shards[0] = plain }()
	shards[0].Partition = schema.IndexPartition
	m := newModel(t, 256<<10)
	m.commit(0, 20000, "forwarding entry")
	s := m.admit(shards[0])
	for range 3 {
		m.lookUpRows(50000, 54000)
		m.steps(s, all)
	}
	s.Searches()
	require.Zero(t, m.lookUpRows(50000, 54000))
	require.Less(t, s.Searches(), 100)
}

// A shard without a filter, as after a restart, gets one after far fewer searches than it has rows.
func TestFirstFilterComesSoon(t *testing.T) {
	m := newModel(t, all)
	m.commit(0, 10, "waiting")
	m.size = directory.Size{Rows: 200_000, Bytes: 1 << 30}
	s := m.admit(shards[0])
	m.lookUpRows(50000, 53000)
	m.steps(s, all)
	s.Searches()
	m.lookUpRows(50000, 53000)
	require.Less(t, s.Searches(), 100)
}

// The filter of a shard that keeps growing leaves room for the keys to come.
func TestFilterOfGrowingShard(t *testing.T) {
	m := newModel(t, all)
	m.commit(0, 1000, "waiting")
	m.size = directory.Size{Rows: 1000, Bytes: 1 << 30}
	s := m.admit(shards[0])
	growTo := func(rows int) {
		m.commit(int(m.size.Rows), rows, "waiting")
		m.size.Rows = int64(rows)
		s.Evict()
		m.steps(s, all)
	}
	m.lookUpRows(50000, 53000)
	m.steps(s, all)
	growTo(10000)
	for range 2 { // these searches pay for the second filter
		m.lookUpRows(50000, 90000)
	}
	m.steps(s, all)
	growTo(30000)
	s.Searches()
	require.Zero(t, m.lookUpRows(50000, 54000))
	require.Less(t, s.Searches(), 100)
}
