package replica

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// A watch reports the nearest key that has got a value in its direction, and ends if it may have missed one.
func TestKeyWatch(t *testing.T) {
	s := &shard{}
	s.id, s.lastTS = schema.ShardID{Table: 7}, 10
	g := &Group{}
	g.m = new(machine)
	m := g.m
	m.shards = &shardSet{inUse: map[schema.ShardID]*shard{s.id: s}}
	keyOf := func(key string) []byte { return append(keys.AppendRowPrefix(nil, m.gid, s.id), key...) }
	// apply shows the watches an entry. It calls meanwhile after the entry's writes.
	apply := func(meanwhile func(), writes ...mvcc.Write) {
		s.addKeyWatches = s.watching()
		for i := range writes {
			m.noteKey(s, &writes[i])
		}
		meanwhile()
		s.publishKeyWatches(s.lastTS + 1)
		s.lastTS++
	}
	start := keys.AppendEnd(keyOf("m"))
	require.Nil(t, g.WatchKeys(s.id, 9, start, false), "the reader has not seen the newest commit")
	up, down := g.WatchKeys(s.id, 10, start, false), g.WatchKeys(s.id, 10, start, true)
	var late *KeyWatch
	apply(func() { late = g.WatchKeys(s.id, 10, start, false) },
		mvcc.Write{Kind: mvcc.Insert, Key: []byte("x")}, mvcc.Write{Kind: mvcc.Delete, Key: []byte("n")}, mvcc.Write{Kind: mvcc.Replace, Key: []byte("p")})
	apply(func() {}, mvcc.Write{Kind: mvcc.Insert, Key: []byte("c")}, mvcc.Write{Kind: mvcc.Insert, Key: []byte("q")}, mvcc.Write{Kind: mvcc.Insert, Key: []byte("a")})
	for w, want := range map[*KeyWatch]string{up: "p", down: "c"} {
		first, ok := g.FirstWritten(w)
		require.True(t, ok)
		require.Equal(t, keyOf(want), first)
	}
	_, ok := g.FirstWritten(late)
	require.False(t, ok, "it has begun in the middle of an entry")
	apply(func() {}, mvcc.Write{Kind: mvcc.Pack, Key: []byte("a")})
	_, ok = g.FirstWritten(up)
	require.False(t, ok, "a part has further keys")
}
