CREATE DATABASE metrics;
\c metrics
-- The key chooses the time column, which a retention or a continuous aggregate then fixes.
CREATE TABLE retained (installed timestamptz NOT NULL, "a,b" int, ts timestamptz, CONSTRAINT own_name PRIMARY KEY ("a,b", ts))
  WITH (retention = '30 days');
INSERT INTO retained VALUES ('2020-01-01', 1, now());
CREATE TABLE by_day (day date PRIMARY KEY) WITH (retention = '30 days');
CREATE TABLE m (installed timestamptz NOT NULL, device int, ts timestamptz, PRIMARY KEY (device, ts));
INSERT INTO m VALUES ('2020-01-01', 1, '2024-01-01 12:00+00');
CREATE TABLE guessed (installed timestamptz NOT NULL, ts timestamptz PRIMARY KEY);
CREATE TABLE named (id int PRIMARY KEY, ts timestamptz) WITH (time_column = 'ts');

CREATE TABLE q (id int PRIMARY KEY, due timestamptz, expires timestamptz) WITH (due_column = 'due', ttl_column = 'expires');
ALTER TABLE q RENAME TO jobs;
CREATE TABLE q (id int PRIMARY KEY, due timestamptz) WITH (due_column = 'due');

CREATE TABLE devices (id int PRIMARY KEY, name text, bought timestamptz);
INSERT INTO devices VALUES (1, 'pump');
CREATE TABLE prices (id int PRIMARY KEY, r int);
INSERT INTO prices VALUES (1, 2);
CREATE MATERIALIZED VIEW rate AS SELECT r FROM prices GROUP BY id;
CREATE MATERIALIZED VIEW by_device WITH (timescaledb.continuous) AS
  SELECT time_bucket('1 day', ts), d.name, count(*) FROM m JOIN devices d ON d.id = device GROUP BY 1, d.id;
CREATE MATERIALIZED VIEW rated WITH (timescaledb.continuous) AS SELECT time_bucket('1 day', ts), sum(r) FROM m, rate GROUP BY 1;
-- Its owner may not read its source.
CREATE ROLE former;
CREATE MATERIALIZED VIEW orphaned WITH (timescaledb.continuous) AS SELECT time_bucket('1 day', ts), count(*) FROM m GROUP BY 1;
SELECT count(*) FROM drop_chunks('m', timestamptz '2024-02-01');
ALTER MATERIALIZED VIEW orphaned OWNER TO former;

-- A new continuous aggregate would be refused after these changes.
CREATE DOMAIN small AS int;
CREATE TABLE events (ts timestamptz NOT NULL, v int, expires timestamptz);
INSERT INTO events VALUES ('2024-01-01', 1);
CREATE MATERIALIZED VIEW totals WITH (timescaledb.continuous) AS SELECT time_bucket('1 day', ts), sum(v::small) FROM events GROUP BY 1;
CREATE FUNCTION is_small(n int) RETURNS bool LANGUAGE plpgsql AS 'BEGIN RETURN n < 100; END';
ALTER DOMAIN small ADD CHECK (is_small(VALUE));
ALTER TABLE events SET (ttl_column = 'expires');

-- A dump writes IN as ANY over an array with casts.
CREATE TABLE calls (ts timestamptz NOT NULL, status varchar(9), is_open bool GENERATED ALWAYS AS (status NOT IN ('a', 'b')) STORED);
INSERT INTO calls VALUES ('2024-01-01', 'a');
CREATE INDEX ON calls (ts) WHERE status IN ('a', 'b');
CREATE MATERIALIZED VIEW closed WITH (timescaledb.continuous) AS
  SELECT time_bucket('1 day', ts), count(*) FROM calls WHERE status IN ('a', 'b') GROUP BY 1;

-- Definitions that name an index in a literal.
CREATE TABLE indexed (id int PRIMARY KEY, n int);
CREATE INDEX indexed_n ON indexed (n);
CREATE VIEW index_names AS SELECT 'indexed_n'::regclass AS plain, 'indexed_pkey'::regclass AS key;
CREATE MATERIALIZED VIEW stored_index_name AS SELECT 'indexed_n'::regclass::text AS name;
CREATE FUNCTION index_size() RETURNS int8 RETURN pg_relation_size('indexed_n');
CREATE TABLE index_checks (name text CHECK (name <> 'indexed_pkey'::regclass::text), id oid);
CREATE INDEX CONCURRENTLY a_first_by_name ON index_checks (name) WHERE id <> 'indexed_n'::regclass;
INSERT INTO index_checks DEFAULT VALUES;
