package differential

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// search is a statement that must do little work.
type search struct {
	sql  string
	args []any
	// most bounds the rows that it examines, unless it is 0. node, unless empty, must occur in its plan.
	most int
	node string
}

// searchPair has connections to Fasti and to PostgreSQL, which hold the same data.
type searchPair struct {
	t               *testing.T
	fasti, postgres *pgx.Conn
}

func startSearchPair(t *testing.T) searchPair {
	postgres, err := pgx.Connect(t.Context(), fastitest.StartPostgres(t))
	require.NoError(t, err)
	t.Cleanup(func() { _ = postgres.PgConn().Conn().Close() }) // the server ends with the test
	p := searchPair{t, fastitest.StartSuite(t, "--in-memory").Connect(t), postgres}
	p.both("SET timezone = 'UTC'")
	return p
}

func (p searchPair) exec(c *pgx.Conn, sql string) {
	_, err := c.Exec(p.t.Context(), sql)
	require.NoError(p.t, err, sql)
}

func (p searchPair) both(sql string) {
	p.exec(p.fasti, sql)
	p.exec(p.postgres, sql)
}

// compare checks that each search returns PostgreSQL's rows. With isBounded, it checks the work too.
func (p searchPair) compare(searches []search, isBounded bool) {
	t := p.t
	for _, s := range searches {
		var rows [2][]string
		for i, c := range []*pgx.Conn{p.postgres, p.fasti} {
			result, err := c.Query(t.Context(), "SELECT q::text FROM ("+s.sql+") q", s.args...)
			require.NoError(t, err, s.sql)
			rows[i], err = pgx.CollectRows(result, pgx.RowTo[string])
			require.NoError(t, err, s.sql)
		}
		require.NotEmpty(t, rows[0], s.sql)
		require.ElementsMatch(t, rows[0], rows[1], s.sql)
		if !isBounded {
			continue
		}
		var document []byte
		var plans []struct {
			Examined int `json:"Rows Examined"`
		}
		require.NoError(t, p.fasti.QueryRow(t.Context(), "EXPLAIN (ANALYZE, FORMAT json) "+s.sql, s.args...).Scan(&document), s.sql)
		require.NoError(t, json.Unmarshal(document, &plans))
		if s.most > 0 {
			require.LessOrEqual(t, plans[0].Examined, s.most, s.sql)
		}
		require.Contains(t, string(document), s.node, s.sql)
	}
}

// compareChanged compares the rows while a change is uncommitted, and again right after its commit.
func (p searchPair) compareChanged(searches []search, change string) {
	p.both("BEGIN")
	p.both(change)
	p.compare(searches, false)
	p.both("COMMIT")
	p.compare(searches, false)
}

// The last buckets of a continuous aggregate are found without reading its history. PostgreSQL answers the same
// queries from a plain view. The aggregate has about 60,000 stored rows.
func TestLastBucketsSeek(t *testing.T) {
	gotest.Slow(t)
	p := startSearchPair(t)
	const definition = "SELECT %s AS hour, %s AS pump, sum(litres) FROM flow GROUP BY 1, 2"
	p.both("CREATE TABLE flow (ts timestamptz, pump int, litres int); CREATE TABLE pumps (id int PRIMARY KEY, name text)")
	p.exec(p.fasti, "SELECT create_hypertable('flow', 'ts')")
	p.both(`INSERT INTO pumps SELECT g, 'p' || g FROM generate_series(1, 20) g;
		INSERT INTO flow SELECT timestamptz '2025-01-01' + h * interval '1 hour', p, h + p FROM generate_series(1, 3000) h, generate_series(1, 20) p
		WHERE p < 20 OR h < 2900`)
	p.exec(p.postgres, "CREATE VIEW hourly AS "+fmt.Sprintf(definition, "date_trunc('hour', ts)", "pump"))
	p.exec(p.fasti, "CREATE MATERIALIZED VIEW hourly WITH (timescaledb.continuous) AS "+fmt.Sprintf(definition, "time_bucket('1 hour', ts)", "pump"))
	p.exec(p.fasti, "VACUUM FULL")
	p.both("ANALYZE")

	const all, one = 15_000, 1500 // for all series, and for one of 3,000 buckets
	const lateral = "LATERAL (SELECT hour, sum FROM hourly WHERE pump = p.id ORDER BY hour DESC LIMIT %d) l"
	searches := []search{
		{sql: "SELECT DISTINCT ON (pump) * FROM hourly ORDER BY pump, hour DESC", most: all},
		{sql: "SELECT DISTINCT ON (pump) * FROM hourly WHERE hour < $1::text::timestamptz ORDER BY pump, hour", args: []any{"2025-03-01"}, most: all},
		{sql: "SELECT pump, max(hour) FROM hourly GROUP BY 1", most: all},
		{sql: "SELECT * FROM (SELECT *, row_number() OVER (PARTITION BY pump ORDER BY hour DESC) n FROM hourly) s WHERE n = 1", most: all},
		{sql: "SELECT * FROM pumps p, " + fmt.Sprintf(lateral, 1), most: all},
		{sql: "SELECT * FROM generate_series(18, 22) p(id) LEFT JOIN " + fmt.Sprintf(lateral, 1) + " ON true", most: all},
		{sql: "SELECT * FROM pumps p, " + fmt.Sprintf(lateral, 3), most: all},
		{sql: "SELECT id, (SELECT sum FROM hourly WHERE pump = p.id ORDER BY hour DESC LIMIT 1) FROM pumps p", most: all},
		{sql: "SELECT DISTINCT ON (name) name, sum FROM hourly JOIN pumps ON id = pump ORDER BY name, hour DESC", most: all},
		{sql: "SELECT * FROM hourly WHERE (pump, hour) IN (SELECT pump, max(hour) FROM hourly GROUP BY 1)", most: all},
		{sql: "SELECT * FROM hourly WHERE hour = (SELECT max(hour) FROM hourly)", most: all},
		{sql: "SELECT * FROM hourly ORDER BY hour DESC, pump LIMIT $1 OFFSET $2", args: []any{7, 3}, most: all},
		{sql: "SELECT * FROM hourly WHERE pump = $1 ORDER BY hour DESC LIMIT 1", args: []any{3}, most: one},
		{sql: "SELECT max(hour) FROM hourly WHERE pump = 7", most: one},
		// A condition on a value decides which bucket is the last.
		{sql: "SELECT DISTINCT ON (pump) * FROM hourly WHERE sum % 7 = 0 ORDER BY pump, hour DESC"},
		{sql: "SELECT pump, max(hour), count(*) FROM hourly GROUP BY 1"},
	}
	p.compare(searches, true)

	// A new bucket stays stale while it is uncommitted, because the background job cannot refresh it.
	p.both("BEGIN; INSERT INTO flow SELECT timestamptz '2025-01-01' + interval '3001 hours', p, p FROM generate_series(1, 5) p")
	p.compare(searches[:5], true)
	p.both("COMMIT")
	p.compareChanged(searches, `DELETE FROM flow WHERE pump = 3 AND ts > '2025-04-01';
		UPDATE flow SET litres = 7 WHERE ts = '2025-02-01'; INSERT INTO flow VALUES ('2025-01-20', 21, 1)`)
}

// Short searches in a year of data do work in proportion to their result, and return PostgreSQL's rows.
func TestSearchesInAYear(t *testing.T) {
	gotest.Slow(t)
	p := startSearchPair(t)
	p.both(`CREATE TABLE trades (at timestamptz NOT NULL, symbol text NOT NULL, id int NOT NULL, price int, UNIQUE (symbol, id, at));
		CREATE INDEX ON trades (symbol, at DESC);
		CREATE TABLE meter (meter int, at timestamptz, kwh int, PRIMARY KEY (meter, at));
		CREATE TABLE gauge (LIKE meter INCLUDING ALL);
		CREATE TABLE telemetry (at timestamptz NOT NULL, sensor uuid, value int);
		CREATE INDEX ON telemetry (sensor, at DESC);
		CREATE TABLE logs (at timestamptz NOT NULL, level int, due int, done bool, message text);
		CREATE INDEX ON logs (at) WHERE level >= 4;
		CREATE INDEX ON logs (due) WHERE NOT done;
		CREATE INDEX ON logs USING gin (to_tsvector('simple', message));
		CREATE VIEW moments AS SELECT g, timestamptz '2025-01-01' + g * interval '13 minutes' AS at FROM generate_series(0, 39999) g`)
	for _, table := range []string{"trades", "meter", "gauge", "telemetry", "logs"} {
		p.exec(p.fasti, "SELECT create_hypertable('"+table+"', 'at', chunk_time_interval => interval '60 days')")
	}
	p.both(`INSERT INTO trades SELECT at, 'S' || g % 200, g, g % 97 FROM moments;
		INSERT INTO meter SELECT g % 100, at, g FROM moments;
		INSERT INTO gauge SELECT g % 200, at, g FROM moments;
		INSERT INTO telemetry SELECT at, md5((g % 50)::text)::uuid, g FROM moments;
		INSERT INTO logs SELECT at, CASE WHEN g % 401 = 0 THEN 4 + g % 2 ELSE g % 3 END, g * 7 % 10000, g % 200 > 0, 'request r' || g FROM moments`)
	p.exec(p.fasti, "VACUUM FULL")
	p.both("ANALYZE")

	const entriesOnly, word = "Index Only Scan", "SELECT message FROM logs WHERE to_tsvector('simple', message) @@ to_tsquery('simple', $1)"
	searches := []search{
		{sql: "SELECT DISTINCT symbol FROM trades WHERE symbol > $1 ORDER BY 1 LIMIT 10", args: []any{"S15"}, most: 20},
		{sql: "SELECT DISTINCT symbol FROM trades WHERE symbol > $1 ORDER BY 1 LIMIT $2", args: []any{"S15", 10}, most: 20},
		{sql: "SELECT DISTINCT symbol FROM trades ORDER BY 1 LIMIT $1", args: []any{45}, most: 100},
		{sql: "SELECT symbol FROM trades WHERE symbol < 'S' || $1::int % 100 GROUP BY 1 ORDER BY 1 DESC LIMIT 10", args: []any{150}, most: 100},
		{sql: "SELECT DISTINCT symbol FROM trades WHERE symbol LIKE 'S1%5' ORDER BY 1 LIMIT 3", most: 200},
		{sql: "SELECT DISTINCT meter FROM meter WHERE meter > $1 ORDER BY 1 LIMIT 10", args: []any{40}, most: 10_000},
		{sql: "SELECT DISTINCT meter FROM gauge WHERE meter > $1 ORDER BY 1 LIMIT 10", args: []any{40}, most: 100},
		{sql: "SELECT DISTINCT meter FROM gauge ORDER BY 1 DESC LIMIT 10 OFFSET 5", most: 100},
		{sql: "SELECT DISTINCT sensor FROM telemetry WHERE sensor > md5('7')::uuid ORDER BY 1 LIMIT 10", most: 10_000},
		{sql: "SELECT DISTINCT sensor FROM telemetry", most: 10_000},
		// These conditions drop only some entries of a series.
		{sql: "SELECT DISTINCT symbol FROM trades WHERE symbol > 'S1' AND id % 1000 > 900 ORDER BY 1 LIMIT 10"},
		{sql: "SELECT DISTINCT meter FROM meter WHERE at > '2025-12-27 02:00' AND at < '2025-12-27 06:00' ORDER BY 1 LIMIT 10"},
		{sql: "SELECT * FROM trades WHERE symbol = $1", args: []any{"S17"}, most: 2000, node: `"Node Type": "Scan"`},
		{sql: "SELECT count(*) FROM logs WHERE level >= 4", most: 100, node: entriesOnly},
		{sql: "SELECT count(*), max(due) FROM logs WHERE NOT done AND due < $1", args: []any{5000}, most: 150, node: entriesOnly},
		{sql: "SELECT min(due) FROM logs WHERE NOT done", most: 1, node: entriesOnly},
		{sql: "SELECT min(at), max(at) FROM logs WHERE level >= 4", most: 2, node: entriesOnly},
		// The entries cannot decide these.
		{sql: "SELECT count(*) FROM logs WHERE level >= 5", most: 100},
		{sql: "SELECT sum(level) FROM logs WHERE level >= 4", most: 100},
		{sql: word, args: []any{"r123"}, most: 10},
		{sql: word + " ORDER BY at DESC LIMIT 20", args: []any{"r123"}, most: 10},
		{sql: word + " ORDER BY at DESC LIMIT 20", args: []any{"request"}, most: 15_000},
		{sql: "SELECT at FROM logs WHERE ctid IN (SELECT ctid FROM logs ORDER BY at LIMIT 200)", most: 10_000},
	}
	p.compare(searches, true)
	p.compareChanged(searches, `DELETE FROM trades WHERE symbol = 'S151'; INSERT INTO trades VALUES ('2025-03-01', 'S15x', 1, 1);
		DELETE FROM meter WHERE meter IN (42, 93) OR meter = 43 AND at < '2025-12-01'; INSERT INTO meter VALUES (100, '2025-02-01', 1);
		DELETE FROM gauge WHERE meter IN (42, 193) OR meter = 43 AND at < '2025-12-01'; INSERT INTO gauge VALUES (200, '2025-02-01', 1);
		DELETE FROM telemetry WHERE sensor = md5('1')::uuid; INSERT INTO telemetry VALUES ('2025-01-05', md5('new')::uuid, 1), ('2025-01-05', NULL, 1);
		UPDATE logs SET done = NOT done, level = 4 - level WHERE due < 20; UPDATE logs SET message = 'r123' WHERE due = 77;
		DELETE FROM logs WHERE ctid IN (SELECT ctid FROM logs ORDER BY at LIMIT 100)`)
}

// Packed rows that are looked up together equal PostgreSQL's, in each kind of sealed part. That also holds
// beside changed, deleted and unpacked rows, and under row security.
func TestNeighbouringLookups(t *testing.T) {
	gotest.Slow(t)
	p := startSearchPair(t)
	p.both("CREATE ROLE reader")
	var searches []search
	var changes, deletes string
	for _, table := range []struct{ name, key, index string }{
		{name: "in_order", index: "at"},
		{name: "scattered", index: "host, at"},
		{name: "keyed", key: ", PRIMARY KEY (host, at)", index: "at"},
	} {
		of := strings.NewReplacer("%t", table.name).Replace
		p.both(of("CREATE TABLE %t (at timestamptz NOT NULL, host int, n int, note text, price numeric" + table.key + ")"))
		p.exec(p.fasti, of("SELECT create_hypertable('%t', 'at', create_default_indexes => false)"))
		p.both(of(`CREATE INDEX ON %t (` + table.index + `); CREATE INDEX ON %t (n);
			ALTER TABLE %t ENABLE ROW LEVEL SECURITY; CREATE POLICY odd ON %t USING (host % 2 = 1); GRANT SELECT ON %t TO reader;
			INSERT INTO %t SELECT timestamptz '2025-01-03' + g * interval '1 s', g % 7, g, nullif('n' || g % 500, 'n3'), g / 8.0 FROM generate_series(1, 9000) g`))
		for _, sql := range []string{
			"SELECT * FROM %t WHERE n > 4000 ORDER BY n LIMIT 300", // these rows are in two parts
			"SELECT note FROM %t WHERE n < 700 ORDER BY n DESC LIMIT 300",
			"SELECT n, price FROM %t WHERE n = ANY (ARRAY(SELECT generate_series(50, 9000, 200)))",
			"SELECT * FROM %t WHERE n BETWEEN 8940 AND 9100",
			"SELECT * FROM %t WHERE ctid = ANY (ARRAY(SELECT ctid FROM %t WHERE n % 3 = 0 AND n < 2000))",
		} {
			searches = append(searches, search{sql: of(sql)})
		}
		changes += of(`UPDATE %t SET note = 'changed' WHERE n IN (600, 4050, 8990); DELETE FROM %t WHERE n IN (603, 4201, 8970);
			INSERT INTO %t SELECT timestamptz '2025-01-03' - g * interval '1 s', 1, g * 9, 'late', 0 FROM generate_series(998, 1005) g;`)
		deletes += of("DELETE FROM %t WHERE ctid IN (SELECT ctid FROM %t WHERE n > 1000 ORDER BY n LIMIT 200);")
	}
	p.exec(p.fasti, "VACUUM FULL")
	p.compare(searches, false)
	p.both("ALTER TABLE scattered ADD COLUMN added int DEFAULT 5")
	p.compareChanged(searches, deletes)
	p.compareChanged(searches, changes)
	p.both("SET ROLE reader")
	p.compare(searches, false)
}
