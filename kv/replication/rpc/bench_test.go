package rpc

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/replication/replica"
)

// BenchmarkCommit commits single rows on three nodes over loopback that share one disk, from
// so many callers at once.
func BenchmarkCommit(b *testing.B) {
	for _, callers := range []int{1, 8, 64} {
		b.Run(fmt.Sprintf("callers=%d", callers), func(b *testing.B) {
			c := newCluster(b, nil, b.TempDir())
			l := c.leader(0)
			require.NoError(b, l.Group(1).OpenShards(b.Context(), []replica.ShardOpen{{ID: shard}}, 1))
			b.SetParallelism((callers + 1) / 2) // two processors
			b.ResetTimer()
			b.RunParallel(func(pb *testing.PB) {
				for pb.Next() {
					if err := l.commit(c.ids.Next(), 100); err != nil {
						b.Error(err)
						return
					}
				}
			})
			b.StopTimer()
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "commits/s")
		})
	}
}
