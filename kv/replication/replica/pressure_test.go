package replica

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/storage/store"
)

func TestDebtOfTheFastestMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f followerDebts
		three, five := []uint64{1, 2, 3}, []uint64{1, 2, 3, 4, 5}
		require.Zero(t, f.ofMajority(three))
		for replica, debt := range map[uint64]float64{2: 0.9, 3: 0.6, 4: 0.1, 5: 0.7} {
			f.note(replica, debt)
		}
		require.InDelta(t, 0.6, f.ofMajority(three), 0, "replica 4 has no vote")
		require.InDelta(t, 0.6, f.ofMajority(five), 0)
		require.Zero(t, f.ofMajority(three[:1]))
		time.Sleep(2 * debtLasts)
		f.note(2, 0.8)
		require.InDelta(t, 0.8, f.ofMajority(three), 0, "replica 3 is silent, so commits need replica 2")
	})
}

// A follower times no commit itself, so it learns of the pressure from the heartbeats of its leader.
func TestFollowerGetsThePressure(t *testing.T) {
	n, oracle := &network{nodes: map[uint64]*node{}, apart: map[uint64]bool{}}, newTestOracle()
	n.edit = func(o *Options) { o.Admission = admission.New(2) }
	leader, follower := n.start(t, store.MemFS(), oracle, 1, 1), n.start(t, store.MemFS(), oracle, 2)
	defer n.stop(1)
	defer n.stop(2)
	require.NoError(t, leader.g(1).Change(ctx, Members{Voters: []uint64{1}, Learners: []uint64{2}}))
	require.InDelta(t, 2, follower.Admission().Share(), 0)
	eventually(t, "the follower gives way", func() bool {
		for _, took := range []time.Duration{time.Millisecond, time.Second, time.Second} {
			leader.g(1).noteSmallCommit(time.Now().Add(-took))
		}
		return follower.Admission().Share() < 2
	})
}
