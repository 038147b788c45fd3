package slicearchive

import (
	"context"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/replication/manager"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// stallingStore stands for a node that stalls before one of its requests, while others go on.
type stallingStore struct {
	Store
	// steps counts down to the stall.
	steps     int
	meanwhile func()
}

func (s *stallingStore) step() {
	if s.steps--; s.steps == -1 {
		s.meanwhile()
	}
}

func (s *stallingStore) List(ctx context.Context, prefixes ...string) ([]etcd.KV, int64, error) {
	s.step()
	kvs, rev, err := s.Store.List(ctx, prefixes...)
	s.step()
	return kvs, rev, err
}

// stallingNode returns the service of a second node, and the function that fences it.
func (e *env) stallingNode(store *stallingStore) (_ *Service, fence func()) {
	other := *e.service
	store.Store = e.Meta
	other.Store, other.Alive = store, etcd.Cond{Key: "/fenced/" + newID()}
	return &other, func() {
		_, err := e.Meta.Txn(e.Context(), etcd.Txn{Then: []etcd.Op{etcd.Put(other.Alive.Key, nil)}})
		require.NoError(e, err)
	}
}

// TestStalledPrepare stalls a node that has lost the advisory lock at each step of its Prepare. Another one
// archives the same slices meanwhile, and in one variant has long forgotten what the first had begun.
func TestStalledPrepare(t *testing.T) {
	e := newEnv(t)
	for steps, hasStalled := 0, true; hasStalled; steps++ {
		for _, isLong := range []bool{false, true} {
			table := e.archivedTable()
			hasStalled = false
			stalled, _ := e.stallingNode(&stallingStore{steps: steps, meanwhile: func() {
				hasStalled = true
				e.prepare(table)
				if isLong {
					later := *e.service
					later.Clock = func() time.Time { return time.Now().Add(2 * patience) }
					require.NoError(t, later.Sweep(t.Context()))
				}
			}})
			records, err := e.service.loadOwn(t.Context())
			require.NoError(t, err)
			shards := e.DB.Retention.List(table, math.MinInt64, math.MaxInt64)
			if err := stalled.prepare(t.Context(), recordOf(records, table.ID, table.Archive), table, shards); err != nil {
				require.ErrorIs(t, err, errReplaced)
			}
			e.requireArchivedOnce(table, 6)
		}
		require.True(t, hasStalled || steps >= 10, "only %d steps", steps)
	}
}

// interleavedShards calls a function just before shards expire.
type interleavedShards struct {
	manager.Shards
	before func()
}

func (s interleavedShards) SetShardState(ctx context.Context, ids []schema.ShardID, state schema.ShardState) (int64, error) {
	if len(ids) > 0 {
		s.before()
	}
	return s.Shards.SetShardState(ctx, ids, state)
}

// TestFencedNodeKeepsFlags lets a fenced node, which believes that it has the table's lock, withdraw a flag
// just before the commit point of another. Sweep would then delete the only copy of the rows.
func TestFencedNodeKeepsFlags(t *testing.T) {
	e := newEnv(t)
	table := e.archivedTable()
	fenced, fence := e.stallingNode(&stallingStore{steps: math.MaxInt})
	fence()
	var refusal error
	e.DB.Shards.Cluster = interleavedShards{e.DB.Shards.Cluster, func() { refusal = fenced.Withdraw(t.Context(), table.Storage()) }}
	require.NoError(t, e.expire(table))
	e.service.Clock = func() time.Time { return time.Now().Add(2 * patience) }
	require.NoError(t, e.service.Sweep(t.Context()))
	require.Equal(t, 6, e.rowsInFiles(table))
	require.ErrorIs(t, refusal, errReplaced)
}
