package copies

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/meta/schema"
)

// Segments and summaries follow the rule of whole copies, for each order of the three timestamps.
func TestWholeCopies(t *testing.T) {
	for _, c := range []struct {
		copied, newest, at schema.Timestamp
		want               State
	}{
		{5, 5, 5, Current},
		{5, 5, 9, Current},
		{5, 5, 4, TooNew},
		{5, 7, 4, TooNew},
		{5, 7, 9, Changed},
		{5, 7, 6, Changed}, // a commit at 6 may precede the newest
		{5, 0, 9, Changed}, // the shard has left the node
		{0, 0, 9, Absent},
		{0, 5, 9, Absent},
	} {
		s := SeenAt(c.newest, c.at)
		require.Equal(t, c.want, s.Copy(c.copied), "%+v", c)
		require.Equal(t, c.want, s.Segment(&segment.Shard{LastTS: c.copied}), "%+v", c)
		require.Equal(t, c.want, s.Summary(&segment.Summary{Commit: c.copied}), "%+v", c)
	}
	require.Equal(t, []State{Absent, Absent}, []State{Latest(5).Segment(nil), Latest(5).Summary(nil)})
	for s, want := range map[Shard]bool{SeenAt(5, 5): true, Latest(5): true, SeenAt(5, 4): false, Latest(0): false} {
		_, ok := s.Stamp()
		require.Equal(t, want, ok, "%+v", s)
	}
}

// A list needs the copy that it was made of, and is current only at its exact commit.
func TestLists(t *testing.T) {
	copied := &segment.Shard{LastTS: 5}
	require.Equal(t, Current, SeenAt(7, 9).List(copied, 5, 7))
	require.Equal(t, Changed, SeenAt(8, 9).List(copied, 5, 7))
	require.Equal(t, Changed, SeenAt(7, 6).List(copied, 5, 7))
	require.Equal(t, Changed, SeenAt(0, 9).List(copied, 5, 0))
	require.Equal(t, TooNew, SeenAt(5, 4).List(copied, 5, 5))
	require.Equal(t, Absent, SeenAt(5, 9).List(copied, 3, 5))
	require.Equal(t, Absent, SeenAt(5, 9).List(nil, 5, 5))
}

// A head outlasts the commits that its tail has seen, but not its base.
func TestHead(t *testing.T) {
	tail, copied := NewTail(nil, 1, nil), &segment.Shard{LastTS: 3}
	require.Equal(t, Current, SeenAt(7, 9).Head(tail, 5, 3, copied))
	require.Equal(t, Current, SeenAt(7, 9).Head(tail, 5, 0, copied), "it has all rows")
	require.Equal(t, TooNew, SeenAt(7, 4).Head(tail, 5, 3, copied))
	require.Equal(t, Absent, SeenAt(7, 9).Head(tail, 5, 4, copied))
	require.Equal(t, Absent, SeenAt(7, 9).Head(tail, 5, 3, nil))
	require.Equal(t, Changed, SeenAt(7, 9).Head(tail, 5, 2, copied))
	tail.Break()
	require.Equal(t, Changed, SeenAt(7, 9).Head(tail, 5, 3, copied))
}

// Scans apply the rules to each of thousands of shards.
func TestRulesDoNotAllocate(t *testing.T) {
	tail := NewTail(nil, 1, nil)
	var states [4]State
	require.Zero(t, testing.AllocsPerRun(10, func() {
		s, copied := SeenAt(5, 9), segment.Shard{LastTS: 5}
		states = [...]State{s.Segment(&copied), s.Summary(&segment.Summary{Commit: 5}), s.List(&copied, 5, 5), s.Head(tail, 5, 5, &copied)}
	}))
	require.Equal(t, [...]State{Current, Current, Current, Current}, states)
}
