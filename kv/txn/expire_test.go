package txn

import (
	"context"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// Slices older than a table's retention go, with their segments and entries, and nothing
// else does; rows that come for them later are there again; what a crash has left halfway
// is finished.
func TestExpire(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.SealQuiet = -1 })
	tbl := e.table(func(s *schema.Table) {
		s.Key, s.Zone = []int{0, 1}, "UTC"
		s.Indexes = []schema.Index{{ID: 7, Name: "v", Keys: []schema.IndexKey{{Column: 3}}, State: schema.IndexReady}}
	})
	const first, slices = 50, 300 // the slice of 2000-01-01 stays
	var rows []row
	for i := range int64(slices) {
		for j := range int64(10) {
			rows = append(rows, row{ts: (first + i) * tbl.Width, id: j, v: j})
		}
	}
	rows = append(rows, row{ts: vector.TimeNegInfinity, id: 1}, row{ts: vector.TimeInfinity, id: 1})
	e.insert(tbl, rows...)
	require.Len(t, e.all(tbl), len(rows)) // from now on all groups have carried it out
	require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
	segments := func() (n, rows int) {
		for _, g := range e.host.Groups() {
			require.NoError(t, segment.List(e.data.Reader(), g.ID(), tbl.ID, func(_ segment.ID, h *segment.Header) {
				n++
				for _, sh := range h.Shards {
					rows += int(sh.Rows)
				}
			}))
		}
		return n, rows
	}
	sealed, _ := segments()
	require.Greater(t, sealed, 2)
	at := func(slice int64) time.Time { return time.UnixMicro(vector.EpochUnixMicro + (first+slice)*tbl.Width) }
	current := func(schema.TableID) *schema.Table { return tbl }
	n, err := e.db.Retention.Expire(bg, tbl.ID, current, at(slices))
	require.NoError(t, err)
	require.Zero(t, n, "a table without a retention")

	tbl.Retention = 100 * tbl.Width
	n, err = e.db.Retention.Expire(bg, tbl.ID, current, at(slices))
	require.NoError(t, err)
	require.GreaterOrEqual(t, n, 198)
	left := len(e.all(tbl)) // slices begin anywhere
	require.True(t, left == 10*100+2 || left == 10*101+2, "%d rows", left)
	fewer, _ := segments()
	require.Less(t, fewer, sealed)
	require.Zero(t, e.keysBefore(tbl, (first+198)*tbl.Width))
	require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
	_, rowsSealed := segments()
	require.Equal(t, left, rowsSealed, "a segment keeps nothing of the slices that are gone")
	require.Len(t, e.all(tbl), left)

	e.insert(tbl, row{ts: 10 * tbl.Width, id: 1})
	require.Len(t, e.all(tbl), left+1)

	// A transaction that writes the table is not waited for long.
	tx := e.begin(ReadCommitted)
	require.NoError(t, tx.Insert(bg, tbl, batchOf([]row{{ts: 10 * tbl.Width, id: 9}})))
	_, err = e.db.Retention.Expire(bg, tbl.ID, current, at(slices))
	require.ErrorIs(t, err, ErrBusy)
	require.NoError(t, tx.Commit(bg))
	require.Len(t, e.all(tbl), left+2)

	rev, err := e.cluster.SetShardState(bg, e.db.Retention.List(tbl, math.MinInt64, tbl.RetainedFrom(at(100))-vector.EpochUnixMicro), schema.ShardExpired)
	require.NoError(t, err)
	e.oracle.AdvanceMeta(rev)
	require.NoError(t, e.db.Recover(context.Background(), func(schema.TableID) bool { return true }))
	require.Len(t, e.all(tbl), left)
}

// keysBefore counts the keys of rows and entries in slices that begin before a time.
func (e *env) keysBefore(tbl *schema.Table, us int64) (n int) {
	for _, g := range e.host.Groups() {
		for _, kind := range []keys.Kind{keys.KindRow, keys.KindIndex} {
			from, to := keys.TableBounds(g.ID(), kind, tbl.ID)
			it, err := e.data.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
			require.NoError(e.t, err)
			for ok := it.First(); ok; ok = it.Next() {
				if k, err := keys.Decode(it.Key()); err == nil && k.Shard.Start < us && k.Shard.Start > vector.TimeNegInfinity+1 {
					n++
				}
			}
			require.NoError(e.t, it.Close())
		}
	}
	return n
}
