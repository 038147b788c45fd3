package sim

import (
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
)

// corrupt flips the first bit of each of a node's data files. The node does not notice that yet.
func (n *node) corrupt() {
	t := n.w.t
	require.NoError(t, n.up().data.Flush())
	// Otherwise a compaction may soon rewrite the files from their cached blocks, which are sound.
	require.NoError(t, n.up().data.Compact(t.Context(), []byte{0, 0}, []byte{0xff, 0}))
	synctest.Wait() // until the old files are deleted
	// With all blocks in the cache, only a verification reads the files again.
	it, err := n.up().data.NewIter(&store.IterOptions{})
	require.NoError(t, err)
	for more := it.First(); more; {
		more = it.Next()
	}
	require.NoError(t, it.Close())
	names, err := n.disk.List("data")
	require.NoError(t, err)
	for _, name := range names {
		if strings.HasSuffix(name, ".sst") {
			f, err := n.disk.OpenReadWrite(n.disk.PathJoin("data", name), "")
			require.NoError(t, err)
			first := make([]byte, 1)
			_, err = f.ReadAt(first, 0)
			require.NoError(t, err)
			_, err = f.WriteAt([]byte{first[0] ^ 1}, 0)
			require.NoError(t, errors.Join(err, f.Close()))
		}
	}
}

// scrub has a node verify its files, and returns its damaged replicas.
func (n *node) scrub() map[schema.GroupID]uint64 {
	require.NoError(n.w.t, n.up().data.Verify(n.w.t.Context(), store.GroupRange{Last: math.MaxUint32}))
	return n.up().host.Damaged()
}

// TestCorruptFiles damages one node, which is rebuilt with the whole history. It then damages all
// nodes, of which only one knows. Its replicas must stay, because no sound copy can be read (S9).
func TestCorruptFiles(t *testing.T) {
	gotest.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		defer w.stop()
		w.startWithRows()
		victim := w.newCast().lockLeader
		victim.corrupt()
		require.NotEmpty(t, victim.scrub())
		for end := time.Now().Add(time.Minute); len(victim.up().host.Damaged()) > 0; time.Sleep(time.Second) {
			require.True(t, time.Now().Before(end), "never repaired")
		}
		w.settle()
		require.Empty(t, victim.scrub())
		w.check()

		time.Sleep(3 * time.Second) // until the balancer rests
		victim = w.newCast().lockLeader
		for _, n := range w.nodes {
			n.corrupt()
		}
		damaged := victim.scrub()
		require.NotEmpty(t, damaged)
		for range 50 {
			time.Sleep(100 * time.Millisecond)
			for _, d := range victim.up().roles.healer.Health().Damaged {
				require.Zero(t, d.SoundCopy, "a corrupt copy of group %d counts as sound (S9)", d.Group)
				require.False(t, victim.up().roles.cluster.View().Struck(d.Group, d.Replica), "dropped without a sound copy (S9)")
			}
		}
		require.Equal(t, damaged, victim.up().host.Damaged())
	})
}

// TestOverdueDecision takes the majority from an anchor just when a transaction with DDL and rows has
// passed its commit point. Other tables go on working through all nodes. The snapshots of that time
// lack the rows, so they cannot use the transaction's tables, even when the anchor is back (S10).
func TestOverdueDecision(t *testing.T) {
	gotest.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		w, ctx := newWorld(t, 1), t.Context()
		defer w.stop()
		w.noSealer = true // it would wait for a mutex of the commit, which stops simulated time
		w.startWithRows()
		c := w.newCast()
		home := c.home.up().roles
		tables := home.catalog.As(home.coordinator.Coordinator)
		defer tables.Halt()
		create := func(name string) *schema.Table {
			tbl, err := tables.CreateTable(ctx, schema.Table{Namespace: "public", Name: name, Time: -1, Partitions: 1, Replicas: 1, Columns: slices.Clone(w.meta.table.Columns)})
			require.NoError(t, err)
			return tbl
		}
		begin := func(n *node, tbl *schema.Table) *runner {
			return &runner{ctx: ctx, x: n.up().roles.coordinator.db.Begin(txn.RepeatableRead), table: tbl, t: w.begin()}
		}
		quiet, locked := create("quiet"), create("locked")
		_, err := writeRow(0)(begin(c.home, quiet))
		require.NoError(t, err)
		spared, row := home.cluster.View().AllShards(quiet.ID)[0].Group, c.locked
		if spared == c.lockedIn {
			row = c.written
		}

		ddl, done := begin(c.home, w.meta.table), make(chan error, 1)
		require.NoError(t, ddl.statement(row, write))
		require.NoError(t, ddl.x.LockTable(ctx, locked.ID, tablelock.Share, true))
		go func() {
			done <- ddl.x.CommitWith(ctx, func(ctx context.Context, with txn.With) error {
				for id := schema.GroupID(1); id <= w.groups; id++ {
					if id != spared {
						w.net.lostGroups.Store(id, true)
					}
				}
				time.Sleep(2 * time.Second) // until their leaders have stepped down
				_, err := tables.Begin().Commit(ctx, catalog.Rows(with))
				return err
			})
		}()
		time.Sleep(7 * time.Second)
		var early []*runner
		for _, n := range w.nodes {
			began := time.Now()
			for range 2 {
				_, err := writeRow(0)(begin(n, quiet))
				require.NoError(t, err)
			}
			require.Less(t, time.Since(began), 5*time.Second)
			locker := begin(n, locked).x // like DDL, it locks before it has a snapshot
			require.NoError(t, locker.LockTable(ctx, locked.ID, tablelock.RowShare, true))
			require.ErrorIs(t, locker.Statement(ctx), txn.ErrNoGroup, "S10")
			require.NoError(t, locker.Rollback(ctx))
			r := begin(n, w.meta.table)
			require.NoError(t, r.x.Statement(ctx))
			early = append(early, r)
		}

		// The janitor's work goes on for the other tables.
		_, err = c.manager().up().roles.cluster.SetShardState(ctx, []schema.ShardID{{Table: quiet.ID}}, schema.ShardDropping)
		require.NoError(t, err)
		time.Sleep(time.Second)
		require.ErrorIs(t, home.coordinator.db.Recover(ctx, func(schema.TableID) bool { return true }), txn.ErrBusy)
		require.Empty(t, home.cluster.View().AllShards(quiet.ID))

		w.net.lostGroups.Clear()
		require.NoError(t, <-done)
		w.settle()
		for _, r := range early {
			require.ErrorIs(t, r.execute(row, readOne), txn.ErrNoGroup, "saw the catalog without the rows (S10)")
			require.ErrorIs(t, r.x.Insert(ctx, locked, batch(locked, 0, 0, vector.StringDatum(""))), txn.ErrNoGroup, "S10")
			require.NoError(t, r.x.Rollback(ctx))
		}
		late := begin(c.writeLeader, w.meta.table)
		require.NoError(t, errors.Join(late.statement(row, readOne), late.x.Rollback(ctx)))
		require.Len(t, late.t.reads[key{row: row}].value, 8, "the numbers of two transactions")
	})
}
