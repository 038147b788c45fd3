package clients

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestBackslash has psql describe a schema with \d and its like, and compares what
// it prints with what it prints over PostgreSQL 18. The file has the form of the
// protocol scripts: the input lines of a scenario are psql's, the first scenario
// makes the schema.
func TestBackslash(t *testing.T) {
	gotest.Slow(t)
	const path = "testdata/backslash.psql"
	all, err := readScenarios(path)
	require.NoError(t, err)
	if *record {
		got := backslash(t, fastitest.PostgresProgram("psql"), fastitest.StartPostgres(t), all)
		for i, s := range all {
			s.reply = got[i]
		}
		require.NoError(t, writeScenarios(path, all))
		return
	}
	got := backslash(t, fastitest.PostgresProgram("psql"), fastitest.Start(t, "--in-memory").DSN(), all)
	for i, s := range all {
		want := s.reply
		if s.differ != nil {
			want = s.differ
		}
		if *differ {
			s.differ = nil
			if !slices.Equal(got[i], s.reply) {
				s.differ = got[i]
			}
			continue
		}
		t.Run(s.name, func(t *testing.T) { require.Equal(t, want, got[i]) })
	}
	if *differ {
		require.NoError(t, writeScenarios(path, all))
	}
}

// TestBackslashOfOlderPsql runs the same commands with psql 15, which reads columns that PostgreSQL 18 has dropped.
// None may fail, whichever version the client is told.
func TestBackslashOfOlderPsql(t *testing.T) {
	gotest.Slow(t)
	all, err := readScenarios("testdata/backslash.psql")
	require.NoError(t, err)
	for _, version := range []string{"auto", "15"} {
		dsn := withVersion(fastitest.Start(t, "--in-memory").DSN(), version)
		got := backslash(t, fastitest.Postgres15Program("psql"), dsn, all)
		for i, s := range all {
			require.NotContains(t, strings.Join(got[i], "\n"), "ERROR", s.name)
			require.Equal(t, len(s.reply) == 0, len(got[i]) == 0, s.name)
		}
	}
}

// backslash runs the scenarios in one psql and returns the lines of each, those of
// stderr last, without empty ones and without blanks at their ends.
func backslash(t *testing.T, psql, dsn string, all []*scenario) [][]string {
	const mark = "=== next"
	var script strings.Builder
	for _, s := range all {
		script.WriteString(strings.Join(s.input, "\n") + "\n\\echo '" + mark + "'\n\\warn '" + mark + "'\n")
	}
	cmd := fastitest.Command(t, psql, "-X", "-q", dsn)
	var stdout, stderr strings.Builder
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(script.String()), &stdout, &stderr
	require.NoError(t, cmd.Run(), "%s", &stderr)
	printed, complained := strings.Split(stdout.String(), mark), strings.Split(stderr.String(), mark)
	require.Len(t, printed, len(all)+1)
	require.Len(t, complained, len(all)+1)
	replies := make([][]string, len(all))
	for i := range all {
		for line := range strings.SplitSeq(printed[i]+complained[i], "\n") {
			if line = strings.TrimRight(line, " "); line != "" {
				replies[i] = append(replies[i], line)
			}
		}
	}
	return replies
}
