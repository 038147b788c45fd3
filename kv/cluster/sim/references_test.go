package sim

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	kvread "github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
)

// TestReferenceScenarios arranges the cases in which a commit must not refer to a row that it has not locked.
func TestReferenceScenarios(t *testing.T) {
	gotest.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		defer w.stop()
		w.startWithRows()
		for _, scenario := range []func(cast){
			cast.lockedReference, cast.missingReference, cast.lockBeforeTimestamp, cast.newerReference,
			cast.deposedReferenceLeader, cast.silentReferenceLeader, cast.movingReference,
		} {
			scenario(w.newCast())
		}
		w.settle()
		w.check()
	})
}

// refer commits a transaction that writes some rows and refers to another.
func (c cast) refer(referenced byte, written ...byte) fate {
	return c.transactAt(c.home, txn.ReadCommitted, false, func(r *runner) (fate, error) {
		r.x.CallerRetries = true
		for _, row := range written {
			require.NoError(c.t, r.statement(row, write))
		}
		isLeft, err := r.x.Committer.ReferAtCommit(r.ctx, r.table, []vector.Datum{vector.IntDatum(int64(referenced))})
		require.NoError(c.t, err)
		require.True(c.t, isLeft)
		return end(r.x.Commit(r.ctx))
	})
}

// writeSets returns the writes of three commits: in the group of the row locked, in another, and in both.
func (c cast) writeSets() [][]byte {
	return [][]byte{{c.neighbour}, {c.written}, {c.neighbour, c.written}}
}

// locators returns the locator of the row locked, as the only one of a list.
func (c cast) locators() (list [][]byte) {
	c.whileLocked(c.home, replica.KeyShare, func(locator []byte) { list = [][]byte{locator} })
	return list
}

// whileLocked calls f while a transaction of a node holds the row locked.
func (c cast) whileLocked(n *node, s replica.Strength, f func(locator []byte)) {
	c.transactAt(n, txn.ReadCommitted, true, func(r *runner) (fate, error) {
		require.NoError(c.t, r.x.Statement(r.ctx))
		spec := kvread.Spec{Table: r.table, Columns: []int{0, 1, kvread.Locator}, Key: []vector.Datum{vector.IntDatum(int64(c.locked))}}
		_, locators, err := scan(r.ctx, r.x, spec, c.locked)
		require.NoError(c.t, err)
		_, err = r.x.Lock(r.ctx, r.table, locators, vector.Rows{N: 1}, s, replica.WaitForLock, nil)
		require.NoError(c.t, err)
		f(locators.Bytes(0))
		return r.rollBack(nil)
	})
}

// now returns a new timestamp.
func (c cast) now() schema.Timestamp {
	ts, _, err := c.home.up().roles.oracle.Now(c.t.Context(), 1)
	require.NoError(c.t, err)
	return ts
}

// mayRefer checks some references from a node, as a commit at a new timestamp would.
func (c cast) mayRefer(n *node, locators [][]byte) bool {
	return n.up().roles.router.CheckReferences(c.t.Context(), locators, c.now())[0]
}

// Only a lock that allows its holder to remove the row keeps a commit from referring to it.
func (c cast) lockedReference() {
	for _, written := range c.writeSets() {
		c.whileLocked(c.lockLeader, replica.NoKeyUpdate, func([]byte) { require.Equal(c.t, committed, c.refer(c.locked, written...)) })
		c.whileLocked(c.lockLeader, replica.Update, func([]byte) { require.Equal(c.t, refused, c.refer(c.locked, written...)) })
	}
}

func (c cast) missingReference() {
	for _, written := range c.writeSets() {
		require.Equal(c.t, refused, c.refer(rows+1, written...))
	}
}

// The row is locked while a commit in its own group waits for the oracle. The holder may have looked for
// references below that commit's timestamp.
func (c cast) lockBeforeTimestamp() {
	if c.lockLeader.up().leads(schema.SystemGroup) != nil { // the manager's own timestamps cannot be delayed
		replicas, _ := c.members(schema.SystemGroup)
		require.NoError(c.t, replicas[0].Transfer(c.t.Context(), replicas[1].Replica()))
		time.Sleep(20 * time.Millisecond)
	}
	var client sync.WaitGroup
	var f fate
	c.net.delayTimestamp(c.lockLeader.id)
	client.Go(func() { f = c.refer(c.locked, c.neighbour) })
	time.Sleep(20 * time.Millisecond)
	c.whileLocked(c.home, replica.Update, func([]byte) { client.Wait() })
	require.Equal(c.t, refused, f)
}

// A version above the commit's timestamp says nothing about the row at that timestamp.
func (c cast) newerReference() {
	locators, before := c.locators(), c.now()
	require.Equal(c.t, committed, c.rival())
	require.Equal(c.t, []bool{false}, c.home.up().roles.router.CheckReferences(c.t.Context(), locators, before))
	require.True(c.t, c.mayRefer(c.home, locators))
}

// A deposed leader does not know the locks that its successor has granted.
func (c cast) deposedReferenceLeader() {
	locators := c.locators()
	replicas, info := c.members(c.lockedIn)
	old, heir := replicas[0], c.node(replicas[1].id)
	c.deposeSilently(old.Group, replicas[1].Replica())
	defer old.SetSilent(false)
	c.whileLocked(heir, replica.Update, func([]byte) {
		require.Equal(c.t, info.Term, old.Serving(), "the old leader has noticed too soon")
		require.False(c.t, c.mayRefer(c.lockLeader, locators))
	})
}

// A group without a leader delays only the first check. The checks succeed again when it has one.
func (c cast) silentReferenceLeader() {
	locators := c.locators()
	replicas, _ := c.members(c.lockedIn)
	c.net.drops.Store(new(func(id schema.GroupID, _ *replica.Message) bool { return id == c.lockedIn }))
	for deadline := time.Now().Add(time.Minute); replicas[0].Serving() != 0; time.Sleep(100 * time.Millisecond) {
		require.True(c.t, time.Now().Before(deadline))
	}
	router := c.home.up().roles.router
	require.False(c.t, c.mayRefer(c.home, locators))
	ts := c.now()
	began := time.Now() // the clock is simulated
	require.Equal(c.t, []bool{false}, router.CheckReferences(c.t.Context(), locators, ts))
	require.Zero(c.t, time.Since(began))

	c.net.drops.Store(nil)
	c.settle()
	time.Sleep(time.Second)
	c.mayRefer(c.home, locators) // this starts a check in the background
	time.Sleep(100 * time.Millisecond)
	require.True(c.t, c.mayRefer(c.home, locators))
}

// A shard that a move has closed may be written in its new group already.
func (c cast) movingReference() {
	locators, ctx := c.locators(), c.t.Context()
	replicas, _ := c.members(c.lockedIn)
	move := &replica.Move{ID: c.now(), Phase: replica.MoveSending, Shards: []schema.ShardID{keys.Shard(locators[0][keys.RowOffset-keys.ShardLen:])}}
	require.NoError(c.t, replicas[0].Mover().Begin(ctx, move))
	export, err := replicas[0].Mover().Export(ctx, move.ID, replica.ExportOptions{PageBytes: 1 << 10, Codec: func(context.Context, schema.TableID) (*mvcc.Codec, error) {
		return nil, nil // no page is read
	}})
	require.NoError(c.t, err)
	_, err = export.CloseShards(ctx)
	require.NoError(c.t, err)
	require.NoError(c.t, export.Close())
	require.False(c.t, c.mayRefer(c.lockLeader, locators))
	require.NoError(c.t, replicas[0].Mover().End(ctx, move.ID, true, 0))
}
