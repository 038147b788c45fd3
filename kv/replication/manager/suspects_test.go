package manager

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/replication/replica"
)

// Of 2,000 sessions that queue behind a deadlock, none asks the manager, and all share one reading of the waits.
func TestSuspects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		edges := []Edge{waits(1, 2), waits(2, 1)}
		for s := replica.SessionID(10); s < 2010; s++ {
			edges = append(edges, waits(s, 1), queued(s+1, s))
		}
		var s suspects
		readings := 0
		s.init(func(context.Context) []Edge { readings++; return slices.Clone(edges) })
		for session := range replica.SessionID(2010) {
			require.Equal(t, session == 1 || session == 2, s.includes(t.Context(), session), session)
		}
		require.Equal(t, 1, readings)
		edges = append(edges, waits(3, 4), queued(4, 3))
		time.Sleep(maxFresh)
		require.True(t, s.includes(t.Context(), 4))
	})
}
