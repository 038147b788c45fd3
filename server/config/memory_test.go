package config

import (
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// --memory with a size sets the limit and the default cache. It never makes the node keep its data in memory.
func TestMemoryFlag(t *testing.T) {
	parse := func(line string) (Config, error) {
		return Parse(strings.Fields(line), func(string) (string, bool) { return "", false }, io.Discard)
	}
	for line, want := range map[string]Config{
		"--memory 512MiB":                {MaxMemory: 512 << 20, Cache: 128 << 20},
		"--cache 64MiB --memory=1GiB":    {MaxMemory: 1 << 30, Cache: 64 << 20},
		"--memory --cache 64MiB":         {Memory: true, Cache: 64 << 20},
		"--memory --memory 512MiB":       {Memory: true, MaxMemory: 512 << 20, Cache: 128 << 20},
		"--max-memory 512MiB":            {MaxMemory: 512 << 20, Cache: 128 << 20},
		"--in-memory --cache 64MiB":      {Memory: true, Cache: 64 << 20},
		"--memory=false -memory 0.25GiB": {MaxMemory: 256 << 20, Cache: 64 << 20},
	} {
		c, err := parse(line)
		require.NoError(t, err, line)
		require.Equal(t, want, Config{Memory: c.Memory, MaxMemory: c.MaxMemory, Cache: c.Cache}, line)
	}
	for _, line := range []string{"--memory 1", "--memory 512", "--memory 512M", "--memory=", "--max-memory", "--max-memory --insecure", "--in-memory 1GiB", "--memory 512MiB --cache 512MiB"} {
		_, err := parse(line)
		require.Error(t, err, line)
	}
}

// The spellings override each other by their source, and only the ambiguous one warns of an ignored directory.
func TestMemorySpellings(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.Mkdir("store", 0o700))
	require.NoError(t, os.WriteFile(filepath.Join("store", storeMarker), nil, 0o600))
	for _, c := range []struct {
		line, variable, file       string
		size                       int64
		inMemory, warns, isRefused bool
	}{
		{line: "--memory", inMemory: true},
		{line: "--memory --data new", inMemory: true, warns: true},
		{line: "--data store --memory --sql :1", isRefused: true},
		{line: "--memory", variable: "FASTI_DATA=store", inMemory: true, warns: true},
		{line: "--memory", file: "data: store", inMemory: true, warns: true},
		{line: "--data store", variable: "FASTI_MEMORY=1", inMemory: true, warns: true},
		{line: "--data store", file: "memory: yes", inMemory: true, warns: true},
		{line: "--data store --in-memory", inMemory: true},
		{line: "--data store --memory", file: "in-memory: true", inMemory: true},
		{line: "--data store --memory 1GiB", variable: "FASTI_MEMORY=true", size: 1 << 30},
		{line: "--in-memory=false", variable: "FASTI_MEMORY=true"},
		{line: "--memory=false", variable: "FASTI_IN_MEMORY=true"},
		{line: "--max-memory 1GiB", variable: "FASTI_MEMORY=2GiB", size: 1 << 30},
		{variable: "FASTI_MEMORY=1GiB", file: "max-memory: 2GiB", size: 1 << 30},
	} {
		require.NoError(t, os.WriteFile("config", []byte("# options\n"+c.file), 0o600))
		got, err := Parse(strings.Fields("--config config "+c.line), func(name string) (string, bool) {
			return strings.CutPrefix(c.variable, name+"=")
		}, io.Discard)
		if c.isRefused {
			require.ErrorContains(t, err, "existing store")
			continue
		}
		require.NoError(t, err, "%+v", c)
		require.Equal(t, []any{c.size, c.inMemory, c.warns}, []any{got.MaxMemory, got.Memory, got.Warning != ""}, "%+v", c)
	}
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
