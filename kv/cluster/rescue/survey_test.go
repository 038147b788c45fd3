package rescue

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// One obstacle keeps all groups as they are: the Service has no store that it could write. Package sim
// tests the protocol.
func TestObstacleRefusesAll(t *testing.T) {
	err := new(Service).Begin(t.Context(), &Survey{Losses: []Loss{{Group: 1}, {Group: 2, Obstacle: replica.ErrClosed}}})
	require.ErrorAs(t, err, new(*cluster.RefusedError))
	require.ErrorContains(t, err, "group 2 cannot be recovered")
}

// Of five voters, those that are left are sound (s) or damaged (d). A damaged one is an obstacle only if it
// is the last copy, or could be part of a majority without the chosen replica.
func TestDamagedSurvivors(t *testing.T) {
	for left, want := range map[string]struct{ canElect, hasObstacle bool }{
		"sd": {}, "ssd": {}, "sdd": {}, "d": {hasObstacle: true}, "ssdd": {hasObstacle: true}, "sss": {canElect: true},
	} {
		var replicas []cluster.Replica
		for i := range left {
			replicas = append(replicas, cluster.Replica{ID: uint64(i + 1), Node: schema.NodeID(i + 1)})
		}
		_, canElect, err := bestOf(replicas, func(node schema.NodeID) (answer, error) {
			if left[node-1] == 'd' {
				return answer{IsDamaged: true}, nil
			}
			return answer{Standing: replica.Standing{Replica: uint64(node), Last: 9, Voters: []uint64{1, 2, 3, 4, 5}}}, nil
		})
		require.Equal(t, want.canElect, canElect, left)
		require.Equal(t, want.hasObstacle, err != nil, left)
	}
}

// An answer has at most one page of shards, wherever it is asked to begin.
func TestPageOf(t *testing.T) {
	shards := make([]replica.ShardStat, pageShards+7)
	for skip, want := range map[int]int{-1: pageShards, 0: pageShards, pageShards: 7, 2 * pageShards: 0} {
		require.Len(t, pageOf(shards, skip), want)
	}
}
