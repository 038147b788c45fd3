package directory_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/directory"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
)

// commit writes a value to the rows [from, to) of the first shard.
func (m *model) commit(from, to int, value string) {
	m.now += millisecond
	for n := from; n < to; n++ {
		m.write(shards[0], false, n, value, m.now)
	}
	require.NoError(m.t, m.journal.Flush())
}

// A queue stores no versions, and its journal and memory stay level although some messages never leave.
func TestQueue(t *testing.T) {
	m := newModel(t, 2<<20)
	s, body := m.admit(shards[0]), strings.Repeat("b", 2000)
	m.commit(0, 200, body)
	m.commit(0, 200, "leased"+body)
	require.Equal(t, 200, m.count(keys.KindBody), "an update keeps the body")
	for n := 0; n < 10000; n += 100 {
		m.commit(n+200, n+300, body)
		m.commit(n+1, n+100, "")
		m.collect(m.now)
		m.steps(s, all)
	}
	_, size := m.dir.Usage()
	require.Less(t, size, int64(300*500))
	require.Less(t, m.count(keys.KindBody), 3*300)
	require.Zero(t, m.count(keys.KindRow))
	m.restart(2 << 20)
	m.lookUp(m.now)
}

// Writers keep the limit by themselves if the background maintenance does not run.
func TestLimit(t *testing.T) {
	const limit = 256 << 10
	m := newModel(t, limit)
	m.admit(shards[0])
	for n := 0; n < 10000; n += 50 {
		m.commit(n, n+50, strings.Repeat("v", 200))
		_, size := m.dir.Usage()
		require.Less(t, size, int64(limit*5/4))
	}
	m.lookUp(m.now)
}

func TestAdmissionAndIdleness(t *testing.T) {
	m := newModel(t, all)
	row := keys.AppendRowPrefix(nil, group, shards[0])
	m.dir.Missed(row, directory.SeekWork, false)
	m.journal.Admit(shards[0])
	require.Nil(t, m.journal.Shard(shards[0]), "one read is not worth a load")
	m.set(keys.AppendPart(nil, group, shards[1], []byte("k")), []byte("part"))
	require.Nil(t, m.admit(shards[1]), "a shard with parts")

	m.dir.Missed(row, 100*directory.SeekWork, false)
	m.journal.Admit(shards[0])
	s := m.journal.Shard(shards[0])
	m.commit(0, 10, "v")
	ticks := 0
	for ; m.journal.Shard(shards[0]) != nil && ticks < 100; ticks++ {
		require.Equal(t, ticks < 6, m.count(keys.KindPage) > 0, "it settles after a minute")
		require.NoError(t, s.Tick())
		m.steps(s, all)
	}
	require.Equal(t, 61, ticks, "it leaves after ten minutes")
	m.lookUp(m.now)
}

// A snapshot keeps the rows of a dropped shard, with their bodies.
func TestDrop(t *testing.T) {
	m := newModel(t, all)
	m.commit(50, 100, "stored")
	m.admit(shards[0])
	m.commit(0, 50, strings.Repeat("b", 2000))
	scan := m.scan(keys.KindRow, m.now, false)
	require.NoError(t, m.journal.Drop(shards[0]))
	require.True(t, scan(all))
	require.Zero(t, m.count(keys.KindRow)+m.count(keys.KindPage)+m.count(keys.KindBody))
}

// A corrupt page makes its shard unreadable, rather than stale, and does not stop the replica.
func TestCorruptPage(t *testing.T) {
	m := newModel(t, all)
	m.commit(0, 1, "old")
	m.admit(shards[0])
	m.commit(0, 1, "new")
	m.set(append(keys.AppendShard(keys.AppendPrefix(nil, group, keys.KindPage), shards[0]), 0, 0, 0, 0, 0, 0, 0, 1, 0), []byte("\x01\xff"))
	m.restart(all)
	m.commit(1, 2, "later")
	require.NoError(t, m.journal.Remove(shards[0]))
	found, err := m.hasFirstRow()
	require.False(t, found)
	require.NotNil(t, store.Damage(err))
	require.Equal(t, 2, m.count(keys.KindPage))
	require.True(t, m.journal.Corrupt())
}

// A stopped replica's shards take no memory and fail reads, and the next replica does not inherit them.
func TestClosedJournal(t *testing.T) {
	m := newModel(t, all)
	m.admit(shards[0])
	m.commit(0, 100, "v")
	m.journal.Close()
	_, size := m.dir.Usage()
	require.Zero(t, size)
	found, err := m.hasFirstRow()
	require.False(t, found)
	require.ErrorIs(t, err, store.ErrReplaced)
	require.NoError(t, m.dir.ForgetGroup(group))
	require.Empty(t, m.dir.Shards(group))
}

// History stays in memory until it is old, memory is short, or readers have lost much time to it.
func TestHistory(t *testing.T) {
	for name, cause := range map[string]func(*model){
		"age":    func(m *model) { m.now += 30_000 * millisecond },
		"memory": func(m *model) { m.commit(1000, 1700, strings.Repeat("v", 900)) },
		"readers": func(m *model) {
			for range 70 {
				m.scan(keys.KindRow, m.now, false)(all)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := newModel(t, 1<<20)
			m.admit(shards[0])
			m.commit(0, 1000, "v")
			snapshot := m.now
			m.commit(0, 1000, "")
			m.now += 10_000 * millisecond
			m.commit(2000, 2001, "v")
			require.Zero(t, m.count(keys.KindRow))
			cause(m)
			m.commit(2001, 2002, "v")
			require.Positive(t, m.count(keys.KindRow))
			m.lookUp(snapshot)
		})
	}
}

// Trimming a tombstone deletes all stored versions below it, whichever of them a lookup has found.
func TestTrimAfterLookup(t *testing.T) {
	for _, lookUpNewer := range []bool{false, true} {
		m := newModel(t, all)
		m.commit(0, 1, "older")
		m.collect(m.now)
		s := m.admit(shards[0])
		m.lookUp(m.now)
		m.commit(0, 1, "newer")
		s.Begin(2, 1)
		if m.steps(s, all); lookUpNewer {
			m.lookUp(m.now)
		}
		m.commit(0, 1, "")
		m.trim(m.now)
		require.Zero(t, m.count(keys.KindRow))
	}
}

// A commit that is applied again finds its own stored versions, whether or not the shard has been loaded.
func TestCommitThatIsPartlyStored(t *testing.T) {
	for _, loaded := range []bool{false, true} {
		m := newModel(t, all)
		w, ts := mvcc.Write{Shard: shards[0], Key: []byte("00000")}, m.now+millisecond
		m.set(w.AppendKey(nil, group, ts), nil) // the transaction deletes the row, and then inserts it
		s := m.admit(shards[0])
		if loaded {
			s.Begin(3, 0)
			m.steps(s, all)
		}
		s.MayBeStored(ts)
		m.now = ts
		m.write(shards[0], false, 0, "", ts)
		m.write(shards[0], false, 0, "v", ts)
		require.NoError(t, m.journal.Flush())
		m.trim(m.now)
		require.Zero(t, m.count(keys.KindRow))
	}
}

// The inserts of a large commit leave nothing to trim. If the commit is applied again after a crash, a later
// delete still removes the copy that the store has of it.
func TestLargeInsertLeavesNoGarbage(t *testing.T) {
	m := newModel(t, all)
	m.commit(100, 101, "stored")
	w, ts := mvcc.Write{Shard: shards[0], Key: []byte("00000")}, m.now+millisecond
	m.set(w.AppendKey(nil, group, ts), []byte("v"))
	s := m.admit(shards[0])
	s.MayBeStored(ts)
	m.commit(0, 10, "v")
	require.Empty(t, m.journal.Garbage())
	m.commit(0, 1, "")
	m.trim(m.now)
	require.Equal(t, 1, m.count(keys.KindRow))
}

// A row that is inserted and deleted in memory causes no search. A delete that arrives after the next insert
// of its key still removes the stored row.
func TestInsertNeedsNoSearch(t *testing.T) {
	m := newModel(t, all)
	m.commit(0, 1, "stored")
	s := m.admit(shards[0])
	m.commit(1, 10, "v")
	m.commit(1, 10, "")
	m.trim(m.now)
	require.Zero(t, s.Searches())

	m.now += 2 * millisecond
	for _, w := range []directory.Write{{Value: []byte("again"), TS: m.now, Insert: true}, {TS: m.now - millisecond}} {
		w.Key = []byte("00000")
		_, err := s.Add(&w)
		require.NoError(t, errors.Join(err, m.journal.Flush()))
	}
	m.trim(m.now)
	require.Zero(t, m.count(keys.KindRow))
}

// Eviction drops the copies of stored rows before it stores any journaled row.
func TestEvictionPrefersCopies(t *testing.T) {
	m := newModel(t, 256<<10)
	m.commit(0, 40, strings.Repeat("b", 4000))
	s := m.admit(shards[0])
	s.Begin(3, 0)
	m.steps(s, all)
	for n := 100; n < 600; n += 50 {
		m.commit(n, n+50, strings.Repeat("v", 200))
		m.steps(s, all)
	}
	require.Equal(t, 40, m.count(keys.KindRow))
	m.lookUp(m.now)
}

// A replica without readers loads a shard too, once trimming has searched the store often enough.
func TestTrimmingCausesLoad(t *testing.T) {
	m := newModel(t, all)
	m.commit(0, 100, "v")
	s := m.admit(shards[0])
	m.commit(0, 50, "")
	m.trim(m.now)
	m.steps(s, all)
	_, size := m.dir.Usage()
	require.Positive(t, size)
}

// An update keeps an equal body and replaces another, also in a shard that has left
// the directory and reuses the positions of its pages.
func TestUpdateAfterLookup(t *testing.T) {
	m := newModel(t, all)
	a, b := strings.Repeat("a", 2000), strings.Repeat("b", 2000)
	m.admit(shards[0])
	m.commit(0, 1, a)
	m.lookUp(m.now)
	m.commit(0, 1, "leased"+a)
	require.Equal(t, 1, m.count(keys.KindBody))
	m.commit(0, 1, b)
	m.lookUp(m.now)

	require.NoError(t, m.journal.Remove(shards[0]))
	m.admit(shards[0])
	m.commit(0, 1, b)
	m.commit(0, 1, a)
	m.lookUp(m.now)
}

// A scan at an old timestamp does not see the newest stored version, so trimming must not rely on it.
func TestTrimAfterOldScan(t *testing.T) {
	m := newModel(t, all)
	m.commit(0, 1, "older")
	m.collect(m.now)
	m.commit(0, 1, "newer")
	m.admit(shards[0])
	m.scan(keys.KindRow, m.horizon, false)(all)
	m.commit(0, 1, "")
	m.trim(m.now)
	require.Zero(t, m.count(keys.KindRow))
}

// lookUpRows looks for the rows [from, to) of the first shard, and returns how many have a version.
func (m *model) lookUpRows(from, to int) (count int) {
	s := mvcc.NewSeeker(m.source.Live())
	defer s.Close()
	for n := from; n < to; n++ {
		version, err := s.Get(append(keys.AppendRowPrefix(nil, group, shards[0]), fmt.Appendf(nil, "%05d", n)...), mvcc.Query{At: m.now, Since: m.now})
		found := version.Found
		if require.NoError(m.t, err); found {
			count++
		}
	}
	return count
}

// A shard that is too large to be loaded stops searching the store for missing keys, in lookups and in
// trimming. It still finds the rows that are stored later, and replaces a filter that they have filled.
func TestFilter(t *testing.T) {
	const limit = 256 << 10
	m := newModel(t, limit)
	m.commit(0, 1000, "v")
	m.size = directory.Size{Rows: 1000, Bytes: limit}
	s := m.admit(shards[0])
	searchesForMissingRows := func() int {
		s.Searches()
		require.Zero(t, m.lookUpRows(50000, 54000))
		return s.Searches()
	}
	require.Equal(t, 4000, searchesForMissingRows())
	m.steps(s, all)
	require.Less(t, searchesForMissingRows(), 100)

	m.commit(60000, 60500, "v")
	m.commit(60000, 60500, "")
	m.trim(m.now)
	require.Less(t, s.Searches(), 25)

	for n := 1000; n < 12000; n += 500 {
		m.commit(n, n+500, "v")
	}
	require.Equal(t, 12000, m.lookUpRows(0, 12000))
	m.size.Rows = 12000
	require.Greater(t, searchesForMissingRows(), 500)
	for range 3 {
		searchesForMissingRows()
		m.steps(s, all)
	}
	require.Less(t, searchesForMissingRows(), 400)
	require.Equal(t, 12000, m.lookUpRows(0, 12000))
}

// A shard gets no filter if that would take too much of the directory.
func TestFilterLimit(t *testing.T) {
	m := newModel(t, 8<<10)
	m.size = directory.Size{Rows: 8000}
	s := m.admit(shards[0])
	m.lookUpRows(0, 2000)
	m.steps(s, all)
	_, size := m.dir.Usage()
	require.Zero(t, size)
}

// Trimming deletes the stored versions that a lookup has found without another search, although other
// rows have been stored in between.
func TestTrimAfterLookupAndEviction(t *testing.T) {
	m := newModel(t, all)
	m.commit(0, 10, "v")
	m.collect(m.now)
	s := m.admit(shards[0])
	m.lookUpRows(0, 10)
	m.commit(10, 15, "v")
	s.Evict()
	m.steps(s, all)
	m.commit(0, 10, "")
	m.trim(m.now)
	require.Zero(t, s.Searches())
	require.Equal(t, 5, m.count(keys.KindRow))
}

// An eviction stores the waiting rows, but not the recent garbage. Repeated evictions store that too.
func TestEvictionSparesRecentGarbage(t *testing.T) {
	m := newModel(t, all)
	s := m.admit(shards[0])
	m.commit(0, 100, "waiting")
	m.commit(100, 110, "leased")
	m.commit(100, 110, "")
	m.commit(110, 120, "")
	s.Evict()
	m.steps(s, all)
	require.Equal(t, 120, m.count(keys.KindRow), "all versions of the rows with an old page")
	for range 10 {
		s.Evict()
		m.steps(s, all)
	}
	require.Zero(t, m.count(keys.KindPage))
	m.lookUp(m.now)
}

// The directory, the memtables and the bookkeeping leave a quarter of any cache to blocks.
func TestDefaultLimit(t *testing.T) {
	for mebibytes, want := range map[int64]int64{16: 4, 32: 8, 48: 20, 80: 32, 128: 56, 4096: 2048} {
		cache := store.NewCache(mebibytes << 20)
		data, err := store.Open(store.Options{Dir: "data", FS: store.MemFS(), Cache: cache})
		require.NoError(t, err)
		limit := directory.New(data, directory.Options{}).Limit()
		require.Equal(t, want<<20, limit)
		require.LessOrEqual(t, limit+data.SetAsideBytes(), mebibytes<<20/4*3)
		require.NoError(t, data.Close())
		cache.Close()
	}
}

// A scan reports a stored version after an eviction has stored a newer one. Trimming must not take the
// report for the newest version.
func TestTrimAfterOvertakenScan(t *testing.T) {
	for _, lookUpFirst := range []bool{false, true} {
		m := newModel(t, all)
		m.commit(0, 1, "older")
		m.collect(m.now)
		s := m.admit(shards[0])
		if lookUpFirst {
			m.lookUp(m.now)
		}
		scan := m.scan(keys.KindRow, m.now, false)
		m.commit(0, 1, "newer")
		s.Begin(2, 1)
		m.steps(s, all)
		scan(all)
		m.commit(0, 1, "")
		m.trim(m.now)
		require.Zero(t, m.count(keys.KindRow))
	}
}

// A filter has the rows that were stored behind its cursor while it was being built.
func TestEvictionDuringFilterBuild(t *testing.T) {
	m := newModel(t, all)
	s := m.admit(shards[0])
	m.commit(0, 10, "v")
	s.BeginFilter()
	s.ReadForFilter()
	s.Begin(2, 1)
	for s.IsSweeping() {
		require.NoError(t, s.Sweep())
	}
	m.steps(s, all)
	require.Equal(t, 10, m.lookUpRows(0, 10))
}

func (m *model) hasFirstRow() (bool, error) {
	s := mvcc.NewSeeker(m.source.Live())
	defer s.Close()
	v, err := s.Get(append(keys.AppendRowPrefix(nil, group, shards[0]), "00000"...), mvcc.Query{At: mvcc.MaxTimestamp})
	return v.Found, err
}

// A shard that leaves for a large transaction returns with its filter, which has all rows stored by then.
func TestFilterSurvivesBypass(t *testing.T) {
	const limit = 256 << 10
	m := newModel(t, limit)
	m.size = directory.Size{Rows: 1000, Bytes: limit}
	s := m.admit(shards[0])
	s.BeginFilter()
	m.steps(s, all)
	m.commit(0, 100, "journaled")
	for m.journal.Shard(shards[0]) != nil {
		_, err := s.LeaveGradually()
		require.NoError(t, err)
	}
	m.commit(100, 200, "stored")

	s = m.admit(shards[0])
	require.Equal(t, 200, m.lookUpRows(0, 200))
	s.Searches()
	require.Zero(t, m.lookUpRows(5000, 6000))
	require.Less(t, s.Searches(), 50)
}
