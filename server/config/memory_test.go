package config

import (
	"io"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// --max-memory sets the limit and the default cache. It never makes the node keep its data in memory.
func TestMemoryFlag(t *testing.T) {
	parse := func(line string) (Config, error) {
		return Parse(strings.Fields(line), func(string) (string, bool) { return "", false }, io.Discard)
	}
	for line, want := range map[string]Config{
		"--cache 64MiB --max-memory=1GiB": {MaxMemory: 1 << 30, Cache: 64 << 20},
		"--max-memory 512MiB":             {MaxMemory: 512 << 20, Cache: 128 << 20},
		"--in-memory --cache 64MiB":       {Memory: true, Cache: 64 << 20},
	} {
		c, err := parse(line)
		require.NoError(t, err, line)
		require.Equal(t, want, Config{Memory: c.Memory, MaxMemory: c.MaxMemory, Cache: c.Cache}, line)
	}
	for _, line := range []string{"--memory", "--memory 1GiB", "--max-memory 512", "--max-memory 512M", "--max-memory=", "--max-memory", "--max-memory --insecure", "--in-memory 1GiB", "--max-memory 512MiB --cache 512MiB"} {
		_, err := parse(line)
		require.Error(t, err, line)
	}
	_, err := Parse(nil, lookupIn(map[string]string{"FASTI_MEMORY": "1GiB"}), io.Discard)
	require.ErrorContains(t, err, "FASTI_MAX_MEMORY")
}

// The budgets follow the lower of the flag and the container's limit.
func TestMemoryBudget(t *testing.T) {
	c := Config{Cache: 100 << 20}
	require.Equal(t, MemoryBudget{Statements: 256 << 20, Ingest: 512 << 20, Clients: math.MaxInt64}, c.memoryBudget(0))
	require.Equal(t, MemoryBudget{Runtime: 320 << 20, Statements: 100 << 20, Ingest: 100 << 20, Clients: 225 << 20}, c.memoryBudget(400<<20))
	c.MaxMemory = 700 << 20
	require.Equal(t, MemoryBudget{Runtime: 630 << 20, Statements: 200 << 20, Ingest: 200 << 20, Clients: 450 << 20}, c.memoryBudget(8<<30))
	require.Equal(t, MemoryBudget{Runtime: 320 << 20, Statements: 100 << 20, Ingest: 100 << 20, Clients: 225 << 20}, c.memoryBudget(400<<20))
}
