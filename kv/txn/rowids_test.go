package txn

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
)

// The pool hands out each ID once and in ascending order, and none that is old or not above the caller's timestamp.
func TestIDPool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p idPool
		take := func(n int, above schema.Timestamp) int {
			first, _ := p.take(n, above)
			return int(first)
		}
		require.Zero(t, take(1, 0))
		p.advance(100, 10)
		require.Zero(t, take(1, 100))
		require.Equal(t, 100, take(4, 99))
		p.advance(50, 10) // a slower call of the oracle
		require.Zero(t, take(7, 99))
		require.Equal(t, 104, take(1, 99))
		p.advance(200, 0) // an ordinary statement has used later IDs
		require.Zero(t, take(1, 99))
		p.advance(300, 10)
		time.Sleep(poolAge + 1)
		require.Zero(t, take(1, 99))
	})
}
