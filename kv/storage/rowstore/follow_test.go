package rowstore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/copies"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// A tail gets the commits after its snapshot. Any other change of the shard's rows breaks it.
func TestFollow(t *testing.T) {
	id := schema.ShardID{Table: table}
	infos := map[schema.ShardID]ShardInfo{id: {Newest: 5}}
	o := openOwner(t, store.NewCrashableMem(), 0, func(int) map[schema.ShardID]ShardInfo { return infos })
	share := o.data.Cache().Share(store.SortedRows, nil, nil)
	follow := func(at, want schema.Timestamp) *copies.Tail {
		tail := copies.NewTail(share, 1000, nil)
		snap, asOf := o.s.Follow(group, id, tail, at)
		require.Equal(t, want, asOf)
		require.NoError(t, snap.Close())
		return tail
	}
	apply := func(change func(*testOwner) error) { o.apply(entry{change, infos}) }
	write := func(o *testOwner) error {
		return o.write([]mvcc.Write{
			{Shard: id, Kind: mvcc.Delete, Key: []byte("row")},
			{Shard: id, Kind: mvcc.Delete, Key: []byte("entry"), Index: true},
			{Shard: schema.ShardID{Table: table, Start: 1}, Kind: mvcc.Delete, Key: []byte("elsewhere")},
		}, 9, 0)
	}

	o.isFollower = true // which has readers too
	tail := follow(3, 5)
	apply(write)
	writes := tail.Take(nil)
	require.Len(t, writes, 1)
	require.Equal(t, []any{"row", schema.Timestamp(9)}, []any{string(writes[0].Key), writes[0].TS})
	require.False(t, tail.IsBroken())

	row := keys.AppendVersion(append(keys.AppendRowPrefix(nil, group, id), "row"...), 4)
	for name, change := range map[string]func(){
		"another tail": func() { follow(7, 7) },
		"retention":    func() { apply(func(o *testOwner) error { return o.Drop([]schema.ShardID{id}, nil) }) },
		"a merge":      func() { apply(func(o *testOwner) error { return o.Import(row, nil) }) },
		"a snapshot":   func() { require.NoError(t, o.Install(isReady)) },
	} {
		tail := follow(7, 7)
		change()
		require.True(t, tail.IsBroken(), name)
	}
	tail = follow(7, 7)
	o.close()
	require.True(t, tail.IsBroken())
}
