package aging

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// This file tests reads of one series whose rows are spread over many slices.

// spreadRows has dense slices, whose shards span row groups, between hundreds of sparse ones. Device 0 has long
// runs, and the other devices are missing from most sparse slices.
const spreadRows = `SELECT timestamp '2020-01-01' + g * interval '97 s' + k * interval '1 ms', ID((g * 7 + k) % 400), g * 1000 + k, 'note ' || k % 9
	FROM generate_series(0, 2999) g, generate_series(0, CASE WHEN g % 2000 < 50 THEN 399 ELSE 1 END) k
	UNION ALL SELECT timestamp '2020-01-02' + g * interval '3.0005 s', ID(0), -g, 'long' FROM generate_series(1, 1500) g`

// One series is read alike from many small slices and from one large slice, also after changes.
func TestSeriesAcrossSlices(t *testing.T) {
	server := fastitest.StartSuite(t, "--data", t.TempDir())
	id := regexp.MustCompile(`ID\((\(g \* 7 \+ k\) % 400|[^()]+)\)`)
	for _, l := range []struct{ typ, format, key string }{
		{"int", "($1)", ""},
		{"text", "('d' || $1)", ", UNIQUE (device, at)"},
		{"uuid", "md5(($1)::text)::uuid", ""},
		{"numeric", "(($1) * 1.5)", ""},
	} {
		t.Run(l.typ, func(t *testing.T) {
			w := newTwins(t, server.Connect(t), "at timestamp NOT NULL, device "+l.typ+" NOT NULL, n int, note text"+l.key, keeping, "slice = '1000 days'")
			rng := rand.New(rand.NewPCG(*seed, 1))
			same := func(device int, sql string) {
				w.same(id.ReplaceAllString(strings.ReplaceAll(sql, "#", strconv.Itoa(device)), l.format))
			}
			w.must("CREATE INDEX ON aged.t (device, at)")
			same(0, "INSERT INTO @.t "+spreadRows+" ON CONFLICT DO NOTHING")
			for _, change := range []string{
				"VACUUM @.t",
				"DELETE FROM @.t WHERE n % 5 = 0; UPDATE @.t SET note = NULL WHERE n % 7 = 0",
				"ALTER TABLE @.t ADD extra text DEFAULT 'x'",
				"VACUUM @.t",
			} {
				same(0, change)
				for _, device := range []int{0, 399, 400, rng.IntN(400), rng.IntN(400)} {
					for _, rest := range []string{
						"ORDER BY at", "ORDER BY at DESC LIMIT 1", "ORDER BY at DESC LIMIT 20 OFFSET 3", "ORDER BY at LIMIT 70",
						"AND note <> 'note 1' AND at < '2020-01-03 01:07' ORDER BY at DESC LIMIT 9",
						"AND at BETWEEN '2020-01-01 00:20' AND '2020-01-02 03:10' ORDER BY n",
					} {
						same(device, "SELECT * FROM @.t WHERE device = ID(#) "+rest)
					}
					same(device, "SELECT date_trunc('day', at), count(*), sum(n), max(note) FROM @.t WHERE device = ID(#) GROUP BY 1 ORDER BY 1")
				}
			}
		})
	}
}

// The latest rows of a series take a few scan windows, and none after the one that has the last wanted row.
func TestLatestRowsPassFewShards(t *testing.T) {
	w := &twins{t, fastitest.StartSuite(t, "--data", t.TempDir()).Connect(t)}
	w.must(`CREATE SCHEMA aged; CREATE TABLE aged.t (at timestamp, device int, n int) WITH (origin = '2020-01-01', order_by = 'device, at');
		INSERT INTO aged.t SELECT timestamp '2020-01-01' + g / 50 * interval '15 min', g % 50, g FROM generate_series(0, 50 * 90 - 1) g`)
	w.must("VACUUM aged.t")
	for limit, shards := range map[int]int{1: 1, 13: 16} {
		plan := w.must(fmt.Sprint("EXPLAIN ANALYZE SELECT n FROM aged.t WHERE device = 7 ORDER BY at DESC LIMIT ", limit))
		require.Contains(t, plan, fmt.Sprintf("Shards Read: %d\n", shards))
		require.Contains(t, plan, fmt.Sprintf("Rows Examined: %d\n", shards))
	}
}
