package differential

import (
	"flag"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
)

var sentences = flag.Int("sentences", 1000, "how many sentences of each grammar to compare")

// firstOwnOID is the first id of a type that a user has made.
const firstOwnOID = 16384

// writes finds the statements that change tables.
var writes = regexp.MustCompile(`^(UPDATE|DELETE|INSERT|TRUNCATE|WITH \w+ AS \((UPDATE|DELETE))`)

// callOfAge finds the function that takes an infinite time for a finite one.
var callOfAge = regexp.MustCompile(`\bage\(`)

// withTables connects to both servers, which have the tables that the grammars name.
func withTables(t *testing.T) (ours, theirs *pgconn.PgConn) {
	ours, theirs = connect(t, fastitest.StartSuite(t, "--in-memory").DSN()), connect(t, fastitest.StartPostgres(t))
	tables, err := grammars.ReadFile("testdata/tables.sql")
	require.NoError(t, err)
	_, err = theirs.Exec(t.Context(), "SET log_min_messages = panic; SET log_min_error_statement = panic").ReadAll()
	require.NoError(t, err)
	for _, c := range []*pgconn.PgConn{ours, theirs} {
		_, err := c.Exec(t.Context(), string(tables)).ReadAll()
		require.NoError(t, err)
	}
	return ours, theirs
}

// TestSentences runs random sentences of the grammars on both servers and compares what they
// give, and what they leave in the tables.
func TestSentences(t *testing.T) {
	gotest.Slow(t)
	ours, theirs := withTables(t)
	for _, name := range []string{"expressions", "queries"} {
		t.Run(name, func(t *testing.T) {
			g, err := readGrammar(name)
			require.NoError(t, err)
			r := rand.New(rand.NewPCG(*seed, 1<<33))
			verdicts := map[verdict]int{}
			for range *sentences {
				sql := g.say(r, "start", 1+r.IntN(5))
				all := []string{sql}
				if writes.MatchString(sql) {
					all = []string{"BEGIN", sql, "TABLE g", "TABLE e", "ROLLBACK"}
				}
				for _, s := range all {
					want, got := run(t, theirs, s), run(t, ours, s)
					v := compareSentence(s, &want, &got)
					verdicts[v]++
					if v == different || v == missing {
						t.Errorf("-- PostgreSQL: %s\n-- Fasti:      %s\n%s;\n%s;", want, got, sql, s)
					}
				}
			}
			t.Logf("%d gave the same, %d may give either", verdicts[same], verdicts[undefined])
		})
	}
}

// isListedGap reports whether a statement has met a part of PostgreSQL 18 that the manual lists as missing.
func isListedGap(sql string, got *result) bool {
	return strings.HasSuffix(got.message, "is only supported in to_char") || // TZ and OF in to_timestamp
		strings.Contains(sql, "inf") && (lacksInfiniteInterval(got) || callOfAge.MatchString(sql))
}

// compareSentence is compareResults for a statement whose types only the answer tells. Which
// of several mistakes a statement is refused for is open, and whether PostgreSQL meets what
// it has not implemented.
func compareSentence(sql string, want, got *result) verdict {
	switch {
	case want.code != "" && got.code != "" && !strings.HasPrefix(got.code, "XX"):
		return same
	case want.code == sqlerr.FeatureNotSupported:
		return undefined
	case isListedGap(sql, got):
		return listed
	}
	q := output{sql: sql, unsure: true}
	for i, oid := range want.oids {
		typ, _ := types.ByOID(oid)
		q.types = append(q.types, typ.ID)
		if oid >= firstOwnOID && i < len(got.oids) {
			got.oids[i] = oid // the rows of a table are of a type of its own
		}
	}
	return compareResults(q, want, got)
}
