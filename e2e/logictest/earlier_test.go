package logictest

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/e2e/previous"
)

// TestEarlierFiles runs the files of an earlier release, and compares each outcome with the recorded one.
func TestEarlierFiles(t *testing.T) {
	t.Chdir(filepath.Join(previous.Sources(t), "e2e", "logictest"))
	for _, file := range files(t) {
		t.Run(filepath.Base(file), func(t *testing.T) {
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			records, err := parse(string(text))
			require.NoError(t, err)
			// The first releases gave each file a new server, so their files do not say whether they need one.
			server := fastitest.Start(t, "--memory")
			defer server.Kill()
			c := connect(t, server.DSN(), nil)
			for _, r := range records {
				// What was refused may succeed now, and would change the outcomes of the later records.
				mayWorkNow := r.expect.code == "0A000" || r.expect.code != "" && previous.IsCorrected(r.sql)
				if r.line == 0 || mayWorkNow && c.TxStatus() == 'I' {
					continue
				}
				got, err := run(t.Context(), c, &r)
				require.NoError(t, err, r.sql)
				if !keepsPromise(&r, got) && !previous.IsCorrected(r.sql) {
					t.Errorf("line %d: %s\nwas %s\nnow %s", r.line, r.sql, r.expect, got)
				}
			}
		})
	}
}

// objectID matches the ID of one of the first tables or jobs of a database.
var objectID = regexp.MustCompile(`\b16[3-9]\d{2,3}\b`)

// keepsPromise is outcome.same, but ignores the wording of errors, the output of EXPLAIN, and the IDs that
// TimescaleDB's functions return.
func keepsPromise(r *record, got outcome) bool {
	if r.expect.code != "" || strings.HasPrefix(strings.ToUpper(r.sql), "EXPLAIN") {
		return got.code == r.expect.code
	}
	if strings.Contains(r.sql, "create_hypertable(") || strings.Contains(r.sql, "add_retention_policy(") {
		return objectID.ReplaceAllString(r.expect.String(), "id") == objectID.ReplaceAllString(got.String(), "id")
	}
	return r.expect.same(got)
}
