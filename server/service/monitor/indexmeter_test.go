package monitor

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/replication/replica"
)

// A sample is small, stands for all bytes, and has the one large shard among many tiny or empty ones.
func TestSampleShards(t *testing.T) {
	shards := make([]replica.ShardStat, 50_000)
	sample, _ := sampleShards(shards)
	require.Empty(t, sample)
	for i := range shards {
		shards[i].Bytes = int64(i % 3 * 100)
	}
	shards[777].Bytes = 1_000_000
	sample, total := sampleShards(shards)
	require.LessOrEqual(t, len(sample), sampledShards)
	require.True(t, slices.ContainsFunc(sample, func(s sampledShard) bool { return s.Bytes == 1_000_000 }))
	var sum extent
	for _, s := range sample {
		sum.add(extent{written: float64(s.Bytes)}, s.weight)
	}
	require.InEpsilon(t, total, sum.written, 1e-6)
}
