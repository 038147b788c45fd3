package bench

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

var accessRows = flag.Int("access-rows", 20000, "how many messages and measurements TestAccess has")

// accesses are statements that an index serves: $1 is a number that is another one each
// time.
var accesses = []struct{ name, sql string }{
	{"due of a queue, keyed", `SELECT id, due FROM messages WHERE queue = $1::int8 % 1000 AND due <= '2024-01-20Z' ORDER BY due LIMIT 100`},
	{"due of a queue, sliced", `SELECT id, due FROM later WHERE queue = $1::int8 % 1000 AND due <= '2024-01-20Z' ORDER BY due LIMIT 100`},
	{"next page", `SELECT id, due FROM messages WHERE queue = $1::int8 % 1000 AND (due, id) > ('2024-01-10Z', 5) ORDER BY due, id LIMIT 100`},
	{"due of five queues", `SELECT id, due FROM messages WHERE queue = ANY (ARRAY[$1::int8, 1, 2, 3, 4]) ORDER BY due, id LIMIT 100`},
	{"earliest of a queue", `SELECT min(due) FROM messages WHERE queue = $1::int8 % 1000`},
	{"messages of a queue", `SELECT count(*) FROM messages WHERE queue = $1::int8 % 1000`},
	{"last row of each host", `SELECT DISTINCT ON (host) * FROM cpu ORDER BY host, ts DESC`},
	{"last time of each host", `SELECT host, max(ts) FROM cpu GROUP BY host ORDER BY host`},
	{"last row of each queue", `SELECT DISTINCT ON (queue) queue, due FROM messages ORDER BY queue, due DESC`},
	{"lease", `UPDATE messages SET due = due + interval '1 minute' WHERE id = $1::int8 * 7`},
	{"acknowledge", `DELETE FROM messages WHERE id = $1::int8 * 7 + 1`},
}

// accessTables makes the tables of accesses: messages that fall due over 30 days in 1000
// queues, keyed and sliced, and measurements of 4000 hosts over as long.
func (s *system) accessTables(t *testing.T, rows int, keyed, sliced string) {
	t.Helper()
	step := 30 * 24 * time.Hour / time.Duration(rows)
	at := func(i string) string {
		return fmt.Sprintf(`'2024-01-01Z'::timestamptz + %s * interval '%d microseconds'`, i, step.Microseconds())
	}
	for _, sql := range []string{
		`CREATE TABLE messages (id int8 PRIMARY KEY, queue int8 NOT NULL, due timestamptz NOT NULL, payload text)` + keyed,
		`CREATE INDEX messages_due ON messages (queue, due)`,
		`CREATE TABLE later (due timestamptz NOT NULL, id int8 NOT NULL, queue int8 NOT NULL, payload text)` + sliced,
		`CREATE INDEX later_due ON later (queue, due)`,
		`CREATE TABLE cpu (ts timestamptz NOT NULL, host text NOT NULL, usage float8)` + strings.Replace(sliced, "due", "ts", 1),
		`CREATE INDEX cpu_host ON cpu (host, ts DESC)`,
		fmt.Sprintf(`INSERT INTO messages SELECT i, i %% 1000, %s, 'message ' || i FROM generate_series(1::int8, %d) i`, at(fmt.Sprintf("(i * 7919 %% %d)", rows)), rows),
		`INSERT INTO later SELECT due, id, queue, payload FROM messages`,
		fmt.Sprintf(`INSERT INTO cpu SELECT %s, 'host' || i %% 4000, i %% 100 FROM generate_series(1, %d) i`, at("i"), rows),
		`VACUUM ANALYZE`,
	} {
		start := time.Now()
		s.exec(t, sql)
		t.Logf("%s: %v %.60s", s.name, time.Since(start).Round(time.Millisecond), sql)
	}
}

// TestAccess: what indexes find, and in which order, equals PostgreSQL's answer. With
// -bench-report it also prints how long the statements take; use -access-rows 3000000
// for a realistic size.
func TestAccess(t *testing.T) {
	gotest.Slow(t)
	server, _, systems := start(t)
	systems[0].accessTables(t, *accessRows, ` WITH (time_column = '')`, ` WITH (time_column = 'due')`)
	systems[1].accessTables(t, *accessRows, ``, ``)
	var b strings.Builder
	fmt.Fprintf(&b, "%d rows\n\n| | Fasti | PostgreSQL 18 | Fasti / PostgreSQL |\n| --- | ---: | ---: | ---: |\n", *accessRows)
	for _, a := range accesses {
		var answers [2][]string
		took := make([][]time.Duration, len(systems))
		times, args := 1, []any{pgx.QueryExecModeCacheStatement}
		numbered := strings.Contains(a.sql, "$1")
		if *reportFlag {
			if times = 5; numbered {
				times = 300
			}
		}
		for n := range times {
			if numbered {
				args = append(args[:1], n+1)
			}
			for i, s := range systems {
				start := time.Now()
				rows, err := s.conn.Query(t.Context(), a.sql, args...)
				require.NoError(t, err, a.name)
				lines, err := pgx.CollectRows(rows, func(r pgx.CollectableRow) (string, error) {
					v, err := r.Values()
					return fmt.Sprint(v), err
				})
				require.NoError(t, err, "%s: %s", s.name, a.name)
				took[i] = append(took[i], time.Since(start))
				answers[i] = lines
			}
			require.Equal(t, answers[1], answers[0], a.name)
		}
		f, p := millis(median(took[0])), millis(median(took[1]))
		fmt.Fprintf(&b, "| %s | %s ms | %s ms | %.2g |\n", a.name, number(f), number(p), f/p)
	}
	if *reportFlag {
		fmt.Fprintf(&b, "\npeak resident memory of the server: %s MiB\n", number(mib(server.MaxRSS(t))))
		_, err := fmt.Fprintf(os.Stdout, "\n%s\n", &b)
		require.NoError(t, err)
	}
}
