package aging

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// An index that sets the sort order has no entries, so a range of its first column searches the rows.
func TestRangesOfSeries(t *testing.T) {
	gotest.Slow(t)
	conn := fastitest.Start(t, "--in-memory").Connect(t)
	for kind, value := range map[string]string{
		"uuid":     "rpad(lpad(to_hex(%s), 2, '0'), 32, '7')::uuid",
		"inet":     "(inet '10.0.0.0' + %s)",
		"numeric":  "round((%s - 50) / 4.0, 2)",
		"interval": "justify_hours((%s - 50) * interval '7 hours')",
	} {
		w := newTwins(t, conn, "at timestamp NOT NULL, n int, s "+kind, "slice = '7 days'", "slice = '7 days'")
		w.must("CREATE INDEX ON aged.t (s, at)")
		bounds := strings.NewReplacer("LO", fmt.Sprintf(value, "131"), "HI", fmt.Sprintf(value, "136"))
		conditions := []string{"s BETWEEN LO AND HI", "s > LO", "s <= HI AND at < '2020-01-01 03:00'", "s > HI AND s < LO"}
		if kind == "inet" {
			conditions = append(conditions, "s <<= '10.0.0.128/29'", "s < '::1'")
		}
		for _, step := range []string{
			"INSERT INTO @.t SELECT timestamp '2020-01-01' + g * interval '1 s', g, " + fmt.Sprintf(value, "nullif(g % 125 * 2, 0)") + " FROM generate_series(1, 40000) g",
			"VACUUM @.t", "UPDATE @.t SET s = LO WHERE n % 9001 = 0",
		} {
			w.same(bounds.Replace(step))
			for _, c := range conditions {
				w.same(bounds.Replace("SELECT count(*), sum(n) FROM @.t WHERE "+c), bounds.Replace("SELECT n FROM @.t WHERE "+c+" ORDER BY at DESC LIMIT 3"),
					bounds.Replace("SELECT DISTINCT ON (s) n FROM @.t WHERE "+c+" ORDER BY s, at DESC"))
			}
		}
		require.Regexp(t, `Rows Removed by Filter: \d{1,3}\b`, w.must(bounds.Replace("EXPLAIN ANALYZE SELECT n FROM aged.t WHERE "+conditions[0])), kind)
	}
}
