package replication

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// check parses a command and its options.
func check(text string) error {
	c, err := Parse(text)
	switch {
	case err != nil:
	case c.Tag == "START_REPLICATION":
		_, err = publicationsOf(c.options)
	default:
		_, err = snapshotModeOf(c.options)
	}
	return err
}

const start = "START_REPLICATION SLOT s LOGICAL 0/0 (proto_version '1', publication_names "

var commandsByCode = map[string][]string{
	"": {
		" identify_system ;", `CREATE_REPLICATION_SLOT "s"  LOGICAL pgoutput `, "CREATE_REPLICATION_SLOT s TEMPORARY LOGICAL pgoutput USE_SNAPSHOT",
		`CREATE_REPLICATION_SLOT s LOGICAL "pgoutput" ( SNAPSHOT 'nothing', FAILOVER, two_phase false)`, "DROP_REPLICATION_SLOT s WAIT",
		start + `'a-b, "C"', "messages" 'true', streaming 'parallel', binary 'off', origin 'any')`,
	},
	sqlerr.FeatureNotSupported: {
		"BASE_BACKUP", "START_REPLICATION 0/0", "START_REPLICATION SLOT s PHYSICAL 0/0", "CREATE_REPLICATION_SLOT s PHYSICAL",
		"CREATE_REPLICATION_SLOT s LOGICAL pgoutput TWO_PHASE", start + "'p', binary)", start + "'p', colour 'red')", "START_REPLICATION SLOT s LOGICAL 0/0",
	},
	sqlerr.SyntaxError: {
		"IDENTIFY_SYSTEM; SELECT 1", "DROP_REPLICATION_SLOT", `DROP_REPLICATION_SLOT "s`, "START_REPLICATION SLOT s LOGICAL 0", start + "'p'", start + "'p',)",
		start + "'p', proto_version '2')", "CREATE_REPLICATION_SLOT s LOGICAL pgoutput USE_SNAPSHOT EXPORT_SNAPSHOT",
	},
	sqlerr.InvalidName:           {start + "'p,')", start + "'p q')", start + `'"p')`},
	sqlerr.InvalidParameterValue: {start + "'')", "CREATE_REPLICATION_SLOT s LOGICAL pgoutput (SNAPSHOT 'some')"},
}

func TestCommands(t *testing.T) {
	for code, texts := range commandsByCode {
		for _, text := range texts {
			require.True(t, IsCommand(text), text)
			if err := check(text); code != "" || err != nil {
				require.Equal(t, code, sqlerr.Code(err), text)
			}
		}
	}
	require.False(t, IsCommand("SELECT 'IDENTIFY_SYSTEM'"))
}

func TestQuotedNames(t *testing.T) {
	rng, letters := rand.New(rand.NewPCG(1, 0)), []rune("aZé'\", ;()\n/")
	quote := func(mark, text string) string { return mark + strings.ReplaceAll(text, mark, mark+mark) + mark }
	for range 500 {
		name, position := "", rng.Uint64()
		for range 1 + rng.IntN(6) {
			name += string(letters[rng.IntN(len(letters))])
		}
		c, err := Parse(fmt.Sprintf("START_REPLICATION SLOT %s LOGICAL %s (proto_version 1, publication_names %s)",
			quote(`"`, name), value.FormatLSN(position), quote("'", quote(`"`, name)+" ,Other")))
		require.NoError(t, err, name)
		names, err := publicationsOf(c.options)
		require.NoError(t, err, name)
		require.Equal(t, []any{name, position, []string{name, "other"}}, []any{c.slot, uint64(c.start), names})
	}
}

func FuzzCommand(f *testing.F) {
	for _, texts := range commandsByCode {
		for _, text := range texts {
			f.Add(text)
		}
	}
	f.Fuzz(func(t *testing.T, text string) {
		if err := check(text); err != nil {
			require.ErrorAs(t, err, new(*sqlerr.Error))
		}
	})
}

// FuzzStatus checks that no message confirms a position that the stream has not reached, or blocks.
func FuzzStatus(f *testing.F) {
	for n := range statusLen + 1 {
		f.Add(bytes.Repeat([]byte{'r'}, n))
	}
	f.Fuzz(func(t *testing.T, message []byte) {
		st := &stream{reached: 100, replyWanted: make(chan struct{}, 1)}
		for range 2 {
			if st.receive(message) != nil {
				require.Zero(t, st.confirmed)
			}
		}
		require.LessOrEqual(t, st.confirmed, st.reached)
	})
}
