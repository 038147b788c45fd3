package histories

import (
	"fmt"
	"maps"
	"strings"
)

// This file has the tables and statements of TestOptimizations.

// optimizedSchema creates and fills the tables. #n# stands for n times the scale.
const optimizedSchema = `
CREATE TABLE jobs (id int PRIMARY KEY, q int, n int); CREATE INDEX ON jobs (q, id); CREATE INDEX ON jobs (n, id);
CREATE TABLE marks (id int PRIMARY KEY, q int, n int);
INSERT INTO jobs SELECT g, {g % 7|g % 50|nullif(g % 5, 0)}, {g % 11|g|g * 7919 % 211} FROM generate_series(1, #200#) g;
INSERT INTO marks SELECT g, g % 3, g * 5 % 7 FROM generate_series(1, 8) g;
CREATE TABLE mail (id int PRIMARY KEY, box int NOT NULL, state text, due int NOT NULL, job int REFERENCES jobs, body text);
CREATE INDEX ON mail (box, due); CREATE INDEX ON mail (due) WHERE state = 'ready'; CREATE INDEX ON mail (due) WHERE state = 'stuck';
INSERT INTO mail SELECT g, g % 4, CASE WHEN g % 500 = 0 THEN 'stuck' WHEN g % 200 = 1 THEN 'ready' ELSE 'done' END, g::int8 * 7919 % 1000003, NULL, md5(g::text)
	FROM generate_series(1, #8000#) g;
CREATE TABLE parts (mail int, no int, size int, PRIMARY KEY (mail, no));
INSERT INTO parts SELECT g / 2, g % 2, g % 97 FROM generate_series(2, #16000#) g;
CREATE TABLE hosts (id int PRIMARY KEY, name text, tags int[]); INSERT INTO hosts SELECT g, 'h' || g, ARRAY[g, g + 1] FROM generate_series(0, 11) g;
CREATE TABLE cpu (ts timestamptz NOT NULL, host int NOT NULL, v float8) WITH (slice = '1 day', origin = '2025-01-01'); CREATE INDEX ON cpu (host, ts);
CREATE TABLE meter (host int, ts timestamptz, v int, PRIMARY KEY (host, ts)) WITH (slice = '1 day', origin = '2025-01-01');
INSERT INTO cpu SELECT timestamptz '2025-01-01Z' + g * interval '4 days' / #8000#, g % 10, g % 101 / 4.0 FROM generate_series(1, #8000#) g;
INSERT INTO meter SELECT host, ts + interval '1 ms', v * 4 FROM cpu WHERE host < 8;
CREATE MATERIALIZED VIEW hourly WITH (timescaledb.continuous) AS SELECT time_bucket('1 hour', ts) AS hour, host, max(v) AS peak, count(*) AS n FROM cpu GROUP BY 1, 2;
CREATE TABLE leases (id int PRIMARY KEY, n int, until timestamptz) WITH (ttl_column = 'until'); CREATE INDEX ON leases (n);
INSERT INTO leases SELECT g, g % 7, now() + (g % 2 * 2 - 1) * interval '1 year' FROM generate_series(1, 100) g;
CREATE VIEW shown WITH (security_barrier) AS SELECT * FROM mail WHERE box <> 3;
CREATE TABLE notes (id int PRIMARY KEY, tags int[]); CREATE INDEX ON notes USING gin (tags);
INSERT INTO notes SELECT g, ARRAY[g % 7, g % 101] FROM generate_series(1, #8000#) g;
CREATE TABLE tasks (id int, due timestamptz, PRIMARY KEY (id, due)) WITH (slice = '1 year'); CREATE INDEX ON tasks (due, id);
INSERT INTO tasks SELECT g, timestamptz '2025-01-01Z' + g * 7919 % 8009 * interval '1 s' FROM generate_series(1, #8000#) g;
CREATE MATERIALIZED VIEW named WITH (timescaledb.continuous) AS SELECT time_bucket('1 day', ts) AS day, name, sum(v) FROM meter JOIN hosts h ON h.id = host GROUP BY 1, 2;
CREATE TABLE seen (id int PRIMARY KEY, n int); CREATE TABLE loaded (id int PRIMARY KEY, n int);
VACUUM (FULL, ANALYZE);
{UPDATE cpu SET v = v + 1 WHERE host = 3 AND v = 5|DELETE FROM meter WHERE v = 17|SELECT};
INSERT INTO cpu SELECT timestamptz '2025-01-05Z' + g * interval '1 min', g % 11, g FROM generate_series(1, 300) g`

// optimizedSetup returns the statements of optimizedSchema.
func optimizedSetup(g *generator, scale int) []string {
	text := g.expand(optimizedSchema)
	for _, n := range []int{200, 8000, 16000} {
		text = strings.ReplaceAll(text, fmt.Sprintf("#%d#", n), fmt.Sprint(n*scale))
	}
	return append(strings.Split(text, ";"), nestedFunctions...)
}

func newOptimizedGenerator(seed uint64) *generator {
	g := newNestedGenerator(seed)
	maps.Copy(g.macros, map[string]string{
		"few":    `{1|3|10}`,
		"host":   `{0|3|7|9|10|11}`,
		"series": `{cpu|meter}`,
		"moment": `'2025-01-0{1|2|3|4|5} {00|05|13|23}:{00|30}Z'`,
		"period": `ts >= '2025-01-02 {00|05}:{00|30}Z' AND ts < '2025-01-0{2 13|3 00|4 05}:00Z'`,
		"some":   `{true|true|<period>|ts < <moment>|host <> <host>|v > <number>}`,
		"due":    `{5000|300000|999000}`,
	})
	return g
}

// workloads has, for each optimization by its name, statements that need it. No result depends on the plan. A statement
// that begins with "!" commits, and may be repeated. The names that are missing have an entry in unreached.
var workloads = withSeriesWorkloads(map[string][]string{
	"join_order":         {`SELECT count(*) FROM hosts h, marks m, jobs j WHERE j.id = h.id AND j.n = m.id`},
	"laterals_first":     {`SELECT h.id, m.id FROM hosts h, marks m, unnest(h.tags) u WHERE m.id = u`},
	"merged_projections": {`SELECT sum(b + 1) FROM (SELECT a * 2 AS b FROM (SELECT due + <number> AS a FROM mail) x) y`, `SELECT DISTINCT a FROM (SELECT a FROM (SELECT host AS a FROM cpu) x) y`},
	"unread_joins":       {`SELECT count(*) FROM (SELECT id, (SELECT count(*) FROM parts WHERE size = m.id) FROM marks m) x JOIN hosts a ON a.id = x.id JOIN hosts b ON b.id = x.id`},
	"lease_fetch":        {`UPDATE mail SET due = -1 WHERE id IN (SELECT id FROM mail WHERE box = 1 ORDER BY due LIMIT <few> FOR UPDATE SKIP LOCKED) RETURNING id`},
	"early_limits":       {`SELECT id, (SELECT sum(size) FROM parts WHERE mail = m.id) FROM mail m ORDER BY body LIMIT <few>`},
	"window_limits":      {`SELECT id, row_number() OVER (ORDER BY id) FROM mail ORDER BY id LIMIT <few>`},
	"window_bounds":      {`SELECT sum(d) FROM (SELECT ts, v - lag(v) OVER (PARTITION BY host ORDER BY ts) AS d FROM <series>) x WHERE <period>`},
	"top_n":              {`SELECT id FROM mail ORDER BY body {|DESC} LIMIT <few> {|OFFSET 2}`},
	"first_row_lookups":  {`SELECT id, (SELECT due FROM mail WHERE box = m.id AND due < <due> ORDER BY due DESC LIMIT 1) FROM marks m`},
	"first_rows":         {`SELECT DISTINCT ON (host) host, ts, v FROM <series> WHERE <some> ORDER BY host, ts {|DESC}`},
	"last_rows": {
		`SELECT host, last(v, ts) FROM <series> WHERE <some> GROUP BY host`,
		`SELECT h.id, x.v FROM hosts h, LATERAL (SELECT v FROM <series> WHERE host = h.id AND <some> ORDER BY ts DESC LIMIT 1) x`,
		`SELECT host, v FROM (SELECT *, row_number() OVER (PARTITION BY host ORDER BY ts DESC) AS r FROM <series>) x WHERE r = 1`,
	},
	"last_rows_of_joins": {`SELECT h.name, {first|last}(v, ts) FROM <series> JOIN hosts h ON h.id = host WHERE <some> GROUP BY 1`},
	"first_buckets":      {`SELECT * FROM hourly WHERE host = <host> ORDER BY hour {|DESC} LIMIT <few>`},
	"kept_small_tables":  {`SELECT sum((SELECT count(*) FROM marks WHERE n < m.due % 9 AND q <> m.box)) FROM mail m`},
	"precomputed_values": {`SELECT id FROM shown WHERE id = length(current_setting('server_encoding')) + <number>`},
	"parallel_steps":     {`SELECT count(*), sum(c) FROM (SELECT body, count(*) AS c FROM mail GROUP BY 1) x`},

	"key_searches":    {`SELECT body FROM mail WHERE {id = <number>|id IN (3, 99, 7000)|id BETWEEN 10 AND 2<number>}`, `SELECT n FROM leases WHERE id = <number>`},
	"index_scans":     {`SELECT id FROM mail WHERE box = 1 AND due < 5000`, `SELECT id FROM leases WHERE n = <number>`},
	"ordered_scans":   {`SELECT ts, v FROM <series> WHERE <some> ORDER BY ts {|DESC} LIMIT <few>`, `SELECT id FROM leases ORDER BY id LIMIT <few>`},
	"scan_unions":     {`SELECT id FROM mail WHERE id = <number> OR box = 2 AND due = 15838`},
	"partial_entries": {`SELECT count(*) FROM mail WHERE state = '{ready|stuck}' AND due < <due>`},
	"limited_changes": {`WITH d AS (DELETE FROM mail WHERE box = 1 AND due < 999000 LIMIT <few> RETURNING 1) SELECT count(*) FROM d`},
	"counted_choices": {`SELECT id FROM mail WHERE box = 1 AND due < stable_plpgsql(<due>) ORDER BY id LIMIT <few>`, `SELECT id FROM jobs WHERE n < $? ORDER BY id LIMIT <few>`},
	"giving_way":      {`SELECT id FROM mail WHERE box = 1 AND body LIKE '{ff|fff|a}%' ORDER BY due LIMIT <few>`},
	"extremes":        {`SELECT {min(due)|max(due)|min(due), max(due)} FROM mail WHERE box = <number> {|AND due > stable_plpgsql(<due>)}`},
	"group_leaps":     {`SELECT box, {min|max}(due) FROM mail GROUP BY box`, `SELECT DISTINCT host FROM <series>`},
	"first_groups":    {`SELECT mail, sum(size) FROM parts GROUP BY mail ORDER BY mail {|DESC} LIMIT <few>`},
	"join_feeds":      {`SELECT sum(size) FROM marks m JOIN parts p ON p.mail = m.n`},
	"join_previews":   {`SELECT count(*), sum(size) FROM mail m LEFT JOIN parts p ON p.mail = m.id WHERE m.id > 7990 + $?`, `SELECT count(*), sum(size) FROM cpu c LEFT JOIN parts p ON p.mail = c.v::int WHERE c.ts > '2025-01-05 04:30Z'::timestamptz + $? * interval '1 s'`},
	"merge_joins":     {`SELECT m.id, p.no FROM mail m JOIN parts p ON p.mail = m.id ORDER BY m.id LIMIT 2<number>00`},
	"lookup_joins":    {`SELECT m.id, p.size FROM mail m JOIN parts p ON p.mail = m.id AND p.no = 1 WHERE box = 1 ORDER BY due LIMIT <few>`},
	"nested_loops":    {`SELECT m.id, x.id FROM marks m JOIN mail x ON x.id = m.n OR x.box = m.q AND x.due = m.id * 7919`},
	"merged_members":  {`SELECT id FROM mail WHERE box IN (SELECT q FROM marks WHERE id < 3) ORDER BY due LIMIT <few>`},
	"chunked_tests":   {`SELECT id FROM mail WHERE due NOT IN (SELECT n FROM marks) {|AND id NOT IN (SELECT id FROM marks)} ORDER BY id LIMIT <few>`},
	"stored_subqueries": {
		`SELECT id FROM mail WHERE box {|NOT} IN (SELECT q FROM marks WHERE id < 3 FOR UPDATE) ORDER BY id LIMIT <few>`,
		`SELECT min(due), max(due) FROM mail WHERE box = (SELECT q FROM marks WHERE id = <number> FOR UPDATE)`,
	},

	"series_searches": {
		`SELECT count(*), sum(v) FROM <series> WHERE host IN (<host>, <host>) AND <some>`,
		`SELECT count(*), sum(m.v) FROM cpu c ASOF {|LEFT} JOIN meter m ON m.host = c.host AND m.ts {<=|>} c.ts WHERE c.host = <host>`,
	},
	"series_ends":    {`SELECT DISTINCT ON (host) host, v FROM cpu ORDER BY host, ts DESC`},
	"scan_limits":    {`SELECT time_bucket('1 hour', ts), count(*) FROM <series> WHERE <some> GROUP BY 1 ORDER BY 1 {|DESC} LIMIT <few>`},
	"skip_scans":     {`SELECT box, due FROM mail WHERE box > 0 AND due < 900 ORDER BY box, due LIMIT <few>`},
	"locked_entries": {`SELECT id FROM mail WHERE box = 2 ORDER BY due LIMIT <few> FOR UPDATE SKIP LOCKED`},
	"stored_forms":   {`SELECT time_bucket('1 day', ts), host, sum(v) FROM cpu WHERE <some> GROUP BY 1, 2`},
	"implied_bounds": {
		`SELECT count(*), sum(v) FROM <series> WHERE <period>`,
		`SELECT time_bucket_gapfill('10 min', ts) AS at, locf(max(v)) FROM <series> WHERE <period> AND host = <host> AND v > 20 GROUP BY 1`,
	},
	"zone_maps":      {`SELECT count(*) FROM cpu WHERE v > {10|25|200}`},
	"late_decoding":  {`SELECT * FROM cpu ORDER BY v DESC, ts LIMIT <few>`},
	"key_filters":    {`SELECT count(*), max(body) FROM mail m JOIN marks k ON k.n * 7919 = m.due`},
	"subquery_memos": {`SELECT sum(x.due) FROM jobs j, LATERAL (SELECT due FROM mail WHERE box = j.id % 2 AND due > 9 ORDER BY due LIMIT 2) x`},
	"call_memos":     {`SELECT count(*) FROM mail WHERE due > stable_plpgsql(<due>)`},

	"plan_templates":         {`SELECT sum(v) FROM cpu JOIN hosts h ON h.id = host WHERE name = 'h<host>' AND ts < <moment>`},
	"shared_plans":           {`SELECT count(*) FROM jobs JOIN marks USING (id)`},
	"pushdown":               {`SELECT host, avg(v) FROM meter GROUP BY host`},
	"forwarding":             {`!INSERT INTO seen VALUES (<number>, 1) ON CONFLICT (id) DO UPDATE SET n = 1 RETURNING *`},
	"follower_reads":         {`!SELECT count(*) FROM jobs JOIN marks USING (id) WHERE id < <number>`},
	"late_locks":             {`!UPDATE marks SET n = n WHERE id = <number> RETURNING n`},
	"recent_snapshots":       {`SELECT n FROM jobs WHERE id = <number>`},
	"provisional_statements": {`!UPDATE marks SET q = q WHERE id = <number>`},
	"late_confirmation":      {`!DELETE FROM seen WHERE id = 0`},
	"quick_descriptions":     {`SELECT q FROM jobs WHERE id = $?`},
	"draft_loads":            {`INSERT INTO loaded SELECT id, due FROM mail`},
	"key_probes":             {`INSERT INTO mail (id, box, due, job) VALUES (0, 0, 0, {<number>|-1})`},

	"rows":             {`SELECT size FROM parts WHERE mail = <number> AND no = 1`},
	"greatest_keys":    {`!INSERT INTO meter SELECT host, max(ts) + interval '1 s', <number> FROM meter WHERE host = <number> GROUP BY 1`},
	"written_rows":     {`!UPDATE hosts SET name = 'h<host>' WHERE id = <number>`, `SELECT * FROM named`},
	"segment_columns":  {`SELECT v FROM meter WHERE host = <number> AND ts > <moment> ORDER BY ts LIMIT 1`},
	"segment_changes":  {`!UPDATE cpu SET v = v + 1 WHERE host = <number> AND v = <number> AND <period>`, `SELECT sum(v) FROM cpu`},
	"key_summaries":    {`SELECT count(*) FROM tasks WHERE id = <number>`, `SELECT count(*) FROM meter WHERE host = <host>`},
	"sorted_rows":      {`SELECT count(*), sum(v) FROM <series> WHERE host = <host> AND ts > <moment>`},
	"log_entries":      {`!INSERT INTO seen VALUES (<number>, 1) ON CONFLICT DO NOTHING`},
	"consumed_entries": {`!DELETE FROM tasks WHERE (id, due) IN (SELECT id, due FROM tasks ORDER BY due, id LIMIT 40)`},
	"found_versions":   {`!UPDATE notes SET tags = tags WHERE id = <number><number>`},
	"term_counts":      {`SELECT id FROM notes WHERE tags @> ARRAY[<number>, 5<number>]`},
})

// unreached says which test compares the optimizations that no statement of this generator can reach.
var unreached = map[string]string{
	"direct_inserts": "only senders use it; e2e/ingest compares it with plain inserts",
	"gaps":           "only a queue that has outgrown the memory has them; the model test of kv/storage/rowstore compares them",
}

// onlyInClusters lists the optimizations that a single node never needs.
var onlyInClusters = []string{"pushdown", "forwarding", "follower_reads", "provisional_statements", "late_confirmation", "quick_descriptions"}
