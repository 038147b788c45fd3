package statement

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/txn"
)

func TestChooseMode(t *testing.T) {
	const autocommit = alone | retried | runsToEnd
	first := func(s snapshotSource) mode {
		return mode{snapshot: s, locks: lockAtCommit, keys: txn.FirstKeysAtCommit, isRetried: true}
	}
	for _, c := range []struct {
		name  string
		facts facts
		want  mode
	}{
		{"in a block", runsToEnd | hasRead, mode{locks: lockAsWritten}},
		{"in a block, with a plan that could be provisional", runsToEnd | repeatable, mode{}},
		{"in a block, COPY", lastBatch, mode{}},
		{"in a block, a write request", onlyInserts, mode{}},

		{"autocommit", autocommit, first(recentSnapshot)},
		{"autocommit, restarted", autocommit | repeatable | hasRead, first(newSnapshot)},
		{"autocommit, AS OF SYSTEM TIME", autocommit | needsTimestamp, first(newSnapshot)},
		{"autocommit, after LockEagerly", retried | runsToEnd | hasRead, mode{isRetried: true}},
		{"autocommit, in a cluster", autocommit | repeatable, first(provisionalSnapshot)},
		{"autocommit, in a cluster, fetched in portions", alone | retried | repeatable, first(recentSnapshot)},

		{"a query in a cluster", runsToEnd | onlyReads, mode{usesFollowers: true}},

		{"COPY", alone | hasRead, mode{locks: lockAtCommit}},
		{"COPY, in a cluster", alone | runsToEnd | repeatable, mode{snapshot: provisionalSnapshot, locks: lockAtCommit}},
		{"COPY, last batch", alone | hasRead | lastBatch, mode{locks: lockAtCommit, keys: txn.LastKeysAtCommit}},
		{"a write request", autocommit | hasRead | onlyInserts, mode{locks: lockAtCommit, keys: txn.AllKeysAtCommit, isRetried: true}},
	} {
		require.Equal(t, c.want, chooseMode(c.facts), c.name)
	}
}

// Package txn relies on these rules, whatever the facts are.
func TestModesAreSafe(t *testing.T) {
	for f := range onlyReads << 1 {
		m := chooseMode(f)
		for rule, isBroken := range map[string]bool{
			"the switch turns every shortcut off":              f.has(noShortcuts) && m != mode{usesFollowers: f.has(onlyReads)},
			"only a lone statement leaves locks to the commit": m.locks == lockAtCommit && !f.has(alone),
			"keys are checked no later than they are locked":   m.keys != txn.KeysAtInsert && m.locks != lockAtCommit,
			"an unchecked first batch can be retried":          m.keys == txn.FirstKeysAtCommit && !m.isRetried,
			"a provisional statement shows no row early":       m.snapshot == provisionalSnapshot && !f.has(alone|runsToEnd),
			"snapshots do not go back in time":                 f.has(hasRead) && (m.snapshot == recentSnapshot || m.snapshot == provisionalSnapshot),
		} {
			require.False(t, isBroken, "%s: facts %b", rule, f)
		}
	}
}

func TestModeText(t *testing.T) {
	require.Equal(t, "new snapshot, locks as written, any replica", chooseMode(onlyReads).String())
	require.Equal(t, "recent snapshot, locks at commit, leaders", chooseMode(alone).String())
}
