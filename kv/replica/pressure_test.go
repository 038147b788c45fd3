package replica

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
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
