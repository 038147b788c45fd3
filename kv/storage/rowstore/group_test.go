package rowstore

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/directory"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

var regular = schema.ShardID{Table: table}

func keyOf(name string) []byte { return append(keys.AppendRowPrefix(nil, group, regular), name...) }

func newOwner(t *testing.T) *testOwner {
	t.Helper()
	o := openOwner(t, store.NewCrashableMem(), 64<<10, func(int) map[schema.ShardID]ShardInfo { return nil })
	t.Cleanup(o.close)
	return o
}

// put commits a row of the regular table, and returns the timestamp.
func (o *testOwner) put(kind mvcc.WriteKind, name, value string) schema.Timestamp {
	return o.commit(1, mvcc.Write{Shard: regular, Kind: kind, Key: []byte(name), Value: []byte(value)})
}

func (o *testOwner) commit(setBytes int, writes ...mvcc.Write) schema.Timestamp {
	ts := schema.Timestamp(o.applied + 1)
	o.apply(entry{func(*testOwner) error { return o.write(writes, ts, setBytes) }, map[schema.ShardID]ShardInfo{regular: {Newest: ts, Superseded: ts}}})
	return ts
}

// A row is cached once it has been changed, or looked up by itself.
func TestWhichRowsAreCached(t *testing.T) {
	o := newOwner(t)
	isCached := func(name string, access Access) bool {
		_, ok := o.get(keyOf(name), mvcc.Query{At: 100}, access)
		return ok
	}
	o.put(mvcc.Insert, "a", "old")
	o.put(mvcc.Insert, "b", "old")
	o.put(mvcc.Replace, "b", "new")
	require.True(t, isCached("b", Some))
	require.Equal(t, []bool{false, false, true}, []bool{isCached("a", Some), isCached("a", One), isCached("a", Some)})
}

// A commit may be published after a lookup has read the store, and before it fills the cache.
func TestOvertakenLookup(t *testing.T) {
	o, q := newOwner(t), mvcc.Query{At: mvcc.MaxTimestamp}
	o.put(mvcc.Insert, "a", "old")
	o.s.CountSeeks(keyOf("a"), 15, true) // the next seek asks to admit the shard
	o.onCall = func() { o.put(mvcc.Replace, "a", "new") }
	first, _ := o.get(keyOf("a"), q, One)
	second, _ := o.get(keyOf("a"), q, One)
	require.Equal(t, "old new", fmt.Sprintf("%s %s", first.Value, second.Value))
}

// Rows that nobody asks for make way for others.
func TestRowCacheBound(t *testing.T) {
	c, s := &newOwner(t).rows, new(Shard)
	all := 4 * int(c.share.Limit()) / maxCachedValue
	for i := range all {
		c.put(nil, []byte{byte(i), byte(i >> 8)}, s, 1, make([]byte, maxCachedValue))
		require.NotNil(t, c.get([]byte{0, 0}))
	}
	require.Less(t, len(c.young)+len(c.old), all/4)
	require.Nil(t, c.get([]byte{1, 0}))
}

// A read of the past may begin below the horizon while a collection runs. If Forgot still allows
// that read, its snapshot must keep the versions that the collection was about to remove.
func TestSnapshotDuringCollection(t *testing.T) {
	o := newOwner(t)
	o.makeBusy(regular)
	past := o.put(mvcc.Insert, "a", "old")
	var snapshot *mvcc.View
	_, err := o.Trim(t.Context(), Horizons{All: o.put(mvcc.Replace, "a", "new")}, func() error {
		snapshot = o.s.Snapshot(o.data.Mark(), nil, table, past)
		require.LessOrEqual(t, o.Forgot(table), past)
		return nil
	}, nil)
	require.NoError(t, err)
	defer snapshot.Close()
	seeker := mvcc.NewSeeker(snapshot)
	defer seeker.Close()
	v, err := seeker.Get(keyOf("a"), mvcc.Query{At: past})
	require.NoError(t, err)
	require.Equal(t, "old", string(v.Value))
}

// A long collection in the store does not hold up the trimming of the directory.
func TestTrimBesideCollection(t *testing.T) {
	o := newOwner(t)
	o.put(mvcc.Insert, "stored", "old")
	o.put(mvcc.Replace, "stored", "new")
	o.makeBusy(regular)
	o.put(mvcc.Insert, "journaled", "old")
	o.collector.turn.Lock(t.Context())
	trimmed, err := o.Trim(t.Context(), Horizons{All: o.put(mvcc.Replace, "journaled", "new")}, isReady, nil)
	o.collector.turn.Unlock()
	require.NoError(t, err)
	collected, err := o.Collect(t.Context())
	require.NoError(t, err)
	require.Equal(t, []int{1, 1}, []int{trimmed, collected})
}

// The keys of a history wait in the list, not for scans of their shards, and nothing is done before
// they are due. After a restart their shard is scanned.
func TestHistoryWaits(t *testing.T) {
	o := newOwner(t)
	o.put(mvcc.Insert, "k", "v1")
	before, now := o.put(mvcc.Replace, "k", "v2"), o.put(mvcc.Replace, "k", "v3")
	c, h := &o.collector, Horizons{All: now, Kept: map[schema.TableID]schema.Timestamp{table: before}}
	require.Equal(t, 1, o.collect(h, nil))
	require.Len(t, c.list.items, 1)
	require.Empty(t, c.missed)
	require.False(t, o.due(&h))
	require.NoError(t, o.loadCollector())
	require.Equal(t, before, c.clean)
	require.Len(t, c.missed, 1)
	require.Equal(t, 1, o.collect(Horizons{All: now}, nil))
}

// After a transaction with too many keys for the collector's list, the scan covers only those that are not listed.
func TestScanAfterBulkDelete(t *testing.T) {
	o := newOwner(t)
	deletes := make([]mvcc.Write, 800)
	for i := range deletes {
		deletes[i] = mvcc.Write{Shard: regular, Kind: mvcc.Delete, Key: fmt.Appendf(nil, "%03d%5000s", i, "")}
	}
	ts := o.commit(1<<20, deletes...)
	ranges, _ := o.beginScan(regular)
	require.Len(t, ranges, 1)
	require.Equal(t, fmt.Sprint(len(o.collector.list.items)), string(ranges[0].from[keys.RowOffset:][:3]))
	require.Equal(t, len(deletes), o.collect(Horizons{All: ts}, nil))
}

// After a restart, the collector finds the garbage of the last moments without reading the shard's old blocks.
func TestRestartReadsOnlyRecentBlocks(t *testing.T) {
	fs := store.NewCrashableMem()
	infosAt := func(applied int) map[schema.ShardID]ShardInfo {
		ts := schema.Timestamp(applied)
		return map[schema.ShardID]ShardInfo{regular: {Rows: 4000, Newest: ts, Superseded: ts}}
	}
	o := openOwner(t, fs, 64<<10, infosAt)
	o.s.AllowJournals(func(schema.TableID) bool { return false })
	for i := range 4000 {
		o.put(mvcc.Insert, fmt.Sprint(i), fmt.Sprintf("%1000d", i))
	}
	require.Equal(t, 1, o.collect(Horizons{All: o.put(mvcc.Replace, "1", "collected")}, nil))
	o.put(mvcc.Replace, "2000", "new")
	ts := o.put(mvcc.Delete, "3000", "")
	o.close()

	o = openOwner(t, fs, 64<<10, infosAt)
	defer o.close()
	before := o.data.Metrics().BlockCache.Misses
	require.Equal(t, 3, o.collect(Horizons{All: ts}, nil))
	require.Less(t, o.data.Metrics().BlockCache.Misses-before, int64(150), "the shard has 500 blocks")
}

// A leader whose horizon for a table goes back sends no checkpoint, because it lacks the versions there.
func TestCheckpointBelowLeadersHorizon(t *testing.T) {
	o, now := newOwner(t), schema.Timestamp(0)
	o.makeBusy(regular)
	sendsAt := func(horizon schema.Timestamp) (sent bool) {
		require.NoError(t, o.sendCheckpoints([]directory.Garbage{{Shard: regular}}, &Horizons{All: horizon}, func([]byte) bool {
			sent = true
			return true
		}))
		return sent
	}
	for round := 0; now == 0 || !sendsAt(now); round++ { // the shard is loaded in the background first
		require.Less(t, round, 1000)
		time.Sleep(time.Millisecond)
		for range 24 {
			now = o.put(mvcc.Replace, "busy", strings.Repeat("x", 500))
		}
		o.collect(Horizons{All: now}, nil)
		require.False(t, sendsAt(now-1))
	}
}

// The first key of a series is known to be new, except at the times of a load with too many keys to track.
func TestNewSeriesNeedsNoSeek(t *testing.T) {
	o := newOwner(t)
	isKnown := func(at int) bool {
		_, ok := o.get(keyOf(fmt.Sprintf("a new host at %08d", at)), mvcc.Query{At: 100}, Some)
		return ok
	}
	o.put(mvcc.Insert, "host 1 at 00000020", "row")
	require.True(t, isKnown(10))
	load := make([]mvcc.Write, endsNoted+1)
	for host := range load {
		load[host] = mvcc.Write{Shard: regular, Key: fmt.Appendf(nil, "other %d at 00000015", host), Value: []byte("row")}
	}
	o.commit(1<<20, load...)
	require.Equal(t, []bool{false, true}, []bool{isKnown(15), isKnown(16)})
}

// Rows that get another form while old versions are looked for are not removed in their place.
func TestReplaceMeetsCollector(t *testing.T) {
	o, looks := newOwner(t), 0
	ts := o.put(mvcc.Insert, "a", "row")
	r := collection{ctx: t.Context(), g: o.Group, batch: o.data.NewBatch()}
	require.NoError(t, r.step(func() (int, error) {
		if looks++; looks > 1 {
			return 0, nil // it sees that there is nothing to remove
		}
		o.apply(entry{func(*testOwner) error { return o.Replace(nil, nil) }, o.infos})
		return 1, r.batch.Delete(keys.AppendVersion(keyOf("a"), ts), nil)
	}))
	v, _ := o.get(keyOf("a"), mvcc.Query{At: ts}, Some)
	require.True(t, v.Found)
	require.Equal(t, 2, looks)
}
