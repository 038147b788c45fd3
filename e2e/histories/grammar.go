package histories

// The kinds of objects are:
//
//	series, keyed           tables with and without a time column
//	view, matview, rollup   views, materialized views and continuous aggregates
//	pure, reader, writer    functions of an integer that compute, read a table, or write one
//	test, lister, action    functions that return a boolean, a set, or a trigger's row
//	enum, domain, sequence, index, schema, role
//
// The kinds of columns are id (the key), ts (the time column), at (another time), n (a number),
// s (a string), e (an enum) and g (generated).
//
// No result may depend on the order in which a statement visits rows. That is why only id and ts
// are in unique indexes, readers are STABLE, and the values of sequences are multiplied by zero.

// families are the placeholders that stand for several kinds.
var families = map[string][]string{
	"table":    {"series", "keyed"},
	"target":   {"series", "keyed", "view"},
	"source":   {"series", "keyed", "view", "matview"},
	"relation": {"series", "keyed", "view", "matview", "rollup"},
	"function": {"pure", "reader", "writer", "test", "lister", "action"},
	"type":     {"enum", "domain"},
	"column":   {"id", "ts", "at", "n", "s", "e", "g"},
	"payload":  {"n", "s", "e", "g"},
}

var macros = map[string]string{
	"number":  `{0|1|2|3|4|5|6|7|8|9}`,
	"text":    `{'a'|'b'|'C'|'it''s'|''|NULL}`,
	"time":    `'{1900|2024|2024}-01-0{1|2} {00:00|00:40|13:10|23:59}+00'`,
	"in":      `{|<schema>.}`,
	"cascade": `{|CASCADE}`,
	"grantee": `{<role>|<role>|<role>|PUBLIC}`,
	"rights":  `{ALL|ALL|SELECT|SELECT|INSERT|UPDATE|DELETE|SELECT, UPDATE|TRUNCATE, TRIGGER, REFERENCES|MAINTAIN}`,
	"secure":  `{||SECURITY DEFINER|SECURITY DEFINER SET search_path = <schema>, <schema2>}`,
	"default": `{<number>|<pure>(<number>)|(nextval('<sequence>') * 0)|length(<enum.label>::<enum>::text) * 0|<number>::<domain>}`,
	"columns": `n {int|int|int DEFAULT <default>|int CHECK (n <> 7)|<domain>}, s {text|text DEFAULT 'd'|varchar(30)}
		{|, e <enum>|, e <enum> DEFAULT <enum.label>} {|||, g int GENERATED ALWAYS AS ({n * 2|<pure>(n)}) STORED}`,
	"options": `{slice = '{1 hour|1 day|7 days}'|partitions = 2, partition_by = 'id'|gc_ttl = '1 hour'|retention = '500 years'|
		max_rows = {2|1000}|origin = '2000-01-01', merge_after = '1 day'|due_column = 'ts'}`,
	"unique": `{<@.id>, <@.ts>|<@.ts>, <@.id>|<@.id>|<@.id>}`,

	// Expressions over the columns of a relation. value and check are immutable.
	"value": `{<@.n>|<@.n> + <number>|coalesce(<@.n>, <number>)|length(<@.s>)|abs(<@.id>)|<pure>(<@.n>)|
		CASE WHEN <@.e1> = <@.label> THEN 1 ELSE 0 END}`,
	"check": `{<@.value> {<|>|<>} <number>|<@.id> % 2 = 0|<@.s> IS DISTINCT FROM <text>|<@.e1> {=|<>|>=} <@.label>|<@.n> IN (1, 2, <number>)}`,
	"cond": `{<@.check>|<@.check>|<@.check>|<@.id> = <number>|<@.recent>|<test>(<@.n>)|<reader>(<@.n>) > 0|
		<@.n> IN (SELECT o.<table9.n> FROM <table9> o)}`,
	"recent": `<@.ts> >= '2000-01-01 00:00+00'`,
	"assign": `{<@.n> = <@.value>|<@.n> = {<number>|DEFAULT}|<@.s> = <text>|<@.e1> = <@.label>|<@.ts> = <time>}`,
	"query": `{SELECT * FROM <@>|SELECT * FROM <@> WHERE <@.cond>|SELECT <@.id> AS id, <@.value> AS n, <@.s> AS s FROM <@>|
		SELECT <@.s> AS s, count(*)::int AS n FROM <@> GROUP BY 1|
		SELECT a.<@.id> AS id, b.<table8.n> AS n FROM <@> a {|LEFT} JOIN <table8> b ON a.<@.n> = b.<table8.id>}`,
	"write": `{INSERT INTO <@> <@.rows>|UPDATE <@> SET <@.assign> WHERE <@.cond>|DELETE FROM <@> WHERE <@.cond>}`,

	// owned fails in PostgreSQL unless the role owns the relation, and changes nothing.
	"owned": `ALTER TABLE <@> RESET (fillfactor)`,
	"purge": `<@.owned>; SELECT purge('<@>', '<@.ts>', '1950-01-01')`,
	// The comment tells a history that cancels the call which rows to look at.
	"dropold": `[[SELECT drop_chunks('<@>', older_than => timestamptz '1950-01-01') /* <@.qualified> by <@.ts> */~<@.purge>]]`,
	// No slice has rows on both sides of this time, but a merged shard may.
	"dropoldest": `[[SELECT drop_chunks('<@>', older_than => timestamptz '1899-12-15') /* <@.qualified> by <@.ts> */~
		<@.owned>; SELECT purge('<@>', '<@.ts>', '1899-12-15')]]`,
	// merge lets the old slices merge and the full shards close, if there are enough of them.
	"merge":      `[[ALTER TABLE <@> SET (merge_after = '1 day')~<@.owned>]] && VACUUM <@>`,
	"rollupword": `[[MATERIALIZED~]] VIEW`,
	"continuous": `CREATE <rollupword> <schema>.<new.rollup> [[WITH (timescaledb.continuous)~]] AS`,
	"readable":   `[[~; TABLE <schema>.<new.rollup>]]`,
	"bucket":     `time_bucket('{1 hour|6 hours|1 day}', a.<@.ts>) AS ts`,
}

// oracleFunctions are what PostgreSQL needs for its equivalents. Like retention, purge ignores
// privileges, policies and triggers.
const oracleFunctions = `
CREATE FUNCTION pg_catalog.time_bucket(interval, timestamptz) RETURNS timestamptz IMMUTABLE RETURN date_bin($1, $2, '1800-01-01 00:00+00');
-- A refresh needs the owner's privileges on the tables of the view, but none on the view itself.
CREATE FUNCTION pg_catalog.read_all(v regclass) RETURNS void LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN EXECUTE 'TABLE ' || v; END $$;
CREATE FUNCTION pg_catalog.purge(t regclass, ts text, before text) RETURNS void LANGUAGE plpgsql SECURITY DEFINER SET session_replication_role = replica
AS $$ BEGIN EXECUTE format('DELETE FROM %s WHERE %s < %L', t, ts, before); END $$;
-- LIKE names an index after the names that its columns had when the index was created. Fasti uses their
-- present names, as docs/compatibility.md says, so the oracle's indexes follow a renamed column.
CREATE FUNCTION pg_catalog.rename_index_columns() RETURNS event_trigger LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN
	UPDATE pg_attribute x SET attname = c.attname FROM pg_event_trigger_ddl_commands() d, pg_index i, pg_attribute c
	WHERE (c.attrelid, c.attnum) = (d.objid, d.objsubid) AND i.indrelid = d.objid AND x.attrelid = i.indexrelid AND i.indkey[x.attnum - 1] = c.attnum;
END $$;
CREATE EVENT TRIGGER rename_index_columns ON ddl_command_end WHEN TAG IN ('ALTER TABLE') EXECUTE FUNCTION rename_index_columns()`

const (
	createRole  = `CREATE ROLE <prefix>role{1|2|3|4} {||||NOINHERIT|BYPASSRLS|LOGIN}`
	createEnum  = `CREATE TYPE <in><new.enum> AS ENUM ('red', 'green', 'blue')`
	createPure  = `CREATE FUNCTION <in><new.pure>(x int) RETURNS int IMMUTABLE {RETURN abs(x - <number>)|RETURN <pure>(x) + 1|LANGUAGE sql AS 'SELECT x % 5'}`
	createKeyed = `CREATE TABLE <in><new.keyed> (id {int|int|serial|int GENERATED BY DEFAULT AS IDENTITY} PRIMARY KEY, {|at timestamptz,} <columns>)
		{|||[[WITH (partitions = 3, partition_by = 'id')~]]}`
	createSeries = `CREATE TABLE <in><new.series> ({ts timestamptz NOT NULL, id int {|NOT NULL}, <columns>|id int, ts timestamptz, <columns>|
		{|at timestamptz NOT NULL,} id int, ts timestamptz, <columns>, PRIMARY KEY ({id, ts|id, ts|ts, id})|
		id int NOT NULL, ts timestamptz NOT NULL, <columns>, {|CONSTRAINT <new.constraint>} UNIQUE ({id, ts|ts, id})|
		id int NOT NULL, ts timestamptz NOT NULL, <columns>, UNIQUE (id, ts)}) {|[[WITH (<options>)~]]}`
	createRollup = `[[~<series.owned>;]] <continuous> {
		SELECT <series.bucket>, {sum|max|count}(<series.value>)::int AS n FROM <series> a {|WHERE <series.check>} GROUP BY 1|
		SELECT <series.bucket>, {<series.s> AS s|<series.e> AS e}, count(*)::int AS n FROM <series> a GROUP BY 1, 2 {|HAVING min(<series.n>) > 1}|
		SELECT <series.bucket>, {b.<keyed.s> AS s, count(*)::int AS n FROM <series> a {|LEFT} JOIN <keyed> b ON a.<series.n> = b.<keyed.id>|
			b.<matview.s> AS s, count(*)::int AS n FROM <series> a JOIN <matview> b ON a.<series.n> = b.<matview.n>} GROUP BY 1, 2}
		{|[[WITH NO DATA~]]} <readable>`
	insert  = `INSERT INTO <table> <table.rows>`
	setPath = `SET search_path = <schema>, <prefix>schema1, <prefix>schema2`
)

// opening gives a database enough objects for most statements to apply.
var opening = []string{
	`CREATE SCHEMA <prefix>schema1; CREATE SCHEMA <prefix>schema2 {|AUTHORIZATION <role>};
	GRANT ALL ON SCHEMA <prefix>schema1, <prefix>schema2 TO {PUBLIC|PUBLIC|<role>, <role2>}`,
	`ALTER DEFAULT PRIVILEGES IN SCHEMA <prefix>schema1{|, <prefix>schema2|, <prefix>schema2} GRANT {ALL|ALL|SELECT} ON TABLES TO <grantee>`,
	setPath, `{|SET ROLE <role>}`, createEnum, createPure, createSeries, createKeyed,
	`INSERT INTO <series> <series.rows>`, `INSERT INTO <keyed> <keyed.rows>`, insert, insert, `{|` + createRollup + `}`,
}

// A statement that begins with one of these words is an instruction for the history.
const (
	// reconnect starts a new session, which may be in the other database or on another node.
	reconnect = "reconnect"
	// repeat runs an earlier statement again, so that it may find a cached plan.
	repeat = "repeat"
	// elsewhere runs the statement in another session, as the superuser.
	elsewhere = "elsewhere"
	// freezing marks a statement that drops old slices, and must not change any rollup.
	freezing = "freezing"
	// outside marks a statement that cannot run in a transaction block.
	outside = "outside"
)

var statements = []struct {
	weight   int
	template string
}{
	// Reads and writes.
	{14, `<source.query>`},
	{8, `SELECT * FROM <rollup> WHERE <rollup.comparable>`},
	{8, `{SELECT {<pure>|<reader>|<writer>|<test>}(<number>)|SELECT * FROM <lister>(<number>)}`},
	{2, `SELECT {nextval('<sequence>') * 0|<enum.label>::<enum>|<number>::<domain>|to_jsonb(a) FROM <source> a|* FROM <table> FOR UPDATE}`},
	{2, `SELECT {has_table_privilege('<role>', '<relation>', '{SELECT|UPDATE}')|pg_has_role('<role>', '{USAGE|MEMBER}')|current_user}`},
	{10, insert},
	{14, `<target.write> {||RETURNING *}`},
	{3, `INSERT INTO <keyed> <keyed.rows> ON CONFLICT {DO NOTHING|(<keyed.id>) DO UPDATE SET <keyed.n> = excluded.<keyed.n>}`},
	{2, `MERGE INTO <keyed> a USING (VALUES (<number>), (1<number>)) b (x) ON a.<keyed.id> = x
		WHEN MATCHED THEN {DELETE|UPDATE SET <keyed.n> = x} {|WHEN NOT MATCHED THEN INSERT (<keyed.id>) VALUES (x)}`},
	{1, `UPDATE <table> SET <table.id> = <number> WHERE <table.id> = <number>`},
	{1, `TRUNCATE <table> <cascade>`},

	// Sessions.
	{10, `{SET ROLE <role>|SET ROLE <role>|SET ROLE <role>|SET SESSION AUTHORIZATION <role>}`},
	{10, `{RESET ROLE|RESET SESSION AUTHORIZATION; RESET ROLE}`},
	{2, setPath},
	{2, reconnect},
	{14, repeat},
	{3, `outside BEGIN {||ISOLATION LEVEL REPEATABLE READ}; {|||SET LOCAL ROLE <role>;} SAVEPOINT mark`},
	{3, `PREPARE prepared{1|2} AS {<source.query>|<target.write>}`},
	{5, `EXECUTE prepared{1|2}`},
	{1, `CREATE TEMP TABLE <new.keyed> (id int PRIMARY KEY, <columns>)`},
	{2, `elsewhere {<table.write>|REVOKE ALL ON <relation> FROM <grantee> CASCADE|ALTER TABLE <table> ENABLE ROW LEVEL SECURITY|REVOKE <role> FROM <role2>}`},

	// Maintenance and retention.
	{5, `ANALYZE <table> {|; SET ROLE <role>}`},
	{3, `outside VACUUM {||ANALYZE|FULL} <table>`},
	{3, `outside INSERT INTO <series> (<series.id>, <series.ts>) SELECT 100 + {g|g % 2}, timestamptz '{1899-12-01|2023-12-31} 00:00+00' -
		g / 2 * interval '{1 hour|1 hour|8 days}' FROM generate_series(0, 109) g && <series.merge>`},
	// These rows fill over two morsels, and their long index entries are more than one transaction should delete.
	// With a low max_rows they would need thousands of shards.
	{1, `outside CREATE INDEX <new.index> ON <series> (repeat(md5(<series.id>::text), 34)) &&
		[[ALTER TABLE <series> SET (max_rows = 1000000)~<series.owned>]] &&
		INSERT INTO <series> (<series.id>, <series.ts>) SELECT 1000 + g % 60, timestamptz '1899-11-30 00:00+00' - g / 60 * interval '1 hour'
		FROM generate_series(0, 8399) g UNION ALL SELECT 1000, '1899-12-30 00:00+00' && <series.merge> ++
		freezing <series.dropoldest> ++ outside DELETE FROM <series> WHERE <series.id> >= 1000`},
	{3, `outside [[CALL refresh_continuous_aggregate('<rollup>', NULL, NULL)~<rollup.owned>; SELECT read_all('<rollup>')]]`},
	{2, `REFRESH MATERIALIZED VIEW <matview>`},
	{2, `freezing {<series.dropold>|<series.dropoldest>}`},
	// The retention ends up paused, because its job would otherwise drop later rows at an unknown moment.
	{2, `freezing [[ALTER TABLE <series> SET (retention = '100 years', retention_paused = false)~<series.owned>]]
		&& [[VACUUM <series>~<series.purge>]] && [[ALTER TABLE <series> SET (retention_paused = true)~<series.owned>]]`},
	{2, `[[ALTER TABLE <series> SET ({slice = '{2 hours|1 day}'|gc_ttl = '1 hour'|max_rows = {3|500}|partitions = 2, partition_by = '<series.id>'})~<series.owned>]]`},
	{1, `[[ALTER MATERIALIZED VIEW <rollup> SET ({retention = '500 years'|slice = '30 days'})~<rollup.owned>]]`},

	// Tables.
	{2, createSeries},
	{2, `CREATE TABLE <in><new.series> (ts timestamptz NOT NULL, id int, <columns>)
		[[WITH ({tsdb.hypertable, tsdb.chunk_interval = '1 day' {|, tsdb.segmentby = 'id'}|order_by = 'id, ts'})~]]`},
	{2, createKeyed},
	{1, `CREATE TABLE <in>{<new.keyed> (LIKE <keyed> INCLUDING ALL)|<new.series> AS SELECT <series.ts>, <series.id>, <series.payload> FROM <series>}`},
	{3, `ALTER TABLE <table> ADD {<new.n> {int|int DEFAULT <default>|<domain>}|<new.s> text DEFAULT <text>|<new.e> <enum> DEFAULT <enum.label>|
		<new.g> int GENERATED ALWAYS AS (<table.value>) STORED}`},
	{2, `ALTER TABLE <table> DROP <table.payload> <cascade>`},
	{3, `ALTER TABLE <table> ALTER {<table.n> {SET DEFAULT <default>|DROP DEFAULT|SET NOT NULL|DROP NOT NULL|TYPE smallint|TYPE int}|<table.s> TYPE varchar(40)}`},
	{1, `ALTER TABLE <series> ALTER <series.id> {SET|DROP} NOT NULL`},
	{4, `{CREATE UNIQUE INDEX <new.index> ON <series>|outside CREATE UNIQUE INDEX [[CONCURRENTLY~]] <new.index> ON <series>|
		ALTER TABLE <series> ADD CONSTRAINT <new.constraint> UNIQUE} (<series.unique>)`},
	{2, `{CREATE INDEX <new.index> ON <series> (<series.id>, <series.ts> {|DESC})|outside DROP INDEX CONCURRENTLY <index>}`},
	{2, `ALTER TABLE <table> ADD CONSTRAINT <new.constraint> {CHECK (<table.value> <> 1000)|CHECK (<table.check>) NOT VALID|CHECK (<table.e1> <> <table.label>)}`},
	{2, `ALTER TABLE <series> ADD CONSTRAINT <new.constraint> FOREIGN KEY (<series.n>) REFERENCES <keyed>
		{|ON DELETE CASCADE|ON DELETE SET NULL ON UPDATE CASCADE|DEFERRABLE INITIALLY DEFERRED} NOT VALID`},
	{1, `ALTER TABLE <table> {DROP CONSTRAINT <table.constraint>|RENAME CONSTRAINT <table.constraint> TO <new.constraint>}`},
	{3, `CREATE {INDEX <new.index> ON <table> ({<table.column>|(<table.value>)|<table.s>, <table.ts>}) {||WHERE <table.check>}|
		INDEX <new.index> ON <matview> (<matview.column>)}`},

	// Views and rollups.
	{5, `CREATE {|OR REPLACE} VIEW <in><new.view> AS {<source.query>|<source.query>|SELECT * FROM <rollup> WHERE <rollup.recent>|
		SELECT * FROM <target> WHERE <target.check> WITH CHECK OPTION}`},
	{2, `CREATE MATERIALIZED VIEW <in><new.matview> AS <source.query>`},
	{4, createRollup},
	{2, `[[~<rollup.owned>;]] <continuous> SELECT time_bucket('1 day', <rollup.ts>) AS ts, sum(<rollup.n>)::int AS n FROM <rollup> GROUP BY 1 <readable>`},

	// Types and sequences.
	{1, createEnum},
	{2, `outside ALTER TYPE <enum> {ADD VALUE 'label<number>' {|BEFORE <enum.label>}|RENAME VALUE <enum.label> TO '{red|label<number>}'}`},
	{2, `CREATE DOMAIN <in><new.domain> AS int {|DEFAULT <default>} {|CHECK (VALUE <> 1000)|CHECK (<pure>(VALUE) < 1000)}`},
	{2, `CREATE SEQUENCE <in><new.sequence>`},
	{1, `ALTER SEQUENCE <sequence> OWNED BY {NONE|<table>.<table.n>}`},

	// Functions, triggers and policies.
	{2, createPure},
	{1, `CREATE OR REPLACE FUNCTION <pure>(x int) RETURNS int IMMUTABLE RETURN x % 3 + <number>`},
	{2, `CREATE FUNCTION <in><new.test>(x int) RETURNS bool STABLE {RETURN x > <number>|LANGUAGE plpgsql AS 'BEGIN RETURN x <> <number>; END'}`},
	{4, `CREATE {|OR REPLACE} FUNCTION <in><new.reader>(x int) RETURNS int STABLE <secure> {
		RETURN (SELECT count(*) FROM <table> WHERE <table.value> >= x)|
		BEGIN ATOMIC SELECT max(<table.value>) FROM <table> WHERE <table.check>; END|
		LANGUAGE sql AS $$ SELECT count(*)::int FROM <table> WHERE <table.n> <> x $$|
		LANGUAGE plpgsql AS $$ BEGIN RETURN (SELECT min(<table.n>) + x FROM <table>); END $$}`},
	{3, `CREATE FUNCTION <in><new.writer>(x int) RETURNS int <secure> {BEGIN ATOMIC <target.write>; SELECT x; END|
		LANGUAGE plpgsql AS $$ BEGIN <target.write>; RETURN x; {|EXCEPTION WHEN OTHERS THEN IF SQLSTATE LIKE 'XX%' THEN RAISE; END IF; RETURN -1;} END $$}`},
	{2, `CREATE FUNCTION <in><new.lister>(x int) RETURNS {SETOF <source> STABLE <secure> LANGUAGE sql AS $$ SELECT * FROM <source> $$|
		TABLE (y int) STABLE <secure> BEGIN ATOMIC SELECT <source.value> FROM <source>; END}`},
	{2, `CREATE OR REPLACE FUNCTION <schema>.plus(int, int) RETURNS int {|STRICT} {RETURN $1 + $2|LANGUAGE plpgsql AS 'BEGIN RETURN $1 + $2; END'};
		CREATE OR REPLACE AGGREGATE <schema>.total(int) (SFUNC = <schema>.plus, STYPE = int {|, INITCOND = '1'} {|, FINALFUNC = <pure>}) &&
		SELECT {<schema>.total({|DISTINCT} <table.n>)|<schema>.total(<table.n>) OVER (ORDER BY <table.n> {|RANGE 1 PRECEDING})} FROM <table>`},
	{1, `ALTER FUNCTION {<reader>|<writer>|<action>} SECURITY {DEFINER|INVOKER}`},
	{5, `CREATE FUNCTION <in><new.action>() RETURNS trigger <secure> LANGUAGE plpgsql AS $$ BEGIN
		IF TG_LEVEL = 'STATEMENT' THEN IF pg_trigger_depth() = 1 AND TG_WHEN = 'AFTER' THEN {NULL|<table2.write>}; END IF; RETURN NULL; END IF;
		IF TG_OP = 'DELETE' THEN RETURN OLD; END IF;
		{NEW.<table.n> := <number>|NEW.<table.s> := current_user|IF NEW.<table.n> > 5 THEN {RETURN NULL|RAISE 'too large'}; END IF}; RETURN NEW; END $$`},
	{7, `CREATE TRIGGER <new.trigger> {{BEFORE|BEFORE|AFTER} {INSERT|UPDATE|INSERT OR UPDATE|UPDATE OF <table.payload>} ON <table> FOR EACH ROW
		{||WHEN ({NEW.<table.n> > 2|<pure>(NEW.<table.n>) > 2|NEW.<table.e1> <> <table.label>})}|
		{BEFORE|AFTER} INSERT OR UPDATE OR DELETE ON <table> FOR EACH ROW|AFTER {INSERT|UPDATE OR DELETE} ON <table>} EXECUTE FUNCTION <action>()`},
	{1, `ALTER TABLE <table> {ENABLE|DISABLE} TRIGGER <table.trigger>`},
	{6, `{|ALTER TABLE <table> ENABLE ROW LEVEL SECURITY;} CREATE POLICY <new.policy> ON <table> {|||AS RESTRICTIVE} {
		{||FOR SELECT|FOR UPDATE|FOR DELETE} TO <grantee> USING (<table.cond>)|USING (true) WITH CHECK (<table.cond>)|FOR INSERT WITH CHECK (<table.cond>)}`},
	{1, `ALTER POLICY <table.policy> ON <table> {TO <role>, <role2>|USING (<table.cond>)}`},
	{2, `ALTER TABLE <table> {ENABLE|DISABLE|FORCE|NO FORCE} ROW LEVEL SECURITY`},

	// Roles and privileges.
	{1, createRole},
	{1, `ALTER ROLE <role> {INHERIT|NOINHERIT|BYPASSRLS|NOBYPASSRLS|SET work_mem = '8MB'|RENAME TO <prefix>role<number>}`},
	{2, `{GRANT {<role>|<role>|pg_read_all_data|pg_write_all_data} TO <role2> {|WITH {ADMIN OPTION|INHERIT FALSE|SET FALSE}}|REVOKE {||SET OPTION FOR} <role> FROM <role2>}`},
	{6, `GRANT {<rights>|<rights>|{SELECT|UPDATE|INSERT} (<relation.column>, <relation.column>)} ON <relation> TO {<grantee>|<role> WITH GRANT OPTION}`},
	{3, `REVOKE {|||GRANT OPTION FOR} <rights> ON <relation> FROM <grantee> <cascade>`},
	{2, `GRANT ALL ON {FUNCTION <function>|SEQUENCE <sequence>|TYPE <type>|SCHEMA <schema>|ALL {TABLES|SEQUENCES} IN SCHEMA <schema>} TO <grantee>`},
	{2, `REVOKE ALL ON {FUNCTION <function>|SEQUENCE <sequence>|TYPE <type>|SCHEMA <schema>|ALL TABLES IN SCHEMA <schema>} FROM {<role>|PUBLIC}`},
	{1, `ALTER DEFAULT PRIVILEGES FOR ROLE <role2> {|IN SCHEMA <schema>, <schema2>} GRANT ALL ON {TABLES|SEQUENCES|FUNCTIONS} TO <grantee>`},
	{5, `ALTER {` + anyObject + `|SCHEMA <schema>} OWNER TO <role>`},
	{2, `{DROP ROLE <role>|REASSIGN OWNED BY <role> TO <role2>|DROP OWNED BY <role> <cascade>|
		REASSIGN OWNED BY <role> TO postgres && DROP OWNED BY <role> && DROP ROLE <role>}`},

	// Renaming and dropping.
	{5, `ALTER {TABLE <series> RENAME TO <new.series>|TABLE <keyed> RENAME TO <new.keyed>|VIEW <view> RENAME TO <new.view>|
		MATERIALIZED VIEW <matview> RENAME TO <new.matview>|<rollupword> <rollup> RENAME TO <new.rollup>|INDEX <index> RENAME TO <new.index>|
		FUNCTION <pure> RENAME TO <new.pure>|FUNCTION <reader> RENAME TO <new.reader>|FUNCTION <action> RENAME TO <new.action>|
		TYPE <enum> RENAME TO <new.enum>|DOMAIN <domain> RENAME TO <new.domain>|SEQUENCE <sequence> RENAME TO <new.sequence>|
		POLICY <table.policy> ON <table> RENAME TO <new.policy>|TRIGGER <table.trigger> ON <table> RENAME TO <new.trigger>}`},
	{4, `ALTER TABLE <relation> RENAME {<relation.id> TO <new.id>|<relation.ts> TO <new.ts>|<relation.n> TO <new.n>|<relation.s> TO <new.s>|<relation.e> TO <new.e>}`},
	{1, `{CREATE SCHEMA|ALTER SCHEMA <schema> RENAME TO} <prefix>schema{1|2|3}`},
	{3, `ALTER {` + anyObject + `} SET SCHEMA <schema>`},
	{1, `COMMENT ON {` + anyObject + `|COLUMN <relation>.<relation.column>} IS <text>`},
	{5, `DROP {` + anyObject + `|INDEX <index>|POLICY <table.policy> ON <table>|TRIGGER <table.trigger> ON <table>|SCHEMA <schema>} {||CASCADE}`},
}

const anyObject = `TABLE <table>|TABLE <table>|VIEW <view>|MATERIALIZED VIEW <matview>|<rollupword> <rollup>|
	FUNCTION <function>|FUNCTION <function>|TYPE <type>|SEQUENCE <sequence>`
