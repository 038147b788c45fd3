package differential

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// The tag 1 is common. The tag 2 is in a few of the first rows and in some of the last, and many rows tie in
// their rank. The IDs of work_gaps come in short runs that are far apart.
const courseTables = `
	CREATE TABLE work_rows (id int PRIMARY KEY, tag int, rank int, name text COLLATE "C", price numeric);
	INSERT INTO work_rows SELECT g, CASE WHEN g IN (2, 3, 5, 12, 30) OR g > 5900 THEN 2 WHEN g % 10 = 9 THEN g ELSE 1 END, nullif(g / 500, 0), lpad(g::text, 5, '0'), g % 2 * 1.0
		FROM generate_series(1, 6000) g;
	CREATE INDEX ON work_rows (tag, price); CREATE INDEX ON work_rows (rank NULLS FIRST); CREATE INDEX ON work_rows (name DESC);
	CREATE TABLE work_gaps (id int PRIMARY KEY, name text COLLATE "C");
	INSERT INTO work_gaps SELECT g, lpad(g::text, 5, '0') FROM generate_series(-2000, 10000) g WHERE g < 0 OR g > 6000 OR g % 2000 BETWEEN 1000 AND 1002;
	CREATE INDEX ON work_gaps (name);
	CREATE TABLE work_times (at timestamptz, id int, tag int, PRIMARY KEY (at, id));
	INSERT INTO work_times SELECT timestamptz '2025-01-01Z' + id / 2 * interval '1 s', id, least(tag, 3) FROM work_rows;
	CREATE TABLE work_events (id int, at timestamptz, tag int, PRIMARY KEY (id, at));
	INSERT INTO work_events SELECT id, at, tag FROM work_times; CREATE INDEX ON work_events (at);
	CREATE TABLE work_tenants (tenant int, id int, due int, PRIMARY KEY (tenant, id));
	INSERT INTO work_tenants SELECT (id NOT IN (20, 5980) AND id NOT BETWEEN 2800 AND 3200)::int, id, id FROM work_rows;
	CREATE INDEX ON work_tenants (due)`

// Some plans change their course after they have returned rows: a Choose switches to another branch, a merge
// join seeks past a gap, and the scan of a shard pauses. They must lose and repeat no row, and save the work.
func TestChangeOfCourse(t *testing.T) {
	gotest.Slow(t)
	servers := fastitest.StartSuite(t, "--in-memory")
	ours, theirs := connect(t, servers.DSN()), connect(t, fastitest.StartPostgres(t))
	mustRun(t, courseTables+"; ANALYZE", ours, theirs)
	const switched, merged = "Branch Taken: 1, 2", "Merge Cond"
	cases := []struct {
		sql      string
		argument int
		// step is a part of the plan, and most bounds the examined rows.
		step string
		most int
	}{
		{"SELECT id FROM work_rows WHERE tag = $1 ORDER BY id LIMIT 8", 1, "Branch Taken: 2", 150},
		{"SELECT id FROM work_rows WHERE tag = $1 ORDER BY id LIMIT 8", 2, switched, 400},
		{"SELECT id FROM work_rows WHERE tag = $1 ORDER BY name LIMIT 8", 2, switched, 400},
		{"SELECT rank FROM work_rows WHERE tag = $1 ORDER BY rank NULLS FIRST LIMIT 8", 2, switched, 400},
		{"SELECT sum(id), sum(price), count(ctid) FROM (SELECT id, rank, price, ctid FROM work_rows WHERE tag = $1 ORDER BY rank NULLS FIRST LIMIT 8) s WHERE rank IS NULL", 2, switched, 400},
		{"SELECT id FROM work_times WHERE tag = $1 ORDER BY at DESC, id DESC LIMIT 8", 2, "Branch Taken: 2", 50},
		{"SELECT id FROM work_times WHERE tag = $1 ORDER BY at, id DESC LIMIT 8", 2, switched, 6500},
		{"SELECT id + 1 FROM work_times WHERE tag = $1 ORDER BY at, id LIMIT 6 OFFSET 1", 2, "Rows Kept: 7", 6500},
		{"SELECT at FROM work_times WHERE tag = $1 ORDER BY at LIMIT 7", 2, "Rows Kept: 7", 6500},
		{"SELECT id FROM work_times WHERE at BETWEEN '2025-01-01 00:20Z' AND '2025-01-01 00:20:05Z' AND tag = $1 ORDER BY id", 1, "Time Bounds", 50},
		{"SELECT id FROM work_events WHERE at BETWEEN '2025-01-01 00:20Z' AND '2025-01-01 00:20:05Z' AND tag = $1 ORDER BY -id", 1, "Index Cond", 50},
		{"SELECT id FROM work_events WHERE tag = 3 ORDER BY at LIMIT 10", 1, "->  Incremental Sort (actual rows=10", 6500},
		{"SELECT id FROM work_rows JOIN work_gaps USING (id) ORDER BY id LIMIT 7", 1, merged, 800},
		{"SELECT id FROM work_gaps JOIN work_rows USING (id) ORDER BY id DESC LIMIT 20", 1, merged, 1200},
		{"SELECT name FROM work_rows JOIN work_gaps USING (name) ORDER BY name LIMIT 7", 1, merged, 1200},
		{"SELECT id, g.name FROM work_rows LEFT JOIN work_gaps g USING (id) ORDER BY id LIMIT 7", 1, merged, 200},
		{"SELECT min(due), max(due) FROM work_tenants WHERE tenant = $1", 0, "Index Entries Skipped", 400},
		{"SELECT due FROM work_tenants WHERE tenant = $1 ORDER BY due DESC LIMIT 9", 0, "Index Entries Skipped", 6500},
	}
	const ownWrites = "DELETE FROM work_rows WHERE id IN (3, 1001); INSERT INTO work_gaps VALUES (1003, '01003'); UPDATE work_tenants SET due = 0 WHERE id = 3000"
	for _, isPacked := range []bool{false, true} {
		for _, c := range cases {
			s := workStatement{sql: c.sql, types: []string{"int4"}, arguments: []string{fmt.Sprint(c.argument)}, isOrdered: true}
			for _, s.before = range []string{ownWrites, ""} {
				want, _ := s.run(t, theirs, false)
				got, _ := s.run(t, ours, false)
				require.NotEmpty(t, want.rows, "%s: %s", s, want.message)
				require.Equal(t, want.rows, got.rows, "%s: %s", s, got.message)
			}
			if isPacked || servers.Nodes() > 1 { // TestWork has the bounds for these
				continue
			}
			plan, work := s.run(t, ours, true)
			text := strings.Join(slices.Concat(plan.rows...), "\n")
			if segmentRead.MatchString(text) { // the server has packed the rows by itself
				work -= batchSlack
			}
			if work > c.most || !strings.Contains(text, c.step) {
				t.Errorf("%s\nwant %q and at most %d examined rows, got %d:\n%s", s, c.step, c.most, work, text)
			}
		}
		mustRun(t, "VACUUM FULL", ours)
	}
}
