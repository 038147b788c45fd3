package config

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/stretchr/testify/require"
)

// TestParse shows precedence (flag over environment over default) and that every
// complaint names its flag.
func TestParse(t *testing.T) {
	env := map[string]string{}
	parse := func(args ...string) (Config, error) {
		return Parse(args, func(k string) (string, bool) { v, ok := env[k]; return v, ok }, io.Discard)
	}
	c, err := parse()
	require.NoError(t, err)
	require.Equal(t, "127.0.0.1:5433", c.SQL)

	env["FASTI_SQL"] = "127.0.0.1:1"
	env["FASTI_CACHE"] = "64MiB"
	c, err = parse()
	require.NoError(t, err)
	require.Equal(t, "127.0.0.1:1", c.SQL)
	require.EqualValues(t, 64<<20, c.Cache)
	c, err = parse("--sql", "localhost:2")
	require.NoError(t, err)
	require.Equal(t, "localhost:2", c.SQL)

	for _, tc := range []struct {
		args []string
		want string
	}{
		{[]string{"--sql", "nonsense"}, "--sql"},
		{[]string{"--sql", "", "--socket", "/tmp"}, "--socket"},
		{[]string{"--join", "a:1"}, "--token"},
		{[]string{"--join", "a:1", "--token", "x", "--in-memory"}, "--in-memory"},
		{[]string{"--join", "a", "--token", "x"}, `--join="a"`},
		{[]string{"--replace", "65537"}, "--replace=65537"},
		{[]string{"--advertise", "a"}, "--advertise"},
		{[]string{"--roles", ""}, "--roles is empty"},
		{[]string{"--zone", "a\nb"}, "--zone"},
		{[]string{"--roles", "cook"}, `unknown role "cook"`},
		{[]string{"--tls-cert", "x"}, "--tls-cert and --tls-key must be given together"},
		{[]string{"--max-txn-bytes", "1KB"}, "--max-txn-bytes=1000"},
		{[]string{"--cache", "1"}, "--cache=1"},
		{[]string{"--cache", "much"}, "much"},
		{[]string{"extra"}, `"extra"`},
	} {
		_, err := parse(tc.args...)
		require.ErrorContains(t, err, tc.want, "%v", tc.args)
	}
	c, err = parse("--sql", "0.0.0.0:5433")
	require.NoError(t, err)
	require.True(t, c.Public())

	c, err = parse("--roles", "gateway", "--zone", "rack 7", "--join", "a:1", "--token", "x")
	require.NoError(t, err)
	require.False(t, c.HasRole(RoleData) || c.HasRole(RoleMeta))
	require.Equal(t, "rack 7", c.Zone)
}

// TestParseSize shows the units.
func TestParseSize(t *testing.T) {
	for in, want := range map[string]int64{"1": 1, "2KiB": 2048, "1.5 MB": 1500000, "1gib": 1 << 30} {
		got, err := ParseSize(in)
		require.NoError(t, err, in)
		require.Equal(t, want, got, in)
	}
	for _, in := range []string{"", "x", "-1", "1XB"} {
		_, err := ParseSize(in)
		require.Error(t, err, in)
	}
}

// TestDefaultCache: the cache follows the lowest memory limit that is known.
func TestDefaultCache(t *testing.T) {
	unknown := func() (uint64, error) { return 0, memlimit.ErrNoLimit }
	for i, c := range []struct {
		machine, cgroup memlimit.Provider
		want            int64
	}{
		{unknown, unknown, 256 << 20},
		{memlimit.Limit(8 << 30), unknown, 2 << 30},
		{memlimit.Limit(64 << 30), unknown, 4 << 30},
		{memlimit.Limit(64 << 30), memlimit.Limit(1 << 30), 256 << 20},
		{memlimit.Limit(1 << 30), memlimit.Limit(1 << 62), 256 << 20},
	} {
		require.Equal(t, c.want, CacheFor(lowestLimit(c.machine, c.cgroup)), "case %d", i)
	}
}

// TestFileLimits: even if every client is proxied, descriptors are left for the node itself.
func TestFileLimits(t *testing.T) {
	for _, descriptors := range []int{512, 1024, 4096, 20000, 1 << 20} {
		l := fileLimits(descriptors)
		require.Less(t, l.Sessions, l.SQLSockets)
		require.LessOrEqual(t, 2*l.SQLSockets+l.HTTPSockets+l.StoreFiles, descriptors*15/16, descriptors)
	}
	require.Equal(t, FileLimits{SQLSockets: 2304, Sessions: 2000, HTTPSockets: 10046, StoreFiles: 4096}, fileLimits(20000))
}

// TestToken reads the token from a file, and looks for it in everything that is printed.
func TestToken(t *testing.T) {
	token := strings.Repeat("0a", 32)
	file := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(file, []byte(token+"\r\n"), 0o600))
	noEnv := func(string) (string, bool) { return "", false }
	c, err := Parse([]string{"--join", "a:1", "--token-file", file}, noEnv, io.Discard)
	require.NoError(t, err)
	require.Equal(t, token, c.Token)

	for _, args := range [][]string{
		{"--token", token, "--token-file", file},
		{"--token-file", token},
		{"--token-file", os.DevNull},
		{"--join", "a:1", token},
		{"--replace", token},
		{"--token", token, "--help"},
	} {
		var printed strings.Builder
		_, err := Parse(args, noEnv, &printed)
		require.Error(t, err, args)
		require.NotContains(t, err.Error()+printed.String(), token, args)
	}
	require.Equal(t,
		[]string{"fasti", "--token", hidden, "-token=" + hidden, "--data", "d", hidden},
		RedactArgs([]string{"fasti", "--token", "x", "-token=y", "--data", "d", token}))
}
