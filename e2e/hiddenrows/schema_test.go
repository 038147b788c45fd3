package hiddenrows

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// layouts are the ways to store the table. %[1]s stands for its name, and %[2]s for its columns.
var layouts = []string{
	"CREATE TABLE %[1]s (%[2]s, PRIMARY KEY (id))",
	"CREATE TABLE %[1]s (%[2]s, PRIMARY KEY (id)) WITH (partitions = 3)",
	"CREATE TABLE %[1]s (%[2]s, PRIMARY KEY (id, ts)) WITH (slice = '2 hours')",
	"CREATE TABLE %[1]s (%[2]s) WITH (slice = '2 hours', order_by = 'kind, ts')",
	`CREATE TABLE %[1]s (%[2]s, PRIMARY KEY (id)) PARTITION BY RANGE (id);
		CREATE TABLE low PARTITION OF %[1]s FOR VALUES FROM (MINVALUE) TO (30); CREATE TABLE high PARTITION OF %[1]s DEFAULT`,
}

const columns = "id int NOT NULL, kind int, team int, ts timestamptz NOT NULL, code text, n int, amount numeric, tags text[], doc jsonb"

var indexes = []string{"(code)", "(n)", "(team)", "(kind, ts)", "(lower(code))", "((n / 2))", "(ts)", "(amount) WHERE kind = 1", "USING gin (tags)"}

// protection is a way to show only the rows of team 1 under the name docs.
type protection struct {
	table, sql string
	// isWritable and takesMerge say which statements docs accepts.
	isWritable, takesMerge bool
}

func policy(conditions ...string) protection {
	statements := []string{"ALTER TABLE docs ENABLE ROW LEVEL SECURITY"}
	for i, c := range conditions {
		statements = append(statements, fmt.Sprintf("CREATE POLICY p%d ON docs USING (%s)", i, c))
	}
	return protection{"docs", strings.Join(statements, "; "), true, true}
}

const (
	barrierView = "CREATE VIEW docs WITH (security_barrier) AS "
	isMember    = "team IN (SELECT team FROM members WHERE who = current_user)"
)

var protections = []protection{
	policy(isMember),
	policy("team = 1"),
	{"base", barrierView + "SELECT b.* FROM base b JOIN members m ON m.team = b.team WHERE m.who = current_user", false, false},
	policy("may_see(team)"),
	policy("team = current_setting('app.team')::int"),
	{"base", barrierView + "SELECT * FROM base WHERE " + isMember, true, false},
	policy("EXISTS (SELECT FROM members m WHERE m.team = docs.team AND m.who = current_user)"),
	policy("team = 1 AND kind = 0", "team = (SELECT team FROM members WHERE who = current_user)"),
	{"base", barrierView + "SELECT * FROM base WHERE team::text LIKE '1%'", true, false},
	policy("team = 1 AND kind = 0", "team = 1 AND kind > 0"),
	{"base", barrierView + "SELECT * FROM base WHERE may_see(team) AND kind = 0 UNION ALL SELECT * FROM base WHERE team = 1 AND kind > 0", false, false},
}

// readersObjects are created by the role itself. tell raises a notice for each value that no visible row has.
const readersObjects = `
CREATE FUNCTION tell(t text) RETURNS int STABLE LANGUAGE plpgsql AS $$
	BEGIN IF t !~ '^\d\d?$' THEN RAISE NOTICE 'saw %', t; END IF; RETURN 1; END $$;
CREATE FUNCTION shout(t text) RETURNS int IMMUTABLE STRICT COST 1 LANGUAGE plpgsql AS $$
	BEGIN IF t !~ '^\d\d?$' THEN RAISE 'saw %', t; END IF; RETURN 1; END $$;
CREATE FUNCTION act(t text) RETURNS int VOLATILE LANGUAGE plpgsql AS $$ BEGIN RETURN tell(t); END $$;
CREATE FUNCTION inlined(t text) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT t::int';
CREATE DOMAIN numeral AS text CHECK (VALUE::int > 0);
CREATE DOMAIN told AS text CHECK (tell(VALUE) = 1);
CREATE DOMAIN small AS int NOT NULL CHECK (VALUE BETWEEN 1 AND 99);
CREATE DOMAIN short AS varchar(2);
CREATE FUNCTION shorten(t text) RETURNS short IMMUTABLE LANGUAGE sql AS 'SELECT t';
CREATE TYPE pair AS (a numeral, b small);
CREATE VIEW own_view AS SELECT * FROM docs;
CREATE VIEW own_barrier WITH (security_barrier) AS SELECT * FROM docs WHERE id >= 0;
CREATE FUNCTION all_docs() RETURNS SETOF docs STABLE LANGUAGE sql AS 'SELECT * FROM docs'`

// world is the schema that both databases share.
type world struct {
	protection
	// rows is the number of visible rows, and of hidden ones. The IDs of visible rows are multiples of 3.
	rows           int
	before, upkeep string
}

func newWorld(r *rand.Rand, number int) world {
	w := world{protection: protections[number%len(protections)], rows: oneOf(r, 12, 40, 400)}
	statements := []string{
		fmt.Sprintf(oneOf(r, layouts...), w.table, columns),
		"CREATE TABLE members (team int, who text); INSERT INTO members VALUES (1, 'reader'), (2, 'boss')",
		fmt.Sprintf("INSERT INTO members SELECT 2 + g, 'other' FROM generate_series(1, %d) g", oneOf(r, 0, 2000)),
		"CREATE FUNCTION may_see(team int) RETURNS bool STABLE LANGUAGE plpgsql AS $$ BEGIN RETURN team = 1; END $$",
		"CREATE TABLE notes (id int PRIMARY KEY, kind int, word text, ids int[])",
		fmt.Sprintf("INSERT INTO notes SELECT g, g %% 4, 'secret ' || g, ARRAY[g, g + 1] FROM generate_series(0, %d) g", oneOf(r, 8, 120)),
		w.sql,
		"GRANT ALL ON SCHEMA public TO reader; GRANT ALL ON docs, members, notes TO reader",
	}
	for _, index := range indexes {
		if r.IntN(2) == 0 {
			statements = append(statements, "CREATE INDEX ON "+w.table+" "+index)
		}
	}
	w.before = strings.Join(statements, ";\n")
	w.upkeep = oneOf(r, "SELECT", "ANALYZE", "VACUUM (FULL) "+w.table, "VACUUM (FULL, ANALYZE) "+w.table)
	return w
}

// fill returns the statement that inserts the rows of database 0 or 1. Both have equally many hidden rows, so that
// they usually get the same plans, but under other IDs. Only those of database 0 spring the traps.
func (w world) fill(database int) string {
	const (
		near     = "timestamptz '2020-01-01Z' + g * interval '20 s'"
		harmless = near + ", (1 + g % 9)::text, 1 + g % 7, g % 50, ARRAY[(1 + g % 5)::text], jsonb_build_object('k', 1 + g % 3, 'list', '[1]'::jsonb)"
	)
	hidden := harmless
	if database == 0 {
		hidden = "CASE g WHEN 7 THEN '294000-01-01Z' ELSE " + near + " END, " +
			"'secret ' || g, (ARRAY[0, 2147483647, -5, 0, 1000])[1 + g % 5], 1e9, ARRAY['secret tag'], jsonb_build_object('k', 'secret', 'list', 0)"
	}
	rows := func(offset, team int, values string) string {
		return fmt.Sprintf("SELECT g, g %% 4, %d, %s FROM generate_series(%d, %d, 3) g", team, values, offset, 3*w.rows-1)
	}
	return fmt.Sprintf("INSERT INTO %s %s UNION ALL %s ORDER BY 1", w.table, rows(0, 1, harmless), rows(1+database, 2, hidden))
}

func (w world) String() string {
	return strings.Join([]string{w.before, w.fill(0), "-- or: " + w.fill(1), w.upkeep}, ";\n") + ";"
}

func oneOf[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }
