package config

import (
	"io"
	"testing"
	"testing/fstest"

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
		{[]string{"--join", "a:1", "--token", "x", "--memory"}, "--memory"},
		{[]string{"--advertise", "a"}, "--advertise"},
		{[]string{"--roles", ""}, "--roles is empty"},
		{[]string{"--zone", "a\nb"}, "--zone"},
		{[]string{"--roles", "cook"}, `unknown role "cook"`},
		{[]string{"--tls-cert", "x"}, "--tls-cert and --tls-key belong together"},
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

func TestDefaultCache(t *testing.T) {
	for _, c := range []struct {
		machine, container string
		want               int64
	}{
		{"", "", 256 << 20},
		{"MemTotal:        8388608 kB\nMemFree: 1 kB\n", "max\n", 2 << 30},
		{"MemTotal:       67108864 kB\n", "", 4 << 30},
		{"MemTotal:       67108864 kB\n", "1073741824\n", 256 << 20},
	} {
		root := fstest.MapFS{"proc/meminfo": {Data: []byte(c.machine)}, "sys/fs/cgroup/memory.max": {Data: []byte(c.container)}}
		require.Equal(t, c.want, defaultCache(root), "%+v", c)
	}
}
