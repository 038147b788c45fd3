package seal_test

import (
	"errors"
	"maps"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/replication/seal"
	"github.com/dejaq/fasti/meta/schema"
)

// atOnce is the quiet time with which a pass takes all shards that have changed.
const atOnce = -1

// Shards stay as they are until they are idle. They then get a segment, but keep their versions while
// a transaction may read below their last commit.
func TestPassWaitsForQuietAndHorizon(t *testing.T) {
	e := newEnv(t, keyed)
	e.horizon = e.insert(0, 100)
	e.insert(100, 300)
	e.pass(time.Hour)
	require.Equal(t, forms{versions: 300}, e.forms())
	e.pass(atOnce)
	require.Equal(t, forms{versions: 200, inSegments: 300, released: 100}, e.forms())
	e.requireRows(300)
	e.horizon = math.MaxInt64
	e.pass(atOnce)
	require.Equal(t, forms{inSegments: 300, released: 300}, e.forms())
	e.requireRows(300)
}

// Few rows stay versions, more become parts, and a segment needs still more or an explicit request.
// A released shard that grows is sealed again.
func TestFormsBySize(t *testing.T) {
	e := newEnv(t, keyed)
	var rows int64
	for _, step := range []struct {
		rows  int64
		quiet time.Duration
		want  forms
	}{
		{15, atOnce, forms{versions: 15}},
		{16, atOnce, forms{}},
		{50, seal.Everything, forms{inSegments: 50, released: 50}},
		{150, atOnce, forms{inSegments: 150, released: 150}},
	} {
		e.insert(rows, step.rows)
		rows = step.rows
		e.pass(step.quiet)
		require.Equal(t, step.want, e.forms(), "%d rows", rows)
		e.requireRows(rows)
	}
}

// Many slices get a segment although they have few rows.
func TestSparseSlicesGetSegment(t *testing.T) {
	e := newEnv(t, keyed)
	for slice, want := range []forms{{versions: 1}, {versions: 2}, {versions: 3}, {versions: 4, inSegments: 4}} {
		e.insert(int64(slice)*sliceRows, int64(slice)*sliceRows+1)
		e.pass(atOnce)
		require.Equal(t, want, e.forms())
	}
}

// A commit that follows any one of the snapshots of a pass is not lost.
func TestCommitDuringPass(t *testing.T) {
	e := newEnv(t, keyed)
	for step := range int64(3) { // packing, writing the segment, releasing
		end, snapshots := (step+1)*2*sliceRows, int64(0)
		e.insert(end-2*sliceRows, end-1)
		e.afterSnapshot = func() {
			if snapshots++; snapshots == step+1 {
				e.insert(end-1, end)
			}
		}
		e.pass(atOnce)
		e.requireRows(end)
		e.pass(atOnce)
		require.Equal(t, forms{inSegments: end, released: end}, e.forms())
	}
}

// A segment has the rows of a shard in the table's order, although they came in several parts.
func TestSegmentIsSorted(t *testing.T) {
	e := newEnv(t, func(t *schema.Table) { t.OrderBy = []int{1, 0} })
	e.insert(0, 50)
	e.insert(50, 100)
	isSorted := func() bool {
		return slices.IsSortedFunc(e.requireRows(100), func(a, b int64) int { return int((a%2-b%2)*sliceRows + a - b) })
	}
	require.False(t, isSorted())
	e.pass(atOnce)
	require.True(t, isSorted())
}

// On a full disk the sealer packs, which frees space, but writes no second copy.
func TestFullDisk(t *testing.T) {
	e := newEnv(t, keyed)
	e.insert(0, 200)
	e.diskErr = errors.New("full")
	e.pass(atOnce)
	require.Equal(t, forms{}, e.forms())
	e.requireRows(200)
}

// Each failure doubles the delay of the next try, and a success ends the delays.
func TestFailuresBackOff(t *testing.T) {
	e := newEnv(t, keyed)
	e.insert(0, 200)
	e.readErr = errors.New("no read")
	for _, want := range []time.Duration{seal.FirstRetry, 2 * seal.FirstRetry} {
		require.ErrorIs(t, e.sealer.Pass(t.Context(), e.group, atOnce, 0), e.readErr)
		require.Equal(t, []time.Duration{want}, slices.Collect(maps.Values(e.sealer.Status().Failed)))
	}
	e.readErr = nil
	e.pass(atOnce)
	require.Empty(t, e.sealer.Status().Failed)
	require.Equal(t, forms{inSegments: 200, released: 200}, e.forms())
}

// PackDraft takes the shards of its interval whatever the horizon is, and does not move the group's horizon.
// It skips shards with few new rows, and never works beside another packer of the table.
func TestPackDraft(t *testing.T) {
	e := newEnv(t, keyed)
	pack := func(since, until schema.Timestamp, wantRows int64, wantDone bool) {
		t.Helper()
		rows, done, err := e.sealer.PackDraft(t.Context(), e.group, seal.Draft{Table: e.table, Since: since, Until: until, Jobs: 2})
		require.NoError(t, err)
		require.Equal(t, []any{wantRows, wantDone}, []any{rows, done})
	}
	first, second, third := e.insert(0, 100), e.insert(100, 300), e.insert(300, 390)
	pack(0, third, 0, true) // the table is committed
	e.isDraft, e.horizon = true, 1
	pack(first, second, 200, true)
	require.Equal(t, forms{versions: 190}, e.forms())
	pack(second, third, 90, true)
	pack(third, e.insert(390, 400), 0, true)
	require.Zero(t, e.group.Horizon())

	e.afterSnapshot = func() {
		e.afterSnapshot, e.isDraft, e.horizon = nil, false, math.MaxInt64
		pack(0, first, 0, false)
		require.ErrorIs(t, e.sealer.Pass(t.Context(), e.group, atOnce, 0), seal.ErrTableGone)
	}
	pack(0, first, 100, true)
	require.Equal(t, forms{versions: 10}, e.forms())
	e.requireRows(400)
}
