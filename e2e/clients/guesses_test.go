package clients

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// A parameter hides from the planner how many rows a condition keeps. One plan must then be right for all
// values, and quick for those that leave few rows.
func TestPlansForUnknownValues(t *testing.T) {
	gotest.Slow(t)
	const rows, newest = 50_000, 16_000 // the users know only the newest events
	c := fastitest.StartSuite(t, "--in-memory").Connect(t)
	_, err := c.Exec(t.Context(), fmt.Sprintf(`
		CREATE TABLE users (id int PRIMARY KEY, score int);
		CREATE TABLE events (id int PRIMARY KEY, who int, created int, tags int[]);
		CREATE INDEX ON events (who); CREATE INDEX ON events (created); CREATE INDEX ON events USING gin (tags);
		INSERT INTO users SELECT g, g FROM generate_series(%[1]d, %[1]d - %[2]d, -2) g;
		INSERT INTO events SELECT g, g, g, ARRAY[g %% 2] FROM generate_series(1, %[1]d) g;
		CREATE TABLE owned (tenant int, id int, created int, PRIMARY KEY (tenant, id));
		CREATE INDEX ON owned (created);
		INSERT INTO owned SELECT id %% 20, id, created FROM events;
		ANALYZE users, events, owned`, rows, newest))
	require.NoError(t, err)
	isEven, always := func(id int) bool { return id%2 == 0 }, func(int) bool { return true }
	// Each query adds up the IDs that pass a test, of the events after $1. With a limit, it takes only the first.
	for _, q := range []struct {
		sql    string
		passes func(id int) bool
		limit  int
	}{
		{"SELECT sum(score) FROM events e LEFT JOIN users u ON u.id = e.who WHERE created > $1", isEven, 0},
		{"SELECT sum(id) FROM events e WHERE created > $1 AND NOT EXISTS (SELECT FROM users u WHERE u.id = e.who + 1)", isEven, 0},
		{"SELECT sum(id) FROM events WHERE who < 2 * $1::int AND created > $1", always, 0},
		{"SELECT sum(id) FROM events WHERE tags @> '{0}' AND created > $1", isEven, 0},
		{"SELECT sum(id) FROM owned WHERE tenant = 0 AND created > $1", func(id int) bool { return id%20 == 0 }, 0},
		{"SELECT sum(id) FROM (SELECT id FROM events WHERE created > $1 ORDER BY id LIMIT 3) s", always, 3},
	} {
		// The sizes lie around those at which a plan changes its way.
		for _, n := range []int{10, 63, 64, 65, 255, 256, 257, 1023, 1024, 1025, 1026, 2048, 2049, 2050, newest} {
			want, taken := 0, 0
			for id := rows - n + 1; id <= rows && (q.limit == 0 || taken < q.limit); id++ {
				if q.passes(id) {
					want, taken = want+id, taken+1
				}
			}
			var got int
			require.NoError(t, c.QueryRow(t.Context(), q.sql, rows-n).Scan(&got), q.sql)
			require.Equal(t, want, got, "%s, for %d events", q.sql, n)
		}
		var document []byte
		var plans []struct {
			Examined int `json:"Rows Examined"`
		}
		require.NoError(t, c.QueryRow(t.Context(), "EXPLAIN (ANALYZE, FORMAT json) "+q.sql, rows-10).Scan(&document))
		require.NoError(t, json.Unmarshal(document, &plans))
		if plans[0].Examined > 100 {
			t.Errorf("%s has examined %d rows for 10 events", q.sql, plans[0].Examined)
		}
		require.Contains(t, string(document), `"Branch Taken"`, q.sql)
	}
}
