package config

import (
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func writeFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "fasti.yaml")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func lookupIn(env map[string]string) func(string) (string, bool) {
	return func(name string) (string, bool) { v, ok := env[name]; return v, ok }
}

// TestFilePrecedence checks that a flag overrides a variable, which overrides the file.
func TestFilePrecedence(t *testing.T) {
	path := writeFile(t, "\ufeff# a node\r\nsql: file:1\r\nhttp: file:2\r\nrpc: :3\r\ninsecure: yes\r\ncache: 64 MiB\r\n"+
		"zone: 007\r\nroles: data\r\njoin:\r\n  - a:1\r\n  - '[::1]:2'\r\ntoken-file: /missing\r\nrepair-after: 90s\r\n")
	env := lookupIn(map[string]string{"FASTI_CONFIG": path, "FASTI_SQL": "env:1", "FASTI_HTTP": "env:2", "FASTI_TOKEN": "secret"})
	got, err := Parse([]string{"--sql", "flag:1"}, env, io.Discard)
	require.NoError(t, err)
	want := Default()
	want.SQL, want.HTTP, want.RPC, want.Insecure, want.Cache = "flag:1", "env:2", ":3", true, 64<<20
	want.Zone, want.Roles, want.Join, want.Token, want.RepairAfter = "007", []string{RoleData}, []string{"a:1", "[::1]:2"}, "secret", 90*time.Second
	require.Equal(t, want, got)

	initFlags, _ := InitFlags()
	got, err = initFlags.Load(env)
	require.NoError(t, err)
	require.Equal(t, want.Join, got.Join)

	for _, empty := range []string{"# nothing\n", "---\n"} {
		got, err = Parse([]string{"--config", writeFile(t, empty)}, lookupIn(nil), io.Discard)
		require.NoError(t, err)
		require.Equal(t, Default(), got)
	}
}

// TestFileErrors checks that each mistake is reported with its line, and never with the token.
func TestFileErrors(t *testing.T) {
	token := strings.Repeat("0a", 32)
	for text, want := range map[string]string{
		"colour: red":                  `:2: unknown key "colour"`,
		"max_txn_bytes: 1GiB":          "write it as max-txn-bytes",
		"config: other.yaml":           `:2: unknown key "config"`,
		"zone: a\nzone: b":             ":3: zone is already set in line 2",
		"cache: much":                  `:2: cache: "much" is not a size`,
		"cache: NaN":                   `:2: cache: "NaN" is not a size`,
		"cache: 1KiB":                  ":2: --cache=1024: must be at least",
		"sql: 5433":                    `:2: --sql="5433"`,
		"tls-key: k":                   ":2: --tls-cert and --tls-key",
		"token-file: /missing":         ":2: --token-file: open /missing",
		"in-memory: maybe":             `:2: in-memory: "maybe" is neither true nor false`,
		"repair-after: 5":              `:2: repair-after: "5" is not a duration`,
		"http:":                        ":2: http: the value is missing",
		"data: [a, b]":                 ":2: data: expected a single value",
		"join: [[a]]":                  ":2: join: expected a single value",
		"join: &a [*a]":                ":2: join: expected a single value",
		"data: “d”":                    "typographic quotes",
		"data: d\u00a0":                "invisible character",
		"data: ~/d":                    "is not expanded",
		"data = d":                     ":2: expected YAML",
		"zone: a\n  data: d":           "line 3",
		"zone: a\n---\ndata: d":        ":3: a second YAML document",
		"replace: " + token:            ":2: replace: ",
		strings.Repeat("#", 1<<20):     "larger than 1 MiB",
		"colour: red\nflavour: orange": `:3: unknown key "flavour"`,
	} {
		_, err := Parse([]string{"--config", writeFile(t, "# line 1\n"+text)}, lookupIn(nil), io.Discard)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), token)
	}
	_, err := Parse([]string{"--config", writeFile(t, "cache: much"), "--cache", "1GiB"}, lookupIn(nil), io.Discard)
	require.ErrorContains(t, err, ":1: cache")
	_, err = Parse([]string{"--config", writeFile(t, "\n")}, lookupIn(nil), io.Discard)
	require.ErrorContains(t, err, "is empty")
	_, err = Parse([]string{"--config", filepath.Join(t.TempDir(), "missing")}, lookupIn(nil), io.Discard)
	require.ErrorIs(t, err, os.ErrNotExist)
}

// TestEveryFlagHasKey checks that a new flag needs no code to be accepted in the file.
func TestEveryFlagHasKey(t *testing.T) {
	StartFlags().Set.VisitAll(func(option *flag.Flag) {
		if option.Name != "config" {
			_, err := parseFile("f", []byte(option.Name+":"))
			require.ErrorContains(t, err, option.Name+": the value is missing")
		}
	})
}

// TestFileEqualsFlags checks that a value means the same in the file as on the command line.
func TestFileEqualsFlags(t *testing.T) {
	path := writeFile(t, "")
	rapid.Check(t, func(t *rapid.T) {
		name := rapid.SampledFrom([]string{"data", "zone", "sql", "cache", "roles", "replace", "repair-after"}).Draw(t, "name")
		value := rapid.StringMatching(`[0-9]{1,3}(GiB|m|)|[a-zé#:, "']{0,8}(:1)?|data,meta|null`).Draw(t, "value")
		require.NoError(t, os.WriteFile(path, fmt.Appendf(nil, "%s: %s\n", name, strconv.Quote(value)), 0o600))
		want, flagErr := Parse([]string{"--" + name, value}, lookupIn(nil), io.Discard)
		got, fileErr := Parse([]string{"--config", path}, lookupIn(nil), io.Discard)
		if flagErr != nil {
			require.ErrorContains(t, fileErr, path+":1: ")
			return
		}
		require.NoError(t, fileErr)
		require.Equal(t, want, got)
	})
}

// FuzzParseFile checks that no file causes a panic, and that every error names the file.
func FuzzParseFile(f *testing.F) {
	for _, seed := range []string{"data: d\njoin: [a:1, b:2]\nmemory: on\n", "zone: &z a\ndata: *z\n---\n", "? [a]\n: {b: c}"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		if _, err := parseFile("fasti.yaml", text); err != nil {
			require.ErrorContains(t, err, "fasti.yaml:")
		}
	})
}
