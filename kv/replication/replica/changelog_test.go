package replica

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// After a day of one commit per second, with a late row among them, the log is bounded, covers every
// commit, and reports little more than what has been written since a recent timestamp.
func TestChangeLogStaysPreciseForRecentCommits(t *testing.T) {
	const commits, lateCommit, second = 86400, 86400 - 300, int64(1e6)
	tsOf := func(i int64) schema.Timestamp { return schema.Timestamp(i*1000) << schema.LogicalBits }
	timeOf := func(i int64) int64 {
		if i == lateCommit {
			return 0
		}
		return i * second
	}
	var log changeLog
	for i := int64(1); i <= commits; i++ {
		log.add(loggedChange{mvcc.TimeSpan{First: timeOf(i), Last: timeOf(i)}, tsOf(i)})
	}
	require.Len(t, log.entries, maxLoggedChanges)
	for i := int64(1); i <= commits; i++ {
		require.True(t, slices.ContainsFunc(log.entries, func(c loggedChange) bool {
			return c.newest >= tsOf(i) && c.times.First <= timeOf(i) && timeOf(i) <= c.times.Last
		}), "commit %d", i)
	}
	for _, age := range []int64{1, 5, 60, 600, 3600} {
		var reported int64
		for _, c := range log.entries {
			if c.newest > tsOf(commits-age) {
				reported += c.times.Last - c.times.First
			}
		}
		require.LessOrEqual(t, reported, 2*age*second, "the last %d seconds", age)
	}
}

// A shard that loses its log to newer shards starts again with all of its commits unknown.
func TestChangeLogsAreLimited(t *testing.T) {
	var logged loggedShards
	commit := func(s *shard, ts schema.Timestamp) {
		s.addChange = loggedChange{mvcc.TimeSpan{First: 1, Last: 2}, ts}
		logged.publish(s)
		s.lastTS = ts
	}
	shards := make([]shard, maxLoggedShards+1)
	for i := range shards {
		commit(&shards[i], 5)
	}
	require.Nil(t, shards[0].changes)
	require.Zero(t, shards[1].changes.unknownTS)
	commit(&shards[0], 6)
	require.EqualValues(t, 5, shards[0].changes.unknownTS)
	require.Nil(t, shards[1].changes)
}
