package recovery

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// A queue delivers each message once, in order and with its body, while its journal is evicted,
// replayed after kill -9, settled and sealed, and while an index comes and goes.
func TestJournaledQueue(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	for name, table := range map[string]string{
		"regular":     "due int8, PRIMARY KEY (id))",
		"by creation": "due int8, created timestamptz DEFAULT now(), PRIMARY KEY (id, created)) WITH (time_column = 'created')",
		"by due time": "due int8, at timestamptz, PRIMARY KEY (id)) WITH (time_column = 'at')",
	} {
		t.Run(name, func(t *testing.T) {
			fastitest.Parallel(t)
			s := fastitest.StartSuite(t, "--data", t.TempDir(), "--cache", "8MiB")
			c := s.Connect(t)
			exec := func(sql string, args ...any) int64 {
				tag, err := c.Exec(t.Context(), sql, args...)
				require.NoError(t, err, sql)
				return tag.RowsAffected()
			}
			exec("CREATE TABLE m (id text, n int, body text, " + table)
			exec("ALTER TABLE m ADD COLUMN IF NOT EXISTS at timestamptz; CREATE INDEX ON m (due)")
			const body, produced, consumed, rounds = "repeat(md5(n::text), n % 50)", 80, 30, 120
			for round := range rounds {
				exec(`INSERT INTO m (id, n, due, at, body) SELECT md5(n::text), n, n, now(), `+body+`
					FROM generate_series($1::int, $2) n`, round*produced, (round+1)*produced-1)
				rows, err := c.Query(t.Context(), `UPDATE m SET due = due + 1000000, at = at + '1 hour'
					WHERE id IN (SELECT id FROM m WHERE due < 1000000 ORDER BY due LIMIT $1 FOR UPDATE SKIP LOCKED)
					RETURNING CASE WHEN body = `+body+` AND n / $1 = $2 THEN id END`, consumed, round)
				require.NoError(t, err)
				ids, err := pgx.CollectRows(rows, pgx.RowTo[string])
				require.NoError(t, err, "round %d", round)
				switch round {
				case 30, 75, rounds - 1:
					s.Crash(t)
					c = s.Connect(t)
				case 50:
					exec("CREATE UNIQUE INDEX by_n ON m (n)")
				case 80:
					exec("DROP INDEX by_n")
				case 100:
					exec("VACUUM FULL m")
				}
				require.EqualValues(t, consumed, exec("DELETE FROM m WHERE id = ANY($1)", ids), "round %d", round)
			}
			var left string
			require.NoError(t, c.QueryRow(t.Context(), "SELECT concat_ws(' ', count(*), min(n)) FROM m WHERE body = "+body).Scan(&left))
			require.Equal(t, fmt.Sprint(rounds*(produced-consumed), rounds*consumed), left)
		})
	}
}
