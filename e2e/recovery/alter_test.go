package recovery

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

const alteredTables = `CREATE DOMAIN label AS text; CREATE DOMAIN moment AS timestamptz DEFAULT now();
	CREATE DOMAIN short AS text CHECK (length(VALUE) < 2);
	CREATE TABLE parent (code varchar(10) PRIMARY KEY);
	CREATE TABLE t (ts timestamptz(3) NOT NULL, n int, maybe int, code varchar(10) REFERENCES parent, price numeric(6, 2),
		pause interval(2), bits varbit(4)) WITH (time_column = 'ts');
	INSERT INTO parent SELECT generate_series(1, 100);
	INSERT INTO t SELECT '2024-05-05 12:00+00', g, nullif(g, 7), g, g, '1.25 s', '1010' FROM generate_series(1, 100) g;`

const rowsRead = "SELECT sum(tup_returned)::int8 FROM pg_stat_database"

func execAll(t *testing.T, c *pgx.Conn, sql string) {
	t.Helper()
	_, err := c.Exec(t.Context(), sql)
	require.NoError(t, err, sql)
}

// ALTER TABLE reads no rows where the definitions prove its outcome, by the server's count of examined
// rows. Similar statements that have no such proof still find the row that is wrong.
func TestAlterTableReadsNoRows(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.Start(t, "--in-memory").Connect(t)
	check := func(cond string) string { return "ALTER TABLE t ADD CONSTRAINT k CHECK (" + cond + ")" }
	by := func(key, cond string) string {
		return "CREATE TABLE p (LIKE t) PARTITION BY " + key + ";" + check(cond)
	}
	const attach, asDefault = "p ATTACH PARTITION t FOR VALUES ", "; ALTER TABLE p ATTACH PARTITION t DEFAULT; CREATE TABLE u (LIKE t)"
	const padded = `ALTER TABLE t ADD c char(4), ADD b bit(4); UPDATE t SET c = code, b = bits; CREATE INDEX ON t (c)`
	for _, x := range []struct{ before, alter, code string }{
		{"", "t ADD x int NOT NULL DEFAULT 0", ""},
		{"", "t ADD x timestamptz NOT NULL DEFAULT now(), ADD y label NOT NULL DEFAULT 'a'", ""},
		{"", "t ADD x moment NOT NULL, ADD y label", ""},
		{"", "t ADD x varchar REFERENCES parent", ""},
		{"", "t ADD x int NOT NULL DEFAULT nullif(1, 1)", "23502"},
		{"", "t ADD x int DEFAULT 0 CHECK (x > 0)", "23514"},
		{"", "t ADD x varchar DEFAULT 'none' REFERENCES parent", "23503"},
		{"", "t ADD x varchar GENERATED ALWAYS AS (code || 'x') STORED REFERENCES parent", "23503"},

		{check("n IS NOT NULL AND price > 0"), "t ALTER n SET NOT NULL", ""},
		{check("NOT n IS NULL"), "t ALTER n SET NOT NULL", ""},
		{check("maybe > 0"), "t ALTER maybe SET NOT NULL", "23502"},
		{check("maybe IS NOT NULL OR n = 7"), "t ALTER maybe SET NOT NULL", "23502"},
		{check("maybe IS NOT NULL") + " NOT VALID", "t ALTER maybe SET NOT NULL", "23502"},
		{check("n IS NOT NULL"), "t ALTER n TYPE int USING maybe, ALTER n SET NOT NULL", "23502"},
		{check("n > 0"), "t VALIDATE CONSTRAINT k, VALIDATE CONSTRAINT t_code_fkey", ""},
		{check("n > 1") + " NOT VALID", "t VALIDATE CONSTRAINT k", "23514"},
		{
			"ALTER TABLE t ADD x text DEFAULT '', ADD CONSTRAINT k FOREIGN KEY (x) REFERENCES parent NOT VALID",
			"t VALIDATE CONSTRAINT k", "23503",
		},

		{by("RANGE (ts)", "ts >= '2024-05-01' AND ts < '2024-06-01'"), attach + "FROM ('2024-05-01') TO ('2024-06-01')", ""},
		{by("RANGE (n)", "n IS NOT NULL AND n BETWEEN 1 AND 100"), attach + "FROM (MINVALUE) TO (101)", ""},
		{by("RANGE (n)", "n IS NOT NULL AND n BETWEEN 1 AND 100"), attach + "FROM (1) TO (100)", "23514"},
		{by("RANGE (maybe)", "maybe BETWEEN 1 AND 100"), attach + "FROM (1) TO (101)", "23514"},
		{"UPDATE t SET n = n % 2;" + by("LIST (n)", "n = ANY (ARRAY[0, 1])"), attach + "IN (0, 1, 2, NULL)", ""},
		{"UPDATE t SET n = n % 2;" + by("LIST (n)", "n IN (0, 1)"), attach + "IN (1, 2, NULL)", "23514"},
		{by("RANGE (n)", "n < 200 OR 300 <= n") + asDefault, "p ATTACH PARTITION u FOR VALUES FROM (200) TO (300)", ""},
		{by("RANGE (n)", "n <= 100") + asDefault, "p ATTACH PARTITION u FOR VALUES FROM (100) TO (300)", "23514"},
		{by("RANGE (n)", "true") + asDefault, "p ADD x int NOT NULL DEFAULT 0", ""},

		{"", "t ALTER code TYPE varchar(20) USING code::varchar(20), ALTER n TYPE int USING n", ""},
		{"", "t ALTER code TYPE label", ""},
		{"", "parent ALTER code TYPE text USING code::text", ""},
		{"", "t ALTER ts TYPE timestamptz(5)", ""},
		{"", "t ALTER price TYPE numeric(9, 2), ALTER pause TYPE interval(4), ALTER bits TYPE varbit(8)", ""},
		{"", "t ALTER code TYPE short", "23514"},
		{"", "t ALTER code TYPE varchar(2)", "22001"},
		{"", "t ALTER bits TYPE varbit(3)", "22001"},
		{"", "t ALTER price TYPE numeric(4, 2)", "22003"},
		{"", "parent ALTER code TYPE text USING code::varchar(1)", "23505"},
		{"", "t ALTER code TYPE text USING code || 'x'", "23503"},

		{padded, "t ALTER c TYPE bpchar, ALTER b TYPE \"bit\"", ""},
		{padded, "t ALTER c TYPE char", "22001"},
		{padded, "t ALTER b TYPE bit", "22026"},

		{"CREATE UNIQUE INDEX i ON t (maybe, ts)", "t ADD PRIMARY KEY USING INDEX i", "23502"},
		{"CREATE UNIQUE INDEX i ON t (n)", "t ADD UNIQUE USING INDEX i", ""},
		{"", "t DROP price, ALTER n SET DEFAULT 1, DROP CONSTRAINT t_code_fkey, ADD CHECK (n < 0) NOT VALID, REPLICA IDENTITY FULL", ""},
	} {
		t.Run(x.alter, func(t *testing.T) {
			execAll(t, c, "DROP SCHEMA public CASCADE; CREATE SCHEMA public;"+alteredTables)
			execAll(t, c, x.before+";")
			before := count(t, c, rowsRead)
			_, err := c.Exec(t.Context(), "ALTER TABLE "+x.alter)
			if x.code != "" {
				require.Equal(t, x.code, sqlstate(err), "%v", err)
				return
			}
			require.NoError(t, err)
			require.Equal(t, before, count(t, c, rowsRead))
			require.EqualValues(t, 100, count(t, c, "SELECT count(*) FROM t JOIN parent USING (code) WHERE ts = '2024-05-05 12:00+00' AND pause = '1.25 s'"))
		})
	}
}

// A new primary key rewrites a table only if its rows or indexes must be stored otherwise.
func TestPrimaryKeyKeepsRows(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.Start(t, "--in-memory").Connect(t)
	const unique, using = "CREATE UNIQUE INDEX i ON t ", "ADD PRIMARY KEY USING INDEX i"
	for _, x := range []struct {
		before, alter string
		keepsRows     bool
	}{
		{unique + "(id, ts)", using, true},
		{unique + "(ts, id)", using, true},
		{unique + "(ts, id); CREATE INDEX ON t (id, ts)", using, true},
		{"SELECT create_hypertable('t', 'ts', create_default_indexes => false);" + unique + "(id, ts)", using, true},
		{"ALTER TABLE t ADD PRIMARY KEY (id);" + unique + "(id)", "DROP CONSTRAINT t_pkey, " + using, true},
		{"ALTER TABLE t ADD PRIMARY KEY (id, ts);" + unique + "(id, ts)", "DROP CONSTRAINT t_pkey, " + using, true},
		{"ALTER TABLE t ADD PRIMARY KEY (id, n);" + unique + "(n, id)", "DROP CONSTRAINT t_pkey, " + using, false},
		{unique + "(id)", using, false},
		{unique + "(id, ts); CREATE INDEX ON t (ts)", using, false},
		{unique + "(id, ts)", using + ", ALTER n TYPE int8", false},
	} {
		t.Run(x.before, func(t *testing.T) {
			execAll(t, c, "DROP TABLE IF EXISTS t; CREATE TABLE t (id int NOT NULL, ts timestamptz NOT NULL, n int); CREATE INDEX ON t (n)")
			execAll(t, c, x.before)
			execAll(t, c, "INSERT INTO t SELECT g, '2024-05-05', g FROM generate_series(1, 3000) g")
			execAll(t, c, "VACUUM t")
			before := count(t, c, rowsRead)
			execAll(t, c, "ALTER TABLE t "+x.alter)
			require.Equal(t, x.keepsRows, before == count(t, c, rowsRead))
			const duplicate = "INSERT INTO t VALUES (7, '2024-05-05', 7)"
			_, err := c.Exec(t.Context(), duplicate)
			require.ErrorContains(t, err, `violates unique constraint "i"`)
			execAll(t, c, duplicate+" ON CONFLICT ON CONSTRAINT i DO UPDATE SET n = 8")
			require.EqualValues(t, 15, count(t, c, "SELECT sum(id) FROM t WHERE n = 8"))
			execAll(t, c, "ALTER TABLE t DROP CONSTRAINT i;"+duplicate)
			require.EqualValues(t, 3001, count(t, c, "SELECT count(*) FROM t"))
		})
	}
}

// A change between timestamp and timestamptz reads no rows in UTC, whether they are packed or not. Other zones and
// expressions over the column need a rewrite. The values are the same either way.
func TestZoneChangeKeepsRows(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.Start(t, "--in-memory").Connect(t)
	const both = "ALTER ts TYPE timestamptz, ALTER seen TYPE timestamptz USING seen::timestamptz"
	for _, x := range []struct {
		before, alter string
		keepsRows     bool
		hoursEast     int
	}{
		{"", both, true, 0},
		{"CREATE INDEX ON t (seen); CREATE INDEX ON t (id, ts)", both, true, 0},
		{"ALTER TABLE t ADD PRIMARY KEY (id, ts), ADD CHECK (id > 0)", both, true, 0},
		{"DROP TABLE t; CREATE TABLE t (id int PRIMARY KEY, ts timestamp, seen timestamp)", both, true, 0},
		{"SET timezone = 'Etc/GMT'", both, true, 0},
		{"", both + ", ALTER id TYPE int8", false, 0},
		{"SET timezone = 'Europe/London'", both, false, 1},
		{"SET timezone = 'Etc/GMT-2'", both, false, 2},
		{"ALTER TABLE t ADD CHECK (seen::text <> '')", both, false, 0},
		{"CREATE INDEX ON t (id) WHERE seen IS NOT NULL", both, false, 0},
	} {
		t.Run(x.before+x.alter, func(t *testing.T) {
			execAll(t, c, "SET timezone = 'UTC'; DROP TABLE IF EXISTS t; CREATE TABLE t (id int, ts timestamp NOT NULL, seen timestamp)")
			execAll(t, c, x.before+";")
			const insert = "INSERT INTO t SELECT g, at, at FROM generate_series(%d, %d) g, LATERAL (SELECT timestamp '2024-05-05' + g * interval '1 minute') s (at)"
			execAll(t, c, fmt.Sprintf(insert, 1, 3000))
			execAll(t, c, "VACUUM t")
			execAll(t, c, fmt.Sprintf(insert, 3001, 3005))
			before := count(t, c, rowsRead)
			execAll(t, c, "ALTER TABLE t "+x.alter)
			require.Equal(t, x.keepsRows, before == count(t, c, rowsRead))

			execAll(t, c, fmt.Sprintf(insert, 3006, 3100))
			for _, step := range []string{";", "VACUUM FULL t"} {
				execAll(t, c, step)
				at := fmt.Sprintf("timestamptz '2024-05-05 00:00+%d' + ", x.hoursEast)
				require.EqualValues(t, 3100, count(t, c, "SELECT count(*) FROM t WHERE ts = seen AND ts = "+at+"id * interval '1 minute'"))
				for _, column := range []string{"ts", "seen"} {
					require.EqualValues(t, 60, count(t, c, "SELECT sum(id)::int8 FROM t WHERE "+column+" = "+at+"interval '1 hour'"))
				}
			}
			execAll(t, c, "ALTER TABLE t ALTER ts TYPE timestamp")
			require.EqualValues(t, 120, count(t, c, "SELECT sum(id)::int8 FROM t WHERE ts = timestamp '2024-05-05 02:00'"))
		})
	}
}

// ATTACH and DETACH PARTITION check foreign keys without reading the other partitions. Row security hides no violation.
func TestPartitionChecksOnlyItsKeys(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.Start(t, "--in-memory").Connect(t)
	execAll(t, c, `CREATE ROLE app; GRANT ALL ON SCHEMA public TO app; SET ROLE app;
		CREATE TABLE kinds (kind int PRIMARY KEY); INSERT INTO kinds VALUES (1);
		CREATE TABLE p (id int PRIMARY KEY, kind int REFERENCES kinds) PARTITION BY RANGE (id);
		CREATE TABLE large PARTITION OF p FOR VALUES FROM (1) TO (2000); INSERT INTO p SELECT generate_series(1, 1000), 1;
		CREATE TABLE notes (id int REFERENCES p); INSERT INTO notes SELECT generate_series(1, 500);
		CREATE TABLE small (kind int, id int PRIMARY KEY); INSERT INTO small VALUES (2, 2000), (NULL, 2001);
		ALTER TABLE small ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY`)
	for _, x := range []struct{ alter, repair, after string }{
		{"ATTACH PARTITION small FOR VALUES FROM (2000) TO (3000)", "INSERT INTO kinds VALUES (2)", "INSERT INTO notes VALUES (2000)"},
		{"DETACH PARTITION small", "DELETE FROM notes WHERE id = 2000", ";"},
	} {
		_, err := c.Exec(t.Context(), "ALTER TABLE p "+x.alter)
		require.Equal(t, "23503", sqlstate(err), "%s: %v", x.alter, err)
		execAll(t, c, x.repair)
		before := count(t, c, rowsRead)
		execAll(t, c, "ALTER TABLE p "+x.alter)
		require.Less(t, int(count(t, c, rowsRead)-before), 1000, x.alter)
		execAll(t, c, x.after)
	}
}

// VALIDATE CONSTRAINT reads the rows beside an open writer, and does not read them again under its lock.
func TestValidateBesideWriters(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	s := fastitest.Start(t, "--in-memory")
	c, writer := s.Connect(t), s.Connect(t)
	execAll(t, c, alteredTables+`CREATE TABLE few (n int PRIMARY KEY); INSERT INTO few SELECT generate_series(2, 100); CREATE SEQUENCE calls;
		ALTER TABLE t ADD CONSTRAINT k CHECK (n + 0 * nextval('calls') > 1) NOT VALID, ADD CONSTRAINT f FOREIGN KEY (n) REFERENCES few NOT VALID;
		SET lock_timeout = '20s'`)
	execAll(t, writer, "BEGIN; INSERT INTO t (ts, n) VALUES (now(), 5)")
	for name, code := range map[string]string{"k": "23514", "f": "23503"} {
		_, err := c.Exec(t.Context(), "ALTER TABLE t VALIDATE CONSTRAINT "+name)
		require.Equal(t, code, sqlstate(err), "%v", err)
	}
	execAll(t, writer, "DELETE FROM t WHERE n = 1; COMMIT")
	before := count(t, c, "SELECT nextval('calls')")
	execAll(t, c, "ALTER TABLE t VALIDATE CONSTRAINT k, VALIDATE CONSTRAINT f")
	require.Equal(t, before+100, count(t, c, "SELECT currval('calls')"))
	require.Zero(t, count(t, c, "SELECT count(*) FROM pg_constraint WHERE NOT convalidated"))

	// The transaction's own table and rows count, but expired rows do not.
	const own = `CREATE TABLE own (n int PRIMARY KEY, until timestamptz) WITH (ttl_column = 'until'); INSERT INTO own VALUES (0, `
	const validate = "); ALTER TABLE own ADD CONSTRAINT k CHECK (n > 0) NOT VALID; ALTER TABLE own VALIDATE CONSTRAINT k"
	_, err := c.Exec(t.Context(), own+"NULL"+validate)
	require.Equal(t, "23514", sqlstate(err), "%v", err)
	execAll(t, c, own+"'2000-01-01'"+validate)
}
