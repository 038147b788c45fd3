package manager

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/replication/replica"
)

func waits(waiter, blocker replica.SessionID) Edge {
	return Edge{WaitEdge: replica.WaitEdge{Waiter: waiter, Blocker: blocker}}
}

func queued(waiter, blocker replica.SessionID) Edge {
	e := waits(waiter, blocker)
	e.Queued = true
	return e
}

// detectorOf returns a detector whose gatherings find one reading after the other, and then the last again.
func detectorOf(readings ...[]Edge) *detector {
	d := new(detector)
	d.init(func(context.Context, bool) []Edge {
		edges := append([]Edge{}, readings[0]...)
		if len(readings) > 1 {
			readings = readings[1:]
		}
		return edges
	})
	return d
}

func TestDeadlockSearch(t *testing.T) {
	forClaim, behindClaim := waits(1, 2), waits(2, 1)
	forClaim.For, behindClaim.Behind = 7, 7
	for name, c := range map[string]struct {
		readings        [][]Edge
		deadlock, yield bool
	}{
		"a chain":                              {readings: [][]Edge{{waits(1, 2), waits(2, 3)}}},
		"a cycle":                              {readings: [][]Edge{{waits(1, 2), waits(2, 3), waits(3, 1)}}, deadlock: true},
		"behind a cycle of others":             {readings: [][]Edge{{waits(1, 2), waits(2, 3), waits(3, 2)}}},
		"a cycle that has gone":                {readings: [][]Edge{{waits(1, 2), waits(2, 1)}, {waits(1, 2)}}},
		"two cycles that may never have been":  {readings: [][]Edge{{waits(1, 2), waits(2, 1)}, {waits(1, 3), waits(3, 1)}}},
		"the waiter can jump its queue":        {readings: [][]Edge{{queued(1, 2), waits(2, 1)}}, yield: true},
		"another session can jump its queue":   {readings: [][]Edge{{waits(1, 2), queued(2, 1)}}},
		"the waiter's own claim is in the way": {readings: [][]Edge{{forClaim, behindClaim}}, yield: true},
	} {
		yield, err := detectorOf(c.readings...).search(t.Context(), 1)
		_, deadlock := errors.AsType[*replica.DeadlockError](err)
		require.Equal(t, c.deadlock, deadlock, name)
		require.Equal(t, c.yield, yield, name)
	}
}

// The other members of a cycle go on waiting while its victim has yet to hear the verdict.
func TestOneVictim(t *testing.T) {
	d := detectorOf([]Edge{waits(1, 2), waits(2, 1)})
	_, err := d.search(t.Context(), 1)
	require.Error(t, err)
	require.Contains(t, d.victims, replica.SessionID(1))
	d.victims[1] = time.Now().Add(time.Hour) // however slow this machine is
	_, err = d.search(t.Context(), 2)
	require.NoError(t, err)
	d.victims[1] = time.Now().Add(-2 * victimGrace)
	_, err = d.search(t.Context(), 2)
	require.Error(t, err)
}
