package shardcache

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/meta/schema"
)

const testLimit = 2 << 20

// fixture is a cache, and the loads that it has asked for.
type fixture struct {
	*Cache
	data  *store.Store
	asked []ID
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	blocks := store.NewCache(4 * testLimit)
	data, err := store.Open(store.Options{Dir: "data", FS: store.MemFS(), Cache: blocks})
	require.NoError(t, err)
	f := &fixture{data: data}
	f.Cache = New(data, func(id ID) { f.asked = append(f.asked, id) })
	t.Cleanup(func() {
		f.DropGroup(1)
		require.Zero(t, f.bytes.Load(), "bytes of dropped shards")
		require.NoError(t, data.Close())
		blocks.Close()
	})
	return f
}

func tableID(table int) ID { return ID{1, schema.ShardID{Table: schema.TableID(table)}} }

func rowKey(id ID, key string) []byte {
	return append(keys.AppendRowPrefix(nil, id.Group, id.Shard), key...)
}

// begin returns the shard as the applier gets it.
func (f *fixture) begin(id ID, size Size) *Shard {
	f.View().Missed(rowKey(id, "k"), minWork+int(rowWork*size.Rows))
	return f.Begin(id, size)
}

func (f *fixture) load(t *testing.T, id ID) *Shard {
	t.Helper()
	s := f.begin(id, Size{})
	require.NoError(t, s.Load(t.Context(), f.data.Reader()))
	return s
}

// history has every version that was ever written: the values of each key by timestamp.
type history map[string]map[schema.Timestamp]string

func (h history) at(key string, at schema.Timestamp) (newest schema.Timestamp, value string) {
	for ts, v := range h[key] {
		if ts <= at && ts > newest {
			newest, value = ts, v
		}
	}
	return newest, value
}

// Whenever a shard answers, it answers like the full history: while it is loaded beside writes,
// after trims, and for reads in both directions.
func TestShardAgainstHistory(t *testing.T) {
	f, table := newFixture(t), 0
	rapid.Check(t, func(rt *rapid.T) {
		table++
		id, all := tableID(table), history{}
		drawKey := rapid.StringMatching("(same-head-)?[ab\x00]{1,2}")
		var now, superseded, horizon schema.Timestamp
		var s *Shard
		write := func() {
			key, value := drawKey.Draw(rt, "key"), rapid.StringMatching("[xy]?").Draw(rt, "value")
			now++
			before, old := all.at(key, now)
			if all[key] == nil {
				all[key] = map[schema.Timestamp]string{}
			}
			all[key][now] = value
			stored := keys.AppendVersion(rowKey(id, key), now)
			if s == nil {
				if before != 0 || value == "" {
					superseded = now
				}
				b := f.data.NewBatch()
				require.NoError(rt, cmp.Or(b.Set(stored, []byte(value), nil), f.data.Apply(b, false), b.Close()))
			} else if older, known := s.Put(stored, []byte(value)); known && (old != "" || older != 0) {
				require.Equal(rt, before, older, "the superseded version")
			}
		}
		for range rapid.IntRange(0, 20).Draw(rt, "stored writes") {
			write()
		}
		s, horizon = f.begin(id, Size{Superseded: superseded}), superseded
		defer s.Drop()
		for range rapid.IntRange(0, 10).Draw(rt, "writes during the load") {
			write()
			s.Trim(now)
		}
		require.Nil(rt, f.View().Shard(rowKey(id, "k")))
		require.NoError(rt, s.Load(t.Context(), f.data.Reader()))
		drawTS := func(label string) schema.Timestamp {
			return schema.Timestamp(rapid.IntRange(0, int(now)).Draw(rt, label))
		}
		rt.Repeat(map[string]func(*rapid.T){
			"write": func(*rapid.T) { write() },
			"trim": func(*rapid.T) {
				horizon = max(horizon, drawTS("horizon"))
				s.Trim(horizon)
			},
			"get": func(rt *rapid.T) {
				key, at, since := drawKey.Draw(rt, "key"), drawTS("at"), drawTS("since")
				v, ok := s.Get(rowKey(id, key), at, since)
				ts, value := all.at(key, at)
				switch {
				case !ok:
					require.Less(rt, min(at, since), horizon)
				case v.TS() == 0:
					require.True(rt, value == "" && ts <= since, "missed the version at %d", ts)
				default:
					require.Equal(rt, []any{ts, value}, []any{v.TS(), string(v.Value())})
				}
			},
			"scan": func(rt *rapid.T) {
				lo, hi, at, backward := drawKey.Draw(rt, "lo"), drawKey.Draw(rt, "hi"), drawTS("at"), rapid.Bool().Draw(rt, "backward")
				from, to := keys.AppendEnd(rowKey(id, lo)), keys.AppendEnd(rowKey(id, hi))
				if rapid.Bool().Draw(rt, "whole shard") {
					lo, hi = "", "z"
					from, to = keys.Bounds(rowKey(id, ""))
				}
				var r Range
				var got []Version
				require.True(rt, r.Reset(from, to, backward))
				for !r.Done {
					var ok bool
					if got, ok = s.Read(got, &r, at, 2); !ok {
						require.Less(rt, at, horizon)
						return
					}
				}
				if backward {
					slices.Reverse(got)
				}
				var want, have []string
				for _, key := range slices.Sorted(maps.Keys(all)) {
					if ts, value := all.at(key, at); value != "" && key >= lo && key < hi {
						want = append(want, string(keys.AppendVersion(rowKey(id, key), ts))+value)
					}
				}
				for _, v := range got {
					have = append(have, string(v.Key())+string(v.Value()))
				}
				require.Equal(rt, want, have)
			},
		})
		// Once everything is trimmed, only the live rows take memory.
		s.Trim(now)
		want := 0
		for key := range all {
			if _, value := all.at(key, now); value != "" {
				want += headerBytes + len(rowKey(id, key)) + keys.VersionLen + len(value)
			}
		}
		require.Equal(rt, want, s.arena.live)
	})
}

// A shard is loaded once reading it in the store has cost as much as the load, and only if it fits.
func TestAdmission(t *testing.T) {
	f, id := newFixture(t), tableID(1)
	size := Size{Rows: 2 * minWork}
	f.View().Missed(rowKey(id, "k"), minWork-1)
	require.Empty(t, f.asked)
	f.View().Missed(rowKey(id, "k"), 1)
	require.Equal(t, []ID{id}, f.asked)
	require.Nil(t, f.Begin(id, size))
	f.View().Missed(rowKey(id, "k"), int(rowWork*size.Rows)-minWork)
	require.Len(t, f.asked, 2)
	require.Nil(t, f.Begin(id, Size{Rows: size.Rows, Bytes: testLimit}))
	require.NotNil(t, f.Begin(id, size))
}

// A growing shard displaces idle ones, but not busy ones, and never exceeds the limit.
func TestLimit(t *testing.T) {
	f := newFixture(t)
	grow := func(s *Shard, from, to int) {
		for i := from; i < to; i++ {
			s.Put(keys.AppendVersion(rowKey(s.id, fmt.Sprint(i)), 1), bytes.Repeat([]byte{1}, testLimit/100))
			s.Trim(0)
			require.LessOrEqual(t, f.bytes.Load(), int64(testLimit))
		}
	}
	idle, busy, growing := f.load(t, tableID(1)), f.load(t, tableID(2)), f.load(t, tableID(3))
	grow(idle, 0, 30)
	grow(busy, 0, 30)
	f.Sweep()
	require.Same(t, busy, f.View().Shard(rowKey(busy.id, "0")))
	grow(growing, 0, 60)
	require.Equal(t, []bool{true, false, false}, []bool{idle.Dropped(), busy.Dropped(), growing.Dropped()})
	grow(growing, 60, 90)
	require.Equal(t, []bool{false, true}, []bool{busy.Dropped(), growing.Dropped()})
	_, ok := growing.Get(rowKey(growing.id, "0"), 1, 1)
	require.False(t, ok, "a dropped shard answers")

	for range maxIdleSweeps + 1 {
		f.Sweep()
	}
	require.True(t, busy.Dropped())
}

// When scattered rows are deleted, the others are moved together. Values that readers hold stay as they are.
func TestCompaction(t *testing.T) {
	const rows = 5000
	f := newFixture(t)
	s := f.load(t, tableID(1))
	key := func(i int) []byte { return rowKey(s.id, fmt.Sprint(i)) }
	value := func(i int) []byte { return fmt.Appendf(nil, "%0100d", i) }
	for i := range rows {
		s.Put(keys.AppendVersion(key(i), 1), value(i))
	}
	held, _ := s.Get(key(1), 1, 1)
	full := s.bytes.Load()
	for i := range rows {
		if i%10 != 0 {
			s.Put(keys.AppendVersion(key(i), 2), nil)
		}
	}
	s.Put(keys.AppendVersion(key(0), 3), []byte("newer"))
	s.Trim(2)
	require.Less(t, s.bytes.Load(), full/4)
	for i := range rows {
		v, ok := s.Get(key(i), 2, 2)
		require.True(t, ok)
		if i%10 == 0 {
			require.Equal(t, value(i), v.Value())
		} else {
			require.Zero(t, v.TS())
		}
	}
	require.Equal(t, value(1), held.Value())
}
