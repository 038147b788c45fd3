package slicearchive

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/replication/manager"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/txn/txntest"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/backup/place"
	"github.com/dejaq/fasti/server/service/slicearchive/shelf"
)

var errCrash = errors.New("crashed")

// crashingStore stands for a node that dies just before or just after one of its writes.
type crashingStore struct {
	Store
	// steps counts down to the crash. Each write has two.
	steps int
}

func (s *crashingStore) Txn(ctx context.Context, t etcd.Txn) (etcd.TxnResult, error) {
	if s.steps--; s.steps < 0 {
		return etcd.TxnResult{}, errCrash
	}
	result, err := s.Store.Txn(ctx, t)
	if s.steps--; s.steps < 0 {
		return etcd.TxnResult{}, errCrash
	}
	return result, err
}

type env struct {
	*txntest.Node
	*testing.T
	service *Service
	store   *crashingStore
}

func newEnv(t *testing.T) *env {
	n := txntest.Start(t, nil)
	e := &env{Node: n, T: t, store: &crashingStore{n.Meta, math.MaxInt}}
	e.service = &Service{
		Store: e.store, Alive: etcd.Cond{Key: "/fenced/never"}, Catalog: n.Catalog, Cluster: n.Cluster, DB: n.DB, Memory: op.NewAccount(nil, 64<<20), Clock: time.Now,
		CheckPlace: func(context.Context, string) error { return nil }, WarnAboutPlace: func(string) string { return "" },
		DisownIfCopy: func(context.Context) error { return nil }, Logger: slog.New(slog.DiscardHandler),
	}
	n.DB.Shards.SetArchiver(e.service)
	return e
}

// archivedTable returns a table with a claimed archive, and six rows in three slices.
func (e *env) archivedTable() *schema.Table {
	t := e.Table(func(t *schema.Table) { t.Name, t.Archive, t.Retention = "t"+newID(), e.TempDir(), 1 })
	_, _, _, err := e.service.Claim(e.Context(), e.Catalog.View(), t, t.Archive, false)
	require.NoError(e, err)
	e.Insert(t, 1e6, 1e6+1, 2e6, 2e6+1, 5e6, 5e6+1)
	return t
}

func (e *env) expire(t *schema.Table) error {
	_, err := e.DB.Retention.Expire(e.Context(), t.ID, e.Catalog.Table, time.Now())
	return err
}

func (e *env) prepare(t *schema.Table) []schema.ShardID {
	shards := e.DB.Retention.List(t, math.MinInt64, math.MaxInt64)
	require.NoError(e, e.service.Prepare(e.Context(), t, shards))
	return shards
}

// rowsInFiles counts the rows that a reader of the place finds.
func (e *env) rowsInFiles(t *schema.Table) (rows int) {
	p, err := place.Open(e.Context(), t.Archive, place.S3Options{})
	require.NoError(e, err)
	defer p.Close()
	files, err := shelf.List(e.Context(), p, shelf.FolderOf("fasti", t.Namespace, t.Name))
	require.NoError(e, err)
	for _, f := range files {
		rows += int(f.Rows)
	}
	return rows
}

// TestCrashAtEachStep interrupts a removal at each write of the record, with and without late rows before
// the next attempt. The files must have each row exactly once in the end.
func TestCrashAtEachStep(t *testing.T) {
	e := newEnv(t)
	for steps, hasCrashed := 0, true; hasCrashed; steps++ {
		for _, late := range [][]int64{nil, {2e6 + 2}, {3e6}} {
			table := e.archivedTable()
			e.store.steps = steps
			err := e.expire(table)
			if hasCrashed = err != nil; hasCrashed {
				require.ErrorContains(t, err, errCrash.Error())
			}
			e.store.steps = math.MaxInt
			if e.Rows(table) < 6 {
				require.Equal(t, 6, e.rowsInFiles(table), "step %d", steps)
			}
			require.NoError(t, e.DB.Recover(t.Context(), func(schema.TableID) bool { return true }))
			if late != nil {
				e.Insert(table, late...)
			}
			// The first attempt may only find out that a flagged piece is outdated.
			if err := e.expire(table); err != nil {
				require.ErrorIs(t, err, txn.ErrBusy)
			}
			require.NoError(t, e.expire(table))
			require.Zero(t, e.Rows(table))
			require.Equal(t, 6+len(late), e.rowsInFiles(table), "step %d, late rows %v", steps, late)
		}
		require.True(t, hasCrashed || steps >= 10, "only %d steps", steps)
	}
}

// TestConfirmNeedsUnchangedSlices writes between Prepare and Confirm. Only the untouched piece may go.
func TestConfirmNeedsUnchangedSlices(t *testing.T) {
	e := newEnv(t)
	table := e.archivedTable()
	first := e.prepare(table)
	e.Insert(table, 7e6)
	e.prepare(table)
	e.Insert(table, 7e6+1, 9e6)
	confirmed, err := e.service.Confirm(t.Context(), table, e.DB.Retention.List(table, math.MinInt64, math.MaxInt64))
	require.NoError(t, err)
	require.Equal(t, [][]schema.ShardID{first}, confirmed)

	// The rest of a piece would be archived again later.
	confirmed, err = e.service.Confirm(t.Context(), table, first[:1])
	require.NoError(t, err)
	require.Empty(t, confirmed)
}

// TestCopyOfClusterIsRefused sets a record back, as it is in a copy of the whole cluster after the original has gone on.
func TestCopyOfClusterIsRefused(t *testing.T) {
	e := newEnv(t)
	table := e.archivedTable()
	before, _, err := e.Meta.List(t.Context(), recordPrefix)
	require.NoError(t, err)
	e.prepare(table)
	_, err = e.Meta.Txn(t.Context(), etcd.Txn{Then: []etcd.Op{etcd.Put(before[0].Key, before[0].Value)}})
	require.NoError(t, err)
	require.ErrorContains(t, e.expire(table), "has taken over")
	require.Equal(t, 6, e.Rows(table))
	require.Equal(t, 6, e.rowsInFiles(table))
}

// TestSweep checks that the files of slices which are not dropped go after a while, and those of due slices stay.
func TestSweep(t *testing.T) {
	e := newEnv(t)
	due, kept := e.archivedTable(), e.Table(func(t *schema.Table) { t.Archive = e.TempDir() })
	_, _, _, err := e.service.Claim(t.Context(), e.Catalog.View(), kept, kept.Archive, false)
	require.NoError(t, err)
	e.Insert(kept, 1e6)
	e.prepare(due)
	e.prepare(kept)
	require.NoError(t, e.service.Sweep(t.Context()))
	require.Equal(t, 1, e.rowsInFiles(kept))
	e.service.Clock = func() time.Time { return time.Now().Add(2 * patience) }
	require.NoError(t, e.service.Sweep(t.Context()))
	require.Zero(t, e.rowsInFiles(kept))
	require.Equal(t, 6, e.rowsInFiles(due))
}

// interruptedShards stands for a node that dies after the first transaction by which it expires shards.
type interruptedShards struct{ manager.Shards }

func (s interruptedShards) SetShardState(ctx context.Context, ids []schema.ShardID, state schema.ShardState) (int64, error) {
	const keysOfTransaction = 120
	_, err := s.Shards.SetShardState(ctx, ids[:min(len(ids), keysOfTransaction)], state)
	return 0, errors.Join(err, errCrash)
}

// failingShards stands for a node that dies just before it expires shards.
type failingShards struct{ manager.Shards }

func (failingShards) SetShardState(context.Context, []schema.ShardID, schema.ShardState) (int64, error) {
	return 0, errCrash
}

// crashIn runs retention on a node whose changes of shards fail.
func (e *env) crashIn(shards manager.Shards, t *schema.Table) {
	before := e.DB.Shards.Cluster
	e.DB.Shards.Cluster = shards
	require.ErrorIs(e, e.expire(t), errCrash)
	e.DB.Shards.Cluster = before
}

// requireArchivedOnce lets recovery and retention finish, and counts the rows in the place.
func (e *env) requireArchivedOnce(t *schema.Table, rows int) {
	require.NoError(e, e.DB.Recover(e.Context(), func(schema.TableID) bool { return true }))
	if err := e.expire(t); err != nil {
		require.ErrorIs(e, err, txn.ErrBusy)
	}
	require.NoError(e, e.expire(t))
	require.Zero(e, e.Rows(t))
	require.Equal(e, rows, e.rowsInFiles(t))
}

// TestCrashWithinLargeRemoval interrupts the removal of slices that lie so far apart that each has a key of
// its own in the metadata, and one transaction cannot expire them all.
func TestCrashWithinLargeRemoval(t *testing.T) {
	e := newEnv(t)
	table := e.archivedTable()
	var times []int64
	for i := range int64(122) { // from 128 shards on, sparse slices share keys
		times = append(times, (i+1)*1e10)
	}
	e.Insert(table, times...)
	e.crashIn(interruptedShards{e.Cluster}, table)
	e.requireArchivedOnce(table, 128)
}

// TestEmptyShardIsNoCommit removes an unwritten shard in the range of a piece whose own removal fails,
// after that failure and, halfway, before it.
func TestEmptyShardIsNoCommit(t *testing.T) {
	for _, isBefore := range []bool{false, true} {
		e := newEnv(t)
		table := e.archivedTable()
		empty := []schema.ShardID{{Table: table.Storage(), Start: 3e6}}
		_, err := e.Cluster.CreateShards(t.Context(), table, empty, 0)
		require.NoError(t, err)
		if isBefore {
			_, err = e.Cluster.SetShardState(t.Context(), empty, schema.ShardExpired)
			require.NoError(t, err)
		}
		_, err = e.service.Confirm(t.Context(), table, e.prepare(table))
		require.NoError(t, err)
		if !isBefore {
			require.NoError(t, e.DB.Shards.Remove(t.Context(), table.Storage(), empty))
		}
		e.requireArchivedOnce(table, 6)
	}
}

// TestRewriteAfterCrash gives a table a new storage after a crash just before or just after the commit point.
func TestRewriteAfterCrash(t *testing.T) {
	e := newEnv(t)
	for _, shards := range []manager.Shards{failingShards{e.Cluster}, interruptedShards{e.Cluster}} {
		old := e.archivedTable()
		e.crashIn(shards, old)
		// A second table with the same record and the remaining rows stands for the new storage.
		table := e.Table(func(t *schema.Table) { t.Name, t.Archive, t.Retention = "t"+newID(), old.Archive, 1 })
		records, err := e.service.loadOwn(t.Context())
		require.NoError(t, err)
		require.NoError(t, e.service.update(t.Context(), recordOf(records, old.ID, old.Archive), func(r *record) error {
			r.Table = table.ID
			return nil
		}))
		e.Insert(table, []int64{9e6, 1e6, 1e6 + 1, 2e6, 2e6 + 1, 5e6, 5e6 + 1}[:1+e.Rows(old)]...)
		require.NoError(t, e.DB.Shards.Truncate(t.Context(), old))
		require.NoError(t, e.expire(table))
		require.Equal(t, 7, e.rowsInFiles(old))
		files, err := e.service.Files(t.Context(), table)
		require.NoError(t, err)
		var listed int64
		for _, f := range files {
			listed += f.Rows
		}
		require.EqualValues(t, 7, listed)
	}
}

// TestStalledArchiveIsReported writes to a slice after each attempt. The archive counts as failing after
// a while, until that slice is dropped.
func TestStalledArchiveIsReported(t *testing.T) {
	e := newEnv(t)
	table := e.archivedTable()
	failure := func() string {
		require.NoError(t, e.service.Sweep(t.Context()))
		_, failures, err := e.service.States(t.Context(), []*schema.Table{table})
		require.NoError(t, err)
		return failures[0]
	}
	e.prepare(table)
	e.Insert(table, 1e6+2)
	require.Empty(t, failure())
	e.service.Clock = func() time.Time { return time.Now().Add(2 * time.Hour) }
	e.prepare(table)
	e.Insert(table, 1e6+3)
	require.Contains(t, failure(), "has waited")
	require.NoError(t, e.expire(table))
	require.Empty(t, failure())
}
