package directory_test

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/directory"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

var seeds = flag.Int("seeds", 30, "random histories of TestModel")

const group, table, millisecond = 1, 1, schema.Timestamp(1) << schema.LogicalBits

var shards = []schema.ShardID{{Table: table}, {Table: table, Partition: 1}}

// model plays a replica, and remembers every version that it has written.
type model struct {
	t       *testing.T
	data    *store.Store
	dir     *directory.Directory
	source  *mvcc.Source
	journal *directory.Journal

	versions            map[string]map[schema.Timestamp]string // by store key
	isInsert            map[string]map[schema.Timestamp]bool
	now, horizon, clean schema.Timestamp
	garbage             map[string]schema.Timestamp // keys to collect in the store, with their newest commit
	size                directory.Size              // what the replica says of each shard
	superseding         []string                    // the stored versions that may have garbage below them
	slack               int64                       // of the directory, unless 0
}

func newModel(t *testing.T, limit int64) *model {
	t.Helper()
	data, err := store.Open(store.Options{Dir: "data", FS: store.MemFS()})
	require.NoError(t, err)
	m := &model{t: t, data: data, versions: map[string]map[schema.Timestamp]string{}, garbage: map[string]schema.Timestamp{}, now: 1, horizon: 1}
	m.isInsert = map[string]map[schema.Timestamp]bool{}
	t.Cleanup(func() {
		m.dir.Close()
		require.NoError(t, data.Close())
	})
	m.restart(limit)
	return m
}

func (m *model) Size(schema.ShardID) directory.Size {
	return directory.Size{Rows: m.size.Rows, Bytes: m.size.Bytes, Newest: m.now}
}

func (m *model) Storing(storeKey []byte, supersedes bool) {
	if supersedes {
		m.garbage[string(storeKey[:len(storeKey)-keys.VersionLen])] = m.now
		m.superseding = append(m.superseding, string(storeKey))
	}
}

// restart loses all memory. A crash keeps a prefix of the batches, so it is the same as an earlier restart.
func (m *model) restart(limit int64) {
	if m.dir != nil {
		m.journal.Close()
		m.dir.Close()
	}
	for key := range m.versions {
		m.garbage[key] = m.now // a replica scans its shards after a restart
	}
	m.dir = directory.New(m.data, directory.Options{Limit: limit})
	m.source = mvcc.NewSource(m.data, m.dir, nil)
	if m.slack != 0 {
		m.dir.SetSlack(m.slack)
	}
	m.journal = m.dir.NewJournal(group, m)
	require.NoError(m.t, m.journal.Open(directory.Collected{Clean: m.clean, Unreadable: map[schema.TableID]schema.Timestamp{table: m.horizon}}))
}

func (m *model) admit(id schema.ShardID) *directory.Shard {
	m.dir.Missed(keys.AppendRowPrefix(nil, group, id), 1, true)
	m.journal.Admit(id)
	return m.journal.Shard(id)
}

func (m *model) visible(key string, at schema.Timestamp) (ts schema.Timestamp, value string) {
	for t, v := range m.versions[key] {
		if ts < t && t <= at {
			ts, value = t, v
		}
	}
	return ts, value
}

// successor returns the timestamp of a key's first version after ts, or 0.
func (m *model) successor(key string, ts schema.Timestamp) (next schema.Timestamp) {
	for t := range m.versions[key] {
		if t > ts && (next == 0 || t < next) {
			next = t
		}
	}
	return next
}

func (m *model) write(id schema.ShardID, index bool, n int, value string, ts schema.Timestamp) {
	w := mvcc.Write{Shard: id, Index: index, Key: fmt.Appendf(nil, "%05d", n), Value: []byte(value)}
	key := string(w.AppendLocator(nil, group))
	newest, before := m.visible(key, m.now)
	insert := before == "" && value != "" && ts > newest
	if m.versions[key] == nil {
		m.versions[key] = map[schema.Timestamp]string{}
	} else if older, _ := m.visible(key, ts); ts < m.now && older == 0 || value != "" && m.isInsert[key][m.successor(key, ts)] {
		return // it would belie the insert that followed it
	}
	if insert && m.isInsert[key] == nil {
		m.isInsert[key] = map[schema.Timestamp]bool{}
	}
	if insert {
		m.isInsert[key][ts] = true
	}
	m.versions[key][ts] = value
	if s := m.journal.Shard(id); s != nil {
		ok, err := s.Add(&directory.Write{Key: w.Key, Value: w.Value, TS: ts, Index: index, Insert: insert})
		if require.NoError(m.t, err); ok {
			return
		}
	}
	m.garbage[key] = m.now
	m.journal.NoteStored(id, []byte(key))
	m.set(w.AppendKey(nil, group, ts), w.Value)
}

func (m *model) set(key, value []byte) {
	b := m.data.NewBatch()
	defer b.Close()
	require.NoError(m.t, b.Set(key, value, nil))
	require.NoError(m.t, m.data.Apply(b))
}

func (m *model) trim(at schema.Timestamp) {
	if pinned, ok := m.dir.Pinned(at)[table]; ok {
		at = pinned
	}
	m.horizon = at
	for _, id := range shards {
		_, err := m.journal.Trim(id, at, m.clean)
		require.NoError(m.t, err)
	}
}

func (m *model) collect(at schema.Timestamp) {
	m.trim(at)
	c, err := mvcc.NewCollector(m.source.Live(), m.horizon, m.clean)
	require.NoError(m.t, err)
	defer c.Close()
	b := m.data.NewBatch()
	defer b.Close()
	for key, by := range m.garbage {
		_, err := c.Key(b, []byte(key))
		if require.NoError(m.t, err); by <= m.horizon {
			delete(m.garbage, key)
		}
	}
	require.NoError(m.t, m.data.Apply(b))
	m.clean = max(m.clean, m.journal.CleanUpTo(m.horizon))
}

// count returns the number of keys of a kind in the store.
func (m *model) count(kind keys.Kind) (n int) {
	from, to := keys.KindBounds(group, kind)
	it, err := m.data.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
	require.NoError(m.t, err)
	defer it.Close()
	for ok := it.First(); ok; ok = it.Next() {
		n++
	}
	return n
}

func (m *model) live(kind keys.Kind, at schema.Timestamp) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.versions)), func(key string) bool {
		_, value := m.visible(key, at)
		return value == "" || keys.Kind(key[4]) != kind
	})
}

// scan begins to read all keys of a kind. It returns a function that checks up to n more, and
// reports whether the scan has ended.
func (m *model) scan(kind keys.Kind, at schema.Timestamp, backward bool) func(n int) bool {
	snapshot := m.source.Snapshot(m.data.Mark(), nil, table, at)
	s, err := mvcc.NewKeyScanner(snapshot, at, at)
	require.NoError(m.t, err)
	want, next := m.live(kind, at), s.NextEntry
	if from, to := keys.KindBounds(group, kind); backward {
		s.SeekLast(from, to, nil)
		slices.Reverse(want)
		next = s.PrevEntry
	} else {
		s.SeekVersions(from, to)
	}
	return func(n int) bool {
		for range n {
			key, value, ok, err := next()
			require.NoError(m.t, err)
			require.Equal(m.t, len(want) > 0, ok, "at key %q", key)
			if !ok {
				require.NoError(m.t, s.Close())
				require.NoError(m.t, snapshot.Close())
				return true
			}
			_, wantValue := m.visible(want[0], at)
			require.Equal(m.t, want[0]+wantValue, string(key)+string(value))
			want = want[1:]
		}
		return false
	}
}

// lookUp checks each key at a timestamp, and whether it has changed since.
func (m *model) lookUp(at schema.Timestamp) {
	s := mvcc.NewSeeker(m.source.Live())
	defer s.Close()
	for key := range m.versions {
		_, want := m.visible(key, at)
		version, err := s.Get([]byte(key), mvcc.Query{At: at, Since: at})
		got := version.Value
		require.NoError(m.t, err)
		require.Equal(m.t, want, string(got), "key %q", key)
		newest, _ := m.visible(key, m.now)
		w := mvcc.Write{Shard: keys.Shard([]byte(key[5:])), Index: keys.Kind(key[4]) == keys.KindIndex, Key: []byte(key[keys.RowOffset:]), CheckTS: at}
		version, err = s.Get(w.AppendLocator(nil, group), mvcc.Query{At: mvcc.MaxTimestamp, Since: w.CheckTS, Need: mvcc.NeedChange})
		ts := version.TS
		require.NoError(m.t, err)
		require.Equal(m.t, max(newest, at), max(ts, at), "key %q", key)
	}
}

// steps does up to n steps of a shard's maintenance.
func (m *model) steps(s *directory.Shard, n int) {
	for more := s != nil; more && n > 0; n-- {
		var err error
		more, err = s.Step()
		require.NoError(m.t, err)
	}
}

const all = 1 << 30

// Lookups and open scans see the right versions under any order of commits, late commits, maintenance
// and restarts. In the end, the store has nothing but the live keys.
func TestModel(t *testing.T) {
	gotest.Slow(t)
	for seed := range *seeds {
		t.Run(strconv.Itoa(seed), func(t *testing.T) { runHistory(t, seed) })
	}
}

func runHistory(t *testing.T, seed int) {
	t.Helper()
	r := rand.New(rand.NewPCG(uint64(seed), 1))
	size := []int{3, 10, 30}[seed%3]
	if seed%30 == 29 {
		size = 500 // a sweep takes several steps
	}
	limit := func() int64 { return []int64{int64(size) << 9, all, all}[r.IntN(3)] }
	m := newModel(t, limit())
	if seed%2 == 1 {
		m.size = largeShard
	}
	past := func() schema.Timestamp { return m.horizon + schema.Timestamp(r.Uint64N(uint64(m.now-m.horizon)+1)) }
	var scans []func(int) bool
	advance := func(n int) { scans = slices.DeleteFunc(scans, func(scan func(int) bool) bool { return scan(n) }) }
	var read schema.Timestamp // no commit arrives below a read
	for step := range 400 {
		id := shards[r.IntN(len(shards))]
		switch op := r.IntN(40); {
		case op < 14:
			m.now += schema.Timestamp(1+r.IntN(300)) * millisecond
			ts := m.now
			if op < 4 {
				ts = min(max(past(), read)+1, m.now)
			}
			for i := range 1 + r.IntN(size/2) {
				value := []string{"", "", fmt.Sprint(step, i), fmt.Sprint(step, i) + strings.Repeat(strconv.Itoa(r.IntN(2)), 1100)}[r.IntN(4)]
				m.write(id, r.IntN(3) == 0, r.IntN(size), value, ts)
			}
			if s := m.journal.Shard(id); s != nil && seed%4 != 0 {
				s.Hurry()
			}
			require.NoError(t, m.journal.Flush())
		case op < 22:
			m.admit(id).Begin(max(r.IntN(7)-3, 0), min(1.3*r.Float64(), 1))
			if step%3 == 0 {
				m.journal.Shard(id).BeginFilter()
			}
			fallthrough
		case op < 26:
			m.steps(m.journal.Shard(id), 1+r.IntN(6))
		case op < 27:
			m.trim(past())
		case op < 30:
			m.collect(past())
		case op < 32:
			at := past()
			read, scans = max(read, at), append(scans, m.scan(keys.KindRow+keys.Kind(r.IntN(3)/2), at, r.IntN(2) == 0))
		case op < 35:
			advance(1 + r.IntN(size))
		case op < 37:
			advance(all)
			m.restart(limit())
			m.lookUp(m.now)
		case op < 39:
			m.lookUp(past())
		case r.IntN(3) == 0:
			require.NoError(t, m.journal.Remove(id))
		}
	}
	advance(all)
	m.checkNothingIsLeft()
}

// checkNothingIsLeft empties the directory. The store must then have the live keys, and nothing else.
func (m *model) checkNothingIsLeft() {
	m.collect(m.now)
	for _, id := range shards {
		require.NoError(m.t, m.journal.Remove(id))
	}
	m.lookUp(m.now)
	for _, kind := range []keys.Kind{keys.KindRow, keys.KindIndex, keys.KindPage, keys.KindBody, 'r'} {
		require.Len(m.t, m.live(kind, m.now), m.count(kind), "kind %d", kind)
	}
	_, left := m.dir.Usage()
	require.Zero(m.t, left)
	require.Zero(m.t, m.dir.AppendedBytes())
}
