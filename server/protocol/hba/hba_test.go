package hba

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// parse reads a text that can include a few files, and none of the machine's.
func parse(text string) (rules []Rule) {
	files := map[string]string{"main": text, "team": "ann, bob # two\n@sub/more", "sub/more": "@last", "sub/last": `"c d"`, "loop": "@loop @loop\n@loop\n@loop\n@loop\n@loop", "empty": "# nobody"}
	t := &tokenizer{readFile: func(path string, limit int) ([]byte, error) {
		content, ok := files[path]
		if !ok {
			return nil, fs.ErrNotExist
		}
		return []byte(content[:min(len(content), limit+1)]), nil
	}}
	lines, err := t.lines("main", 0)
	if err != nil {
		return []Rule{{Err: err}}
	}
	for _, l := range lines {
		rules = append(rules, parseRule(l, true))
	}
	return rules
}

// client describes an attempt as "user database address [tls]". Only ann is a member of staff.
func client(text string) Client {
	words := strings.Fields(text)
	c := Client{User: strings.ReplaceAll(words[0], "_", " "), Database: words[1], IsEncrypted: len(words) > 3}
	c.Address, _ = netip.ParseAddr(words[2])
	c.IsMember = func(role string) bool { return role == c.User || role == "staff" && c.User == "ann" }
	return c
}

// TestMatch gives each line clients that match it, and after "|" some that do not.
func TestMatch(t *testing.T) {
	own := []netip.Prefix{netip.MustParsePrefix("10.1.0.5/16")}
	for text, clients := range map[string]string{
		"local all all trust":                                            "a d socket | a d 127.0.0.1",
		"host all all all trust":                                         "a d ::1, a d 10.0.0.1 tls | a d socket",
		"hostssl all all all trust":                                      "a d ::1 tls | a d ::1",
		"hostnossl all all all trust":                                    "a d ::1 | a d ::1 tls",
		"host all all 10.1.2.3/16 trust":                                 "a d 10.1.9.9, a d ::ffff:10.1.0.1 | a d 10.2.0.1, a d ::a01:1",
		"host all all 10.0.0.7 255.0.0.255 trust":                        "a d 10.9.9.7 | a d 10.0.0.8",
		"host all all 0.0.0.0/0 trust":                                   "a d 10.0.0.1 | a d ::1",
		"host all all ::/0 trust":                                        "a d fe80::1%eth0 | a d 10.0.0.1, a d ::ffff:10.0.0.1",
		"host all all ::ffff:10.0.0.0/95 trust":                          "a d ::fffe:0:1 | a d 10.0.0.1, a d ::ffff:10.0.0.1",
		"host all all ::ffff:10.0.0.0/104 reject":                        "a d 10.0.0.1, a d ::ffff:10.9.0.1 | a d 11.0.0.1, a d ::a00:1",
		"host all all ::ffff:0:0 ffff:ffff:ffff:ffff:ffff:ffff:: reject": "a d 10.0.0.1 | a d ::1",
		"host all all 0/0 trust":                                         "a d 10.0.0.1 | a d ::1",
		"host all all 10/8 trust":                                        "a d 0.1.2.3 | a d 10.0.0.1",
		"host all all 012.0x1.258 0xffffffff trust":                      "a d 10.1.1.2 | a d 12.1.1.2",
		"host all all fd00::%eth0 ffff:: trust":                          "a d fd00:1::1 | a d fd01::1",
		"host all all samehost trust":                                    "a d 10.1.0.5 | a d 10.1.0.6",
		"host all all samenet trust":                                     "a d 10.1.0.6 | a d 10.2.0.5",
		"host all all localhost trust":                                   "a d ::1, a d 127.0.0.1 | a d 10.1.0.5",
		"local sameuser all trust":                                       "a a socket | a sameuser socket",
		"local samerole all trust":                                       "ann staff socket, a a socket | bob staff socket",
		"local replication,d all trust":                                  "a d socket | a replication socket",
		`local "all","replication" "all" trust`:                          "all replication socket | a all socket, all d socket",
		`local all +staff,"+x" trust`:                                    "ann d socket, +x d socket | bob d socket, x d socket",
		"local D, e @team,eve trust":                                     "bob D socket, c_d e socket, eve e socket | bob d socket, two e socket",
		"\ufeff# c \\\r\nlocal\r\nlocal a\\\r\nb \"#\"\"\" md5#":         `#" ab socket | #" a socket`,
	} {
		rules := parse(text)
		require.Len(t, rules, 1, text)
		require.NoError(t, rules[0].Err, text)
		for i, list := range strings.Split(clients, "|") {
			for c := range strings.SplitSeq(list, ",") {
				require.Equal(t, i == 0, firstMatch(rules, client(c), own) != nil, "%s: %s", text, c)
			}
		}
	}
}

// TestWarnsOfMappedRanges opens a file with two such ranges, and finds their lines in the log.
func TestWarnsOfMappedRanges(t *testing.T) {
	path, log := filepath.Join(t.TempDir(), "hba"), new(bytes.Buffer)
	require.NoError(t, os.WriteFile(path, []byte("host all all ::ffff:10.0.0.0/104 reject\nhost all all ::ffff:0:0/96 trust\nhost all all ::/0 trust"), 0o600))
	_, err := Open(Options{Path: path, Logger: slog.New(slog.NewTextHandler(log, nil))})
	require.NoError(t, err)
	require.Regexp(t, `^.*WARN.*rejects IPv4 clients.*line=1\n.*WARN.*admits no IPv4 client.*line=2\n$`, log.String())
}

// TestGSSEncryption checks that such lines are valid, and match no client, because none has that encryption.
func TestGSSEncryption(t *testing.T) {
	rules := parse("hostgssenc all all all trust\nhostgssenc all all 0/0 gss include_realm=0\nhost all all all reject")
	require.NoError(t, errors.Join(rules[0].Err, rules[1].Err))
	require.Equal(t, 3, firstMatch(rules, client("a d 10.0.0.1 tls"), nil).Line)
}

// TestUnsupported checks the errors that PostgreSQL does not have. e2e/access compares the others with it.
func TestUnsupported(t *testing.T) {
	for text, want := range map[string]string{
		"local all all peer":                         `method "peer" is not supported`,
		"host all all all ldap ldapbindpasswd=x":     `method "ldap" is not supported`,
		"host all all .example.com reject":           `host name ".example.com" is not supported`,
		"include other.conf":                         `"include" is not supported`,
		`local all "/^a" reject`:                     `regular expression "/^a" is not supported`,
		"hostssl all all all cert map=m":             `option "map=m" is not supported`,
		"hostssl all all all cert clientname=DN":     `option "clientname=DN" is not supported`,
		"local all @loop reject":                     "maximum nesting depth exceeded",
		"local all @empty reject":                    `"@empty" is empty`,
		"local all @missing reject":                  `could not open secondary authentication file "@missing"`,
		"l\x00o\x00":                                 "invalid byte sequence",
		strings.Repeat("local all all trust\n", 6e4): "more than 1048576 bytes",
	} {
		require.ErrorContains(t, parse(text)[0].Err, want)
	}
}

// TestRandomFiles writes random rules with random quoting and layout. The first match must be the one that
// a comparison of the original names and netip.Prefix finds.
func TestRandomFiles(t *testing.T) {
	names := rapid.SampledFrom([]string{"a", "all", "+a", "@a", "a b", `"`, "a,b", "#", "é"})
	addresses := rapid.Custom(func(t *rapid.T) netip.Addr {
		last := rapid.ByteRange(0, 7).Draw(t, "last")
		return rapid.SampledFrom([]netip.Addr{netip.AddrFrom4([4]byte{10, 0, 0, last}), netip.AddrFrom16([16]byte{0: 0xfd, 15: last})}).Draw(t, "family")
	})
	gaps := rapid.SampledFrom([]string{" ", "\t ", " \\\n", "\\\r\n "})
	rapid.Check(t, func(t *rapid.T) {
		c := Client{User: names.Draw(t, "user"), Database: "d", Address: addresses.Draw(t, "client")}
		text, want := "", 0
		for range rapid.IntRange(1, 8).Draw(t, "rules") {
			text += rapid.SampledFrom([]string{"", "\n", " # host all all all trust\r\n"}).Draw(t, "filler")
			address, isNamed, quoted := addresses.Draw(t, "address"), false, []string{}
			for _, name := range rapid.SliceOfN(names, 1, 4).Draw(t, "users") {
				isNamed, quoted = isNamed || name == c.User, append(quoted, `"`+strings.ReplaceAll(name, `"`, `""`)+`"`)
			}
			prefix := netip.PrefixFrom(address, address.BitLen()-rapid.IntRange(0, 3).Draw(t, "bits"))
			if want == 0 && isNamed && prefix.Contains(c.Address) {
				want = strings.Count(text, "\n") + 1
			}
			text += strings.Join([]string{"host", "all", strings.Join(quoted, ","), prefix.String(), "reject\n"}, gaps.Draw(t, "gap"))
		}
		got := 0
		if r := firstMatch(parse(text), c, nil); r != nil {
			got = r.Line
		}
		require.Equal(t, want, got, text)
	})
}

// FuzzParse requires every line to be an error or a complete rule, which keeps its meaning when it is written again.
func FuzzParse(f *testing.F) {
	f.Add("hostssl a,\"b c\" +d,@team 10.0.0.0 255.0.0.0 md5 clientcert=verify-ca # x\nlocal all \\\nall trust")
	f.Add("host all @loop ::1/128 cert map=a\r\nhost \"\" \"\"\"\" samenet reject")
	f.Fuzz(func(t *testing.T, text string) {
		list := func(tokens []Token) string {
			var words []string
			for _, token := range tokens {
				// Only quotes at the start of a token take its special meaning away.
				word := `"` + strings.ReplaceAll(token.Text, `"`, `""`) + `"`
				if !token.isQuoted {
					word = token.Text[:1] + `"` + word[2:]
				}
				words = append(words, word)
			}
			return strings.Join(words, ",")
		}
		for _, r := range parse(text) {
			if r.Err != nil {
				continue
			}
			firstMatch([]Rule{r}, client("ann d 10.0.0.1 tls"), nil)
			again := fmt.Sprint(r.Type, " ", list(r.Databases), " ", list(r.Users), " ", r.Host)
			if r.Address.IsValid() {
				again += r.Address.String() + " " + r.Mask.String()
			}
			if again += " " + r.WrittenMethod; r.ClientCert != "" {
				again += " clientcert=" + r.ClientCert
			}
			r.Line = 1
			require.Equal(t, []Rule{r}, parse(again), again)
		}
	})
}

// TestPoll changes a file and one that it includes between polls.
func TestPoll(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	var log bytes.Buffer
	options := Options{Path: filepath.Join(dir, "hba"), Logger: slog.New(slog.NewTextHandler(&log, nil))}
	_, err := Open(options)
	require.ErrorIs(t, err, ErrInvalid)
	write("hba", "local all all md5")
	f, err := Open(options)
	require.NoError(t, err)
	methodAfter := func(polls int) string {
		for range polls {
			f.Poll()
		}
		return f.Match(client("ann d socket")).Method
	}

	write("hba", "local all all trust")
	require.Equal(t, SCRAM, methodAfter(1), "the file may be half written")
	write("banned", "ann")
	write("hba", "local all @banned reject\nlocal all all trust")
	require.Equal(t, SCRAM, methodAfter(1))
	require.Equal(t, Reject, methodAfter(1))
	for _, bad := range []string{"", "local all all trust\nlocal all", "local all all trust\nhostssl all all all cert"} {
		write("hba", bad)
		require.Equal(t, Reject, methodAfter(5))
		require.True(t, f.IsRefused())
	}
	require.Equal(t, 3, strings.Count(log.String(), "failed to reload"))
	require.Contains(t, log.String(), "line 2: end-of-line before role specification")

	write("hba", "local all @banned reject\nlocal all all trust")
	require.NoError(t, f.Reload())
	require.False(t, f.IsRefused())
	write("banned", "bob")
	require.Equal(t, Trust, methodAfter(2))
}

// The file that Debian installs for PostgreSQL loads on a node without a Unix socket, where its peer lines
// match no client. With a socket they would decide logins, so the file is refused.
func TestDebianFile(t *testing.T) {
	options := Options{Path: filepath.Join(t.TempDir(), "pg_hba.conf"), Logger: slog.New(slog.DiscardHandler)}
	require.NoError(t, os.WriteFile(options.Path, []byte(`
local   all             postgres                                peer
local   all             all                                     peer map=staff
host    all             all             127.0.0.1/32            scram-sha-256
host    all             all             ::1/128                 scram-sha-256
local   replication     all                                     peer
host    replication     all             127.0.0.1/32            scram-sha-256
`), 0o600))
	f, err := Open(options)
	require.NoError(t, err)
	require.Equal(t, 4, f.Match(client("postgres d 127.0.0.1")).Line)
	require.Nil(t, f.Match(client("postgres d 10.0.0.1")))
	require.Equal(t, Reject, f.Match(client("postgres d socket")).Method)

	options.HasSocket = true
	_, err = Open(options)
	require.ErrorContains(t, err, `line 2: authentication method "peer" is not supported`)
}
