package sortcache

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// TestDemand checks that a shard is due only after scans have asked for it for a while, and only once for
// each request, and that the number of shards is bounded. Package txn tests the runs under real writes.
func TestDemand(t *testing.T) {
	c := &Cache{Options: Options{Patience: time.Hour}, shards: map[Key]*entry{}, tables: map[schema.TableID]int{}}
	key := Key{Group: 1, Shard: schema.ShardID{Table: 5}}
	c.Want(key, []byte{1}, []schema.ColumnID{2, 1})
	require.Empty(t, c.Due())
	c.shards[key].dueAt = time.Now()
	require.Empty(t, c.Due())
	c.Want(key, []byte{1}, []schema.ColumnID{3, 1})
	require.Equal(t, []Key{key}, c.Due())
	require.Empty(t, c.Due())
	require.Equal(t, []schema.ColumnID{1, 2, 3}, c.shards[key].columns)

	require.True(t, c.Has(5))
	c.shards[key].usedAt = time.Now().Add(-keepFor - time.Second)
	c.Due()
	require.False(t, c.Has(5))
	for key.Shard.Start = range int64(maxShards + 1) {
		c.Want(key, nil, nil)
	}
	require.Len(t, c.shards, maxShards)
}

type fakeWatch struct{ isClosed bool }

func (w *fakeWatch) IsIntact() bool { return !w.isClosed }
func (w *fakeWatch) Close()         { w.isClosed = true }

// TestMakeRoom checks that an unused shard is dropped whole, and that a shard in use loses only its
// last runs and then waits before it is sorted again.
func TestMakeRoom(t *testing.T) {
	s, err := store.Open(store.Options{Dir: "data", FS: store.MemFS()})
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Close()) }()
	c := New(s, Options{Patience: time.Hour})
	defer c.Close()
	c.mu.Lock() // the store's cache may call makeRoom too
	defer c.mu.Unlock()
	eighth := c.share.Limit() / 8
	add := func(table schema.TableID, idle time.Duration) *entry {
		e := &entry{usedAt: time.Now().Add(-idle), isDue: true}
		for range 4 {
			e.runs = append(e.runs, &Run{bytes: eighth, watch: new(fakeWatch)})
			c.share.Add(eighth)
		}
		c.shards[Key{Shard: schema.ShardID{Table: table}}], c.tables[table] = e, 1
		return e
	}
	unused, used := add(1, yieldAfter), add(2, 0)
	require.True(t, c.makeRoom(eighth, yieldAfter))
	require.Empty(t, unused.runs)
	require.Len(t, c.shards, 1)

	require.False(t, c.makeRoom(5*eighth, yieldAfter), "a new run must not displace one that is in use")
	require.Len(t, used.runs, 4)

	last := used.runs[3]
	require.True(t, c.makeRoom(5*eighth, 0))
	require.Len(t, used.runs, 3)
	require.False(t, last.watch.IsIntact())
	require.Equal(t, 3*eighth, c.share.Bytes())
	require.False(t, used.isDue)
	require.Greater(t, time.Until(used.dueAt), c.Patience)
}

// A shard is urgent after scans have opened enough small parts, but not at first, and not again at once.
func TestUrgency(t *testing.T) {
	c := &Cache{Options: Options{Patience: time.Hour}, urgent: make(chan Key, 2), shards: map[Key]*entry{}, tables: map[schema.TableID]int{}}
	key := Key{Group: 1, Shard: schema.ShardID{Table: 5}}
	isUrgentAfter := func(parts int) bool {
		c.NoteSmallParts(key, parts)
		return len(c.Urgent()) > 0 && <-c.Urgent() == key
	}
	require.False(t, isUrgentAfter(urgentParts), "no scan has asked for the shard")
	c.Want(key, []byte{1}, nil)
	require.False(t, isUrgentAfter(urgentParts))
	e := c.shards[key]
	e.dueAt = time.Now()
	require.True(t, isUrgentAfter(1))
	e.urgentAt = time.Time{}
	require.False(t, isUrgentAfter(urgentParts-1))
	require.True(t, isUrgentAfter(1))
	e.urgentAt = time.Now().Add(time.Hour)
	require.False(t, isUrgentAfter(urgentParts))

	// Many more parts end the patience for a new shard, but not for one that was sorted in vain.
	key.Shard.Sequence++
	c.Want(key, []byte{1}, nil)
	require.False(t, isUrgentAfter(impatientParts-1))
	require.True(t, isUrgentAfter(1))
	c.backOff(c.shards[key])
	c.Want(key, []byte{2}, nil)
	require.False(t, isUrgentAfter(impatientParts))
}

// TestRunIsSorted writes rows in the order of time, and reads them back by series, across row groups.
func TestRunIsSorted(t *testing.T) {
	table := &schema.Table{OrderBy: []int{1, 0}, Columns: []schema.Column{{ID: 1, Type: types.Of(types.Timestamptz)}, {ID: 2, Type: types.Of(types.Text)}}}
	w := runWriter{table: table, ordinals: []int{0, 1}, groupRows: 4}
	rows := vector.NewBuilder(w.kinds()...)
	for i, host := range []string{"b", "a", "c", "a", "b", "a"} {
		require.NoError(t, rows.AppendDatums([]vector.Datum{vector.IntDatum(int64(10 + i)), vector.StringDatum(host)}))
	}
	run, err := w.write(schema.ShardID{}, rows)
	require.NoError(t, err)
	require.Len(t, run.Header.Groups, 2)
	times := run.Header.Shards[0].Times
	require.Equal(t, []any{int64(10), int64(15), true}, []any{times.Min, times.Max, times.IsKnown})
	rows.Reset()
	require.NoError(t, run.appendTo(rows))
	require.Equal(t, []int64{11, 13, 15, 10, 14, 12}, rows.Columns()[0].I64[:6])
	require.Equal(t, "c", string(rows.Columns()[1].Bytes(5)))
}
