package differential

import (
	"flag"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var traps = flag.Int("traps", 600, "how many statements TestTraps compares")

// TestTraps generates valid statements that an unsafe optimization would break. Their expressions fail on
// the rows that a policy, a barrier view or a join removes, or tell equal values apart. Some are repeated
// with other literals, so that their plans are reused. Unlike the other tests, this one excuses no error.
func TestTraps(t *testing.T) {
	gotest.Slow(t)
	ours, theirs := connect(t, fastitest.StartSuite(t, "--in-memory").DSN()), connect(t, fastitest.StartPostgres(t))
	both := func(sql string) {
		for _, c := range []*pgconn.PgConn{theirs, ours} {
			require.NoError(t, c.Exec(t.Context(), sql).Close(), sql)
		}
	}
	g, err := readGrammar("traps")
	require.NoError(t, err)
	tables, err := grammars.ReadFile("testdata/traps.sql")
	require.NoError(t, err)
	both("CREATE ROLE reader; SET search_path = traps, public; SET jit = off")

	const perSchema, shown, repeats = 1000, 3, 7
	r, differences := rand.New(rand.NewPCG(*seed, 1<<36)), map[string]int{}
	compareSome := func(count int) {
		both("SET ROLE reader")
		defer both("RESET ROLE")
		for count > 0 {
			kind := []string{"hidden", "hidden", "hidden", "hidden", "dropped", "dropped", "spellings", "sequences"}[r.IntN(8)]
			sentence, times := g.say(r, kind, 6), 1
			if r.IntN(12) == 0 || kind == "sequences" && r.IntN(2) == 0 {
				times = min(repeats, count)
			}
			for count -= times; times > 0; times-- {
				// PostgreSQL itself pushes some of the conditions too far, unless a fence stops them.
				sql := withLiterals(r, sentence)
				want, got := run(t, theirs, strings.ReplaceAll(sql, "#fence", "OFFSET 0")), run(t, ours, strings.ReplaceAll(sql, "#fence", ""))
				require.Empty(t, want.message, sql)
				if got.code == "" && slices.EqualFunc(want.rows, got.rows, slices.Equal) {
					continue
				}
				if differences[kind]++; differences[kind] <= shown {
					t.Errorf("-- PostgreSQL: %s\n-- Fasti:      %s\n%s;", want, got, sql)
				}
			}
		}
	}
	for left := *traps; left > 0; left -= perSchema {
		both("DROP SCHEMA IF EXISTS traps CASCADE; CREATE SCHEMA traps")
		both(strings.ReplaceAll(string(tables), "#n", strconv.Itoa(60+r.IntN(400))))
		// The plans depend on whether the tables have statistics.
		count := min(left, perSchema)
		compareSome(count / 4)
		both("VACUUM ANALYZE")
		compareSome(count - count/4)
	}
	t.Logf("differences in %d statements: %v", *traps, differences)
}

var literalMark = regexp.MustCompile(`#[icsk]\b`)

// withLiterals replaces #i by a number, #c by a colour, #s by the name of a sequence and #k by that of a serial column.
func withLiterals(r *rand.Rand, sentence string) string {
	return literalMark.ReplaceAllStringFunc(sentence, func(mark string) string {
		names := map[string][]string{"#c": {"red", "RED", "Red", "Blue", "green"}, "#s": {"north", "south"}, "#k": {"a", "b"}}[mark]
		if names == nil {
			return strconv.Itoa(3 + r.IntN(50))
		}
		return "'" + names[r.IntN(len(names))] + "'"
	})
}
