package replica

import (
	"crypto/rand"
	"fmt"
	"math"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// The leader and the follower keep the entries that an absent replica lacks, until the disk gets full.
// The leader reports that replica as behind until it has caught up.
func TestLogStaysForAbsentReplica(t *testing.T) { synctest.Test(t, testLogStaysForAbsentReplica) }

func testLogStaysForAbsentReplica(t *testing.T) {
	var spare atomic.Int64
	var reported atomic.Uint64
	spare.Store(math.MaxInt64)
	n, oracle := &network{nodes: map[uint64]*node{}, apart: map[uint64]bool{}, edit: func(o *Options) {
		o.SpareBytes, o.Laggards = spare.Load, func(schema.GroupID) []uint64 { return []uint64{reported.Load()} }
	}}, newTestOracle()
	n.tick = 100 * time.Millisecond // the leader must stay while the large writes slow a busy machine down
	for id := uint64(1); id <= 3; id++ {
		n.start(t, store.MemFS(), oracle, id, 1, 2, 3)
		defer n.stop(id)
	}
	id, l := n.leader(t)
	absent, present := id%3+1, []*Group{l.g(1), n.nodes[(id+1)%3+1].g(1)}
	l.openShards(0, 1)
	write := func(prefix string, length int) {
		for i := range 20 {
			value := make([]byte, length)
			_, _ = rand.Read(value)
			l.mustCommit(1, insert(fmt.Sprint(prefix, i), string(value)))
		}
		last := l.g(1).Applied()
		eventually(t, "flushes", func() bool { return present[0].Info().Durable >= last && present[1].Info().Durable >= last })
	}
	isBehind := func() bool {
		_, leader := n.leader(t)
		list := leader.g(1).Info().Replicas
		return len(list) == 0 || list[absent-1].IsBehind
	}
	write("large", 150_000) // a log knows its size only to within a MiB
	n.equal(t)
	reported.Store(l.g(1).Applied())
	n.setApart(absent, true)
	eventually(t, "an absence", func() bool {
		_, l = n.leader(t) // only a leader lists the replicas
		list := l.g(1).Info().Replicas
		return len(list) > 0 && !list[absent-1].Active
	})
	write("missed", 1)
	eventually(t, "a lag", isBehind)
	for _, g := range present {
		require.LessOrEqual(t, g.Info().First, reported.Load()+1)
	}
	spare.Store(0)
	for _, g := range present {
		eventually(t, "a shorter log", func() bool { return g.Info().First > reported.Load()+1 })
	}
	n.setApart(absent, false)
	eventually(t, "no lag", func() bool { return !isBehind() })
}
