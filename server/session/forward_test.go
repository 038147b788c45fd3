package session

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// pauseAfter lets so many concurrent runs of a statement miss, and returns how long it then stays on its node.
func pauseAfter(g *forwardGuess, misses int) time.Duration {
	for range misses {
		g.note(verdict{kind: verdictMiss})
	}
	start := time.Now()
	for g.credit.Load() <= 0 {
		time.Sleep(time.Millisecond)
		g.noteShort()
	}
	return time.Since(start)
}

// One event makes the runs of hundreds of clients miss together. That must not end the forwarding for seconds.
func TestForwardingResumesSoonAfterOneEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g forwardGuess
		g.noteShort()
		for range 10 {
			require.Equal(t, firstPause, pauseAfter(&g, 300))
			for range 100 {
				g.note(verdict{kind: verdictHit})
			}
		}
	})
}

func TestForwardingBacksOffWhileRunsMiss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g forwardGuess
		g.noteShort()
		require.Zero(t, pauseAfter(&g, maxMisses-1))
		var pauses []time.Duration
		for range 6 {
			pauses = append(pauses, pauseAfter(&g, maxMisses))
		}
		require.Equal(t, []time.Duration{firstPause, 4 * firstPause, 16 * firstPause, 64 * firstPause, missPause, missPause}, pauses)

		g.note(verdict{kind: verdictHit})
		require.Greater(t, pauseAfter(&g, maxMisses), missPause/2, "one hit proves little")
	})
}
