package store

import (
	"fmt"
	"os"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestManualListsBudgets(t *testing.T) {
	manual, err := os.ReadFile("../../../docs/configuration.md")
	require.NoError(t, err)
	for _, b := range Budgets() {
		limit := fmt.Sprintf("1/%d", b.Part)
		if b.MaxMiB != 0 {
			limit += fmt.Sprintf(", at most %d MiB", b.MaxMiB)
		}
		if b.Each != "node" {
			limit += " per " + b.Each
		}
		require.Contains(t, string(manual), fmt.Sprintf("\n| `%s` | %s | %s |", b.Name, limit, b.Release))
	}
}

// Idle caches that have filled first give way to the busy shards, however many groups there are.
func TestRebalance(t *testing.T) {
	const size = 256 << 20
	c := NewCache(size)
	defer c.Close()
	for range 500 {
		var s *Share
		s = c.Share(WrittenRows, new(sync.Mutex), func() { s.Hold(0) })
		s.Hold(s.Limit())
	}
	require.InDelta(t, size*11/16-8<<20, c.Held(WrittenRows), size/100)
	c.Share(BusyShards, nil, nil).Hold(size / 2)
	require.EqualValues(t, size/8/assuredPart, c.Share(Sorting, nil, nil).Limit())
	c.Rebalance()
	require.InDelta(t, size*3/16-8<<20, c.Held(WrittenRows), size/100)
}
