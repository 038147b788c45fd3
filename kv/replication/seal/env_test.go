package seal_test

import (
	"context"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/seal"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/txn/txntest"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// sliceRows is how many consecutive row numbers share a slice.
const sliceRows = 100

// cacheBytes is small, so that a table can outgrow it.
const cacheBytes = 1 << 20

// env has one table in one group, and a Sealer that works only when a test calls it. It is that
// Sealer's Coordinator, so a test can set what the Sealer learns about its node.
type env struct {
	t       *testing.T
	data    *store.Store
	cluster *cluster.Cluster
	group   *replica.Group
	db      *txn.DB // writes and reads the rows
	table   *schema.Table
	sealer  *seal.Sealer

	horizon          schema.Timestamp
	isDraft          bool
	diskErr, readErr error
	// afterSnapshot, unless nil, is called whenever the Sealer has begun a read.
	afterSnapshot func()
}

// newEnv creates the table (ts, host, n), and lets change give it a key or an order.
func newEnv(t *testing.T, change func(*schema.Table)) *env {
	cache := store.NewCache(cacheBytes)
	t.Cleanup(cache.Close)
	n := txntest.Start(t, cache)
	e := &env{t: t, data: n.Data, cluster: n.Cluster, group: n.Group, db: n.DB, table: n.Table(change), horizon: math.MaxInt64}
	e.sealer = seal.Start(e, seal.Options{
		Data: e.data, Quiet: -1,
		PackRows: 16, HotWrites: 2048, SegmentRows: sliceRows, AddRows: 1, GroupRows: segment.GroupRows,
	})
	t.Cleanup(e.sealer.Close)
	return e
}

func keyed(t *schema.Table) { t.Key, t.KeyName = []int{1, 0}, "t_pkey" }

func (e *env) Codec(t *schema.Table) (*mvcc.Codec, error)              { return mvcc.NewCodec(t) }
func (e *env) View() *cluster.View                                     { return e.cluster.View() }
func (e *env) LedGroups() []*replica.Group                             { return []*replica.Group{e.group} }
func (e *env) Horizon(schema.TableID) schema.Timestamp                 { return e.horizon }
func (e *env) Dropped(schema.TableID) bool                             { return false }
func (e *env) CheckDiskSpace(schema.GroupID) error                     { return e.diskErr }
func (e *env) CompactRows(context.Context, schema.TableID, bool) error { return nil }

func (e *env) Table(schema.TableID) *schema.Table {
	if e.isDraft {
		return nil
	}
	return e.table
}

func (e *env) BeginRead(ctx context.Context, g schema.GroupID, _ schema.TableID) (*seal.Read, error) {
	if e.readErr != nil {
		return nil, e.readErr
	}
	read, err := e.db.ReadGroup(ctx, g)
	if err != nil {
		return nil, err
	}
	if read.Horizon = min(read.Horizon, e.horizon); e.afterSnapshot != nil {
		e.afterSnapshot()
	}
	return read, nil
}

// insert commits the rows with the numbers in [from, to), and returns a later timestamp.
func (e *env) insert(from, to int64) schema.Timestamp {
	ctx, rows := e.t.Context(), vector.NewBuilder(vector.Int64, vector.Int64, vector.Int64)
	for n := from; n < to; n++ {
		require.NoError(e.t, rows.AppendDatums([]vector.Datum{vector.IntDatum(1e6 + n*1e6/sliceRows), vector.IntDatum(n % 2), vector.IntDatum(n)}))
	}
	tx := e.db.Begin(txn.ReadCommitted)
	require.NoError(e.t, tx.Insert(ctx, e.table, rows.Batch()))
	require.NoError(e.t, tx.Commit(ctx))
	require.NoError(e.t, e.db.Leaders.CatchUp(ctx))
	now, err := e.db.Now(ctx)
	require.NoError(e.t, err)
	return now
}

// requireRows checks that the table has exactly the numbers below count, and returns them in the order of a scan.
func (e *env) requireRows(count int64) (got []int64) {
	e.t.Helper()
	tx := e.db.Begin(txn.ReadCommitted)
	require.NoError(e.t, tx.EachBatch(e.t.Context(), e.table, func(b *vector.Batch) error {
		for i := range b.Len {
			got = append(got, vector.At(b.Cols[2], i).I)
		}
		return nil
	}))
	require.NoError(e.t, tx.Rollback(e.t.Context()))
	var want []int64
	for n := range count {
		want = append(want, n)
	}
	require.Equal(e.t, want, slices.Sorted(slices.Values(got)))
	return got
}

func (e *env) pass(quiet time.Duration) {
	require.NoError(e.t, e.sealer.Pass(e.t.Context(), e.group, quiet, 0))
}

// forms counts the table's rows that are versions, that a segment has, and that only a segment has.
type forms struct{ versions, inSegments, released int64 }

func (e *env) forms() (f forms) {
	g, storage := e.group.ID(), e.table.Storage()
	from, to := keys.TableBounds(g, keys.KindRow, storage)
	it, err := e.data.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
	require.NoError(e.t, err)
	for ok := it.First(); ok; ok = it.Next() {
		f.versions++
	}
	require.NoError(e.t, it.Close())
	require.NoError(e.t, segment.List(e.data.Reader(), g, storage, func(_ segment.ID, h *segment.Header) {
		for _, sh := range h.Shards {
			isReleased, err := mvcc.HasSealed(e.data.Reader(), g, sh.ID)
			require.NoError(e.t, err)
			if f.inSegments += int64(sh.Rows); isReleased {
				f.released += int64(sh.Rows)
			}
		}
	}))
	return f
}
