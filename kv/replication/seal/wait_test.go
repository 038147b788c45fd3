package seal_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/seal"
	"github.com/dejaq/fasti/meta/schema"
)

// passWhenIdle runs a background pass for which all shards have been idle long enough.
func (e *env) passWhenIdle() {
	const quiet = time.Millisecond
	time.Sleep(20 * quiet)
	e.pass(quiet)
}

func TestLargeRegularTableAwaitsScans(t *testing.T) {
	gotest.Slow(t)
	const rows = 16 * vector.MaxRows
	e := newEnv(t, func(t *schema.Table) {
		t.Time, t.Width, t.Origin, t.Key, t.KeyName = -1, 0, 0, []int{1, 0}, "t_pkey"
	})
	for from := int64(0); from < rows; from += vector.MaxRows {
		e.insert(from, from+vector.MaxRows)
	}
	for scans := range 2 {
		e.passWhenIdle()
		require.Zero(t, e.forms().inSegments, "after %d scans", scans)
		e.requireRows(rows)
	}
	require.Eventually(t, func() bool {
		e.passWhenIdle()
		return e.forms().inSegments == rows
	}, 30*time.Second, 10*time.Millisecond)
}

func TestQueueIsNotPackedBeforeItsTime(t *testing.T) {
	e := newEnv(t, func(t *schema.Table) {
		keyed(t)
		t.Indexes = []schema.Index{{
			ID: 1 << 20, Name: "t_due_idx", Purpose: schema.DueIndex, Keys: []schema.IndexKey{{Column: 0}},
			State: schema.IndexImplied, Unbuilt: "btree",
		}}
	})
	tomorrow := (time.Now().Add(24*time.Hour).UnixMicro() - vector.EpochUnixMicro) / 1e6 * sliceRows
	e.insert(0, sliceRows)
	e.insert(tomorrow, tomorrow+sliceRows)
	// A later slice makes it look as if a load had passed the one before.
	e.insert(tomorrow+sliceRows, tomorrow+2*sliceRows)
	time.Sleep(2 * seal.FollowInterval)
	_, err := e.sealer.Follow(t.Context(), e.group, time.Hour)
	require.NoError(t, err)
	e.passWhenIdle()
	require.Equal(t, forms{versions: 2 * sliceRows, inSegments: sliceRows, released: sliceRows}, e.forms())
}
