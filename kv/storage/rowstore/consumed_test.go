package rowstore

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

func sliceAt(n int) schema.ShardID { return schema.ShardID{Table: table, Start: 1e6 * int64(1+n)} }

// rowsOf returns writes of the first rows of some shards.
func rowsOf(kind mvcc.WriteKind, rows int, shards ...schema.ShardID) (writes []mvcc.Write) {
	for _, id := range shards {
		for row := range rows {
			w := mvcc.Write{Shard: id, Kind: kind, Key: fmt.Appendf(nil, "%03d", row)}
			if !kind.Tombstone() {
				w.Value = []byte("\x00\x00message")
			}
			writes = append(writes, w)
		}
	}
	return writes
}

func setOf(writes []mvcc.Write) []byte {
	var set mvcc.WriteSet
	for _, w := range writes {
		set.Begin(w.Shard, 0)
		set.Add(w.Kind, w.Check, w.Key, w.Value)
	}
	return set.Bytes()
}

// commitSets applies an entry with one commit for each list of writes.
func (o *testOwner) commitSets(sets ...[]mvcc.Write) {
	o.apply(entry{change: func(*testOwner) (err error) {
		for i, writes := range sets {
			err = errors.Join(err, o.BeginSet(setOf(writes)), o.write(writes, schema.Timestamp(10*(o.applied+1)+i), 1))
		}
		return err
	}})
}

func TestWhichSlicesAreConsumed(t *testing.T) {
	var many []schema.ShardID
	for n := range 2 * maxEntryLoads {
		many = append(many, sliceAt(n))
	}
	lease := append(rowsOf(mvcc.Delete, minConsumedRows, sliceAt(0)), rowsOf(mvcc.Insert, minConsumedRows, sliceAt(1))...)
	for name, c := range map[string]struct {
		sets     [][]mvcc.Write
		admitted int
	}{
		"a lease, with the slice that it moves rows to": {[][]mvcc.Write{lease}, 2},
		"a producer":        {[][]mvcc.Write{rowsOf(mvcc.Insert, 50, many...)}, 0},
		"a few changes":     {[][]mvcc.Write{rowsOf(mvcc.Delete, minConsumedRows-1, sliceAt(0))}, 0},
		"scattered changes": {[][]mvcc.Write{rowsOf(mvcc.Delete, 2, many...)}, 0},
		"a regular table":   {[][]mvcc.Write{rowsOf(mvcc.Delete, 50, regular)}, 0},
		"many slices":       {[][]mvcc.Write{rowsOf(mvcc.Delete, 50, many...)}, maxEntryLoads},
		"a written slice":   {[][]mvcc.Write{rowsOf(mvcc.Insert, 1, sliceAt(0)), lease}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOwner(t)
			o.commitSets() // the first entry after a start admits nothing
			o.commitSets(c.sets...)
			require.Len(t, o.s.dir.Shards(group), c.admitted)
		})
	}
}

// The rows of a consumed slice are read from memory, and the collector need not seek their old versions.
func TestConsumedSliceNeedsNoSeeks(t *testing.T) {
	o, id := newOwner(t), sliceAt(0)
	o.commitSets(rowsOf(mvcc.Insert, 40, id))
	o.commitSets(rowsOf(mvcc.Delete, 20, id))
	require.Empty(t, o.collector.list.items)
	require.Equal(t, 40, o.collect(Horizons{All: 100}, nil), "the rows and their tombstones")

	// Only memory can still know the last row once the store has lost it.
	key := append(keys.AppendRowPrefix(nil, group, id), "039"...)
	b := o.data.NewBatch()
	require.NoError(t, errors.Join(b.Delete(keys.AppendVersion(key[:len(key):len(key)], 10), nil), o.data.Apply(b), b.Close()))
	v, _ := o.get(key, mvcc.Query{At: 100, Since: 100}, Some)
	require.True(t, v.Found)
}
