package sim

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/cluster/move"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/scan/packedindex"
	kvread "github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/schema"
)

// TestListScenarios moves and merges a shard whose index is a position list. The index must have all rows at
// once, and get a list again by itself (L5 of package packedindex).
func TestListScenarios(t *testing.T) {
	gotest.Slow(t)
	withLedgerWorld(t, 1, func(w *world) {
		l := w.newLedger(sparse, 0, 50, ledgerLayouts[4])
		l.crowdedFrom = 100
		l.insist(func(t *ledgerTxn) (err error) {
			for k := l.crowdedFrom; k < l.crowdedFrom+40 && err == nil; k++ {
				err = t.insert(k)
			}
			return err
		})
		l.requireListed()

		crowded := l.crowdedShard()
		w.onceAt(move.Copied, func() {
			g := w.leaderOf(crowded.Group).up().host.Group(crowded.Group)
			stat, _ := g.Shard(crowded.ID)
			late := &replica.PackedIndex{Shard: crowded.ID, Last: stat.LastTS, Index: math.MaxInt32}
			require.NoError(t, g.Local().PackNewIndex(t.Context(), []*replica.PackedIndex{late}))
			require.False(t, late.Done, "the copy would lack this mark")
		})
		units := l.view().Units(l.table.Storage())
		for _, u := range units {
			for _, id := range u.Shards {
				if id == crowded.ID {
					require.NoError(t, w.move(u, u.Group%w.groups+1))
				}
			}
		}
		require.NotEqual(t, crowded.Group, l.crowdedShard().Group)
		l.requireListed()

		l.mergeNow()
		l.requireListed()
		l.writeNow(l.crowdedFrom + 1)
		l.requireListed()
		l.check()
	})
}

func (l *ledger) crowdedShard() schema.Shard {
	at := l.timeOf(l.crowdedFrom)
	return l.view().Shards(l.table.Storage(), at, at+1, false)[0]
}

// requireListed reads all rows through the first index, before and after the crowded shard has settled on a list.
func (l *ledger) requireListed() {
	x := l.table.Indexes[0].ID
	readIndex := func(t *ledgerTxn) error {
		found, _, err := scan(t.ctx, t.x, kvread.Spec{
			Table: l.table, Columns: []int{0, 1}, Lo: math.MinInt64, Hi: math.MaxInt64,
			Index: x, Ranges: []kvread.IndexRange{{}}, Order: kvread.Order{By: kvread.IndexOrder},
		}, 0)
		if err == nil {
			require.Equal(l.t, t.before, found)
		}
		return err
	}
	l.insist(readIndex)
	time.Sleep(5 * time.Second)
	l.insist(readIndex)
	crowded, replicas := l.crowdedShard(), 0
	for _, n := range l.nodes {
		g := n.up().host.Group(crowded.Group)
		if g == nil {
			continue
		}
		pages, err := packedindex.OpenPages(g.Rows().Live())
		require.NoError(l.t, err)
		state, err := pages.State(crowded.Group, crowded.ID, x)
		require.NoError(l.t, err)
		require.NoError(l.t, pages.Close())
		require.NotZero(l.t, state.Listed)
		it, err := g.Rows().Live().NewIter(nil)
		require.NoError(l.t, err)
		it.SetBounds(keys.Bounds(keys.AppendIndex(nil, crowded.Group, keys.KindIndex, crowded.ID, x)))
		hasEntries := it.First()
		require.NoError(l.t, it.Close())
		require.False(l.t, hasEntries)
		replicas++
	}
	require.GreaterOrEqual(l.t, replicas, 3)
}
