package sim

import (
	"flag"
	"math"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/cluster/move"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
)

var ledgerWorlds = flag.Int("ledgers", 2, "how many worlds TestLedgers runs")

func withLedgerWorld(t *testing.T, seed uint64, f func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, seed)
		defer w.stop()
		w.packs, w.collects, w.zombies = seed%4 == 1, true, seed == 1
		w.startCluster(true)
		w.settle()
		f(w)
	})
}

// TestLedgers merges and closes shards under late and duplicate writes and all faults, in each layout (S13).
func TestLedgers(t *testing.T) {
	gotest.Slow(t)
	for i := 0; i < *ledgerWorlds && !t.Failed(); i++ {
		withLedgerWorld(t, uint64(2*i+3), func(w *world) {
			layout := ledgerLayouts[i%len(ledgerLayouts)]
			old, full := w.newLedger(sparse, []int64{0, 20, 40}[i%3], 128, layout), w.newLedger(dense, 18, 30, layout)
			stop := make(chan struct{})
			for _, l := range []*ledger{old, old, full, full, full} {
				rng := rand.New(rand.NewPCG(w.seed, w.rng.Uint64()))
				w.wg.Go(func() { l.work(rng, stop) })
			}
			w.wg.Go(func() {
				for {
					select {
					case <-stop:
						return
					case <-time.After(200 * time.Millisecond):
						_, _ = old.tidy(), full.tidy() // the checks judge what they have done
					}
				}
			})
			w.net.setFair(false)
			time.Sleep(time.Duration(w.rng.IntN(8)) * time.Second)
			w.trouble()
			w.heal()
			time.Sleep(5 * time.Second)
			close(stop)
			w.wg.Wait()
			old.check()
			full.check()
			t.Logf("world %d: %d writes, %d merged ranges, %d shards closed", i, old.writes+full.writes, len(old.view().Merged(old.table.Storage())), full.closed())
		})
	}
}

// TestInterruptedMerges crashes the manager or the leader of a source after each step. The merge must end
// by itself, and leave every row once and writable (S13).
func TestInterruptedMerges(t *testing.T) {
	gotest.Slow(t)
	withLedgerWorld(t, 1, func(w *world) {
		for stage := range move.Stages {
			for _, isManager := range []bool{true, false} {
				l := w.newLedger(sparse, 0, 50, ledgerLayouts[int(stage)%len(ledgerLayouts)])
				var victim *node
				w.onceAt(stage, func() {
					if victim = w.leaderOf(l.shards()[0].Group); isManager {
						victim = w.manager()
					}
					w.crash(victim)
				})
				for attempt := 0; victim == nil; attempt++ {
					require.Less(w.t, attempt, 20, "stage %d is not reached: %v", stage, l.tidy())
					time.Sleep(300 * time.Millisecond)
				}
				w.restart(victim)
				l.writeNow(0)
				l.check()
				require.True(w.t, stage < move.Switched || l.isMerged(), "a switch was undone")
			}
		}
	})
}

// TestMergeScenarios arranges the coincidences for which the rules of a merge exist.
func TestMergeScenarios(t *testing.T) {
	gotest.Slow(t)
	withLedgerWorld(t, 1, func(w *world) {
		for _, scenario := range []func(*ledger){
			(*ledger).updateDuringCopy, (*ledger).newSliceDuringCopy, (*ledger).olderSnapshot, (*ledger).readerAcrossSwitch,
			(*ledger).writerAcrossSwitch, (*ledger).serializableAcrossSwitch, (*ledger).dropBesideSources, (*ledger).fencedMerge,
		} {
			l := w.newLedger(sparse, 0, 50, ledgerLayouts[0])
			scenario(l)
			l.check()
		}
	})
}

// TestMergedLayouts finds, changes and adds rows after a merge, also through stored locators and stubs.
func TestMergedLayouts(t *testing.T) {
	gotest.Slow(t)
	withLedgerWorld(t, 1, func(w *world) {
		for _, layout := range ledgerLayouts {
			l := w.newLedger(sparse, 0, 50, layout)
			l.mergeNow()
			require.ErrorIs(w.t, l.try(false, func(t *ledgerTxn) error { return t.insert(20) }), txn.ErrDuplicateKey)
			l.writeNow(20)
			l.writeNow(21)
			l.check()
			require.Len(w.t, l.shards(), l.table.Partitions)
		}
	})
}

func (l *ledger) isMerged() bool { return len(l.view().Merged(l.table.Storage())) > 0 }

func (l *ledger) mergeNow() {
	require.NoError(l.t, l.tidy())
	require.True(l.t, l.isMerged())
}

func (l *ledger) writeNow(k byte) { l.insist(func(t *ledgerTxn) error { return t.write(k, false) }) }

// try runs a transaction on a node that is not the manager.
func (l *ledger) try(early bool, f func(*ledgerTxn) error) error {
	return l.transact(l.nodes[int(l.manager().id)%len(l.nodes)], txn.RepeatableRead, early, f)
}

func (l *ledger) spoilMerge(k byte) {
	l.onceAt(move.Copied, func() { l.writeNow(k) })
	require.NoError(l.t, l.tidy())
	require.Nil(l.t, l.stageHook.Load())
	require.False(l.t, l.isMerged())
}

func (l *ledger) updateDuringCopy() { l.spoilMerge(10) }

func (l *ledger) newSliceDuringCopy() { l.spoilMerge(11) }

// A snapshot from before a commit keeps its rows, although its later statements use the newest shards.
func (l *ledger) olderSnapshot() {
	require.NoError(l.t, l.try(false, func(t *ledgerTxn) error {
		l.writeNow(10)
		l.mergeNow()
		require.NoError(l.t, t.x.Statement(t.ctx))
		return t.readAll()
	}))
}

// A statement from before the switch reads each row once, and so do later ones meanwhile.
func (l *ledger) readerAcrossSwitch() {
	require.NoError(l.t, l.try(false, func(t *ledgerTxn) error {
		l.mergeNow()
		l.writeNow(10)
		l.insist((*ledgerTxn).readAll)
		time.Sleep(time.Second)
		return t.readAll()
	}))
}

// A statement that has found its row before the switch restarts, also if the target is in the same group.
func (l *ledger) writerAcrossSwitch() {
	require.NoError(l.t, l.try(true, func(t *ledgerTxn) error {
		sources, k := l.shards(), byte(0)
		l.mergeNow()
		for sources[k/2].Group != l.shards()[0].Group {
			k += 2
		}
		require.Error(l.t, t.write(k, false))
		require.True(l.t, t.x.Outdated())
		require.NoError(l.t, t.x.Restart())
		require.NoError(l.t, t.x.Statement(t.ctx))
		return t.write(k, false)
	}))
}

// A serializable transaction that has read a source conflicts with a write to the target.
func (l *ledger) serializableAcrossSwitch() {
	require.ErrorIs(l.t, l.transact(l.nodes[0], txn.Serializable, false, func(t *ledgerTxn) error {
		_, _, err := t.find(10)
		require.NoError(l.t, err)
		l.mergeNow()
		l.writeNow(10)
		require.NoError(l.t, t.insert(13))
		return nil
	}), txn.ErrConflict)
}

// Slices that are dropped while a reader keeps the sources alive can be written again, and start empty.
func (l *ledger) dropBesideSources() {
	require.NoError(l.t, l.try(false, func(*ledgerTxn) error {
		l.mergeNow()
		l.withCoordinator(func(c *coordinator) error {
			_, err := c.db.Retention.DropSlices(c.ctx, l.table.ID, func(schema.TableID) *schema.Table { return l.table }, math.MinInt64, math.MaxInt64)
			return err
		})
		clear(l.known)
		return l.try(false, func(t *ledgerTxn) error { return t.insert(10) })
	}))
	require.Len(l.t, l.view().Slices(l.table, math.MinInt64, math.MaxInt64), 1)
}

func (l *ledger) fencedMerge() {
	l.onceAt(move.Installed, func() {
		l.declareDead(l.manager())
		require.Error(l.t, l.try(false, func(t *ledgerTxn) error { return t.write(10, false) }), "a write to a closed source")
	})
	require.Error(l.t, l.tidy())
	require.False(l.t, l.isMerged(), "switched without the table's lock")
}

// TestCloseScenarios arranges the coincidences for which the rules of closing exist. The keys up to 34
// are in the first shard, and the others in the second.
func TestCloseScenarios(t *testing.T) {
	gotest.Slow(t)
	withLedgerWorld(t, 1, func(w *world) {
		for _, scenario := range []func(*ledger){
			(*ledger).keysOfClosedShard, (*ledger).readerAcrossClosing, (*ledger).deletedBeforeBounds, (*ledger).insertWaitsForDelete,
			(*ledger).emptiedOpenShard, (*ledger).unwrittenOpenShard, (*ledger).closingWaitsForWriter, (*ledger).fencedClosing,
		} {
			l := w.newLedger(dense, 18, 20, ledgerLayouts[0])
			scenario(l)
			l.check()
		}
	})
}

// closed counts the closed shards of the first slice and partition.
func (l *ledger) closed() int {
	return len(l.view().Closed(l.table.Storage()).Beside(l.shards()[0].ID))
}

func (l *ledger) closeNow() {
	require.NoError(l.t, l.tidy())
	require.Equal(l.t, 1, l.closed())
}

func (t *ledgerTxn) remove(k byte) error {
	value, locator, err := t.find(k)
	require.NoError(t.t, err)
	t.notes.Lock()
	delete(t.known, k)
	t.notes.Unlock()
	return t.x.Delete(t.ctx, t.table, locator, vector.Rows{N: 1}, t.row(k, value))
}

func (l *ledger) removeNow(k byte) { l.insist(func(t *ledgerTxn) error { return t.remove(k) }) }

// Keys stay unique and can be found, whichever shard has them. A stale forwarding entry means nothing.
func (l *ledger) keysOfClosedShard() {
	l.writeNow(11)
	l.writeNow(13)
	require.NoError(l.t, l.try(false, func(*ledgerTxn) error { // this snapshot keeps the forwarding entries
		l.closeNow()
		l.removeNow(13)
		require.NoError(l.t, l.try(false, func(t *ledgerTxn) error { return t.insert(13) }))
		for _, k := range []byte{0, 11, 34, 36} {
			for _, early := range []bool{false, true} {
				require.ErrorIs(l.t, l.try(early, func(t *ledgerTxn) error { return t.insert(k) }), txn.ErrDuplicateKey)
				require.NoError(l.t, l.try(early, func(t *ledgerTxn) error { return t.write(k, early) }))
			}
		}
		return nil
	}))
}

// A statement from before the closing still follows the forwarding entries.
func (l *ledger) readerAcrossClosing() {
	require.NoError(l.t, l.try(false, func(t *ledgerTxn) error {
		l.closeNow()
		l.withCoordinator(func(c *coordinator) error { return c.db.Leaders.Pack(c.ctx, l.table.Storage()) })
		_, _, err := t.find(38)
		return err
	}))
}

// The bounds lack a key that was deleted before them, which an older snapshot must still find.
func (l *ledger) deletedBeforeBounds() {
	require.NoError(l.t, l.try(false, func(t *ledgerTxn) error {
		l.removeNow(0)
		l.closeNow()
		time.Sleep(time.Second)
		require.NoError(l.t, t.x.Statement(t.ctx))
		_, _, err := t.find(0)
		return err
	}))
	delete(l.known, 0)
}

// An insert waits for the transaction that is deleting its key, and then succeeds.
func (l *ledger) insertWaitsForDelete() {
	l.closeNow()
	inserted := make(chan error, 1)
	require.NoError(l.t, l.try(true, func(t *ledgerTxn) error {
		err := t.remove(10)
		go func() { inserted <- l.try(true, func(t *ledgerTxn) error { return t.insert(10) }) }()
		time.Sleep(500 * time.Millisecond)
		return err
	}))
	require.NoError(l.t, <-inserted)
}

// The shard that checks the keys stays although it is empty, until the closed ones are empty too.
func (l *ledger) emptiedOpenShard() {
	l.closeNow()
	for k := byte(36); k < 40; k += 2 {
		l.removeNow(k)
	}
	require.NoError(l.t, l.tidy())
	require.Len(l.t, l.shards(), 2)
	for k := byte(0); k < 36; k += 2 {
		l.removeNow(k)
	}
	require.NoError(l.t, l.tidy())
	require.Empty(l.t, l.shards())
	l.writeNow(0)
	require.Zero(l.t, l.closed())
}

// The same holds if only a failed transaction has created that shard.
func (l *ledger) unwrittenOpenShard() {
	require.Error(l.t, l.try(false, func(t *ledgerTxn) error {
		for k := byte(40); k < 60; k++ {
			require.NoError(l.t, t.insert(k))
		}
		return t.insert(59)
	}))
	require.NoError(l.t, l.tidy())
	require.Equal(l.t, 2, l.closed())
	l.withCoordinator(func(c *coordinator) error {
		_, err := c.db.Shards.DropUnwrittenShards(c.ctx, l.table)
		return err
	})
	require.Len(l.t, l.shards(), 3)
}

func (l *ledger) closingWaitsForWriter() {
	require.NoError(l.t, l.try(false, func(t *ledgerTxn) error {
		require.NoError(l.t, t.insert(41))
		require.NoError(l.t, l.tidy())
		require.Zero(l.t, l.closed())
		return nil
	}))
}

func (l *ledger) fencedClosing() {
	l.onceAt(move.Closed, func() { l.declareDead(l.manager()) })
	require.Error(l.t, l.tidy())
	require.Zero(l.t, l.closed(), "closed without the table's lock")
}
