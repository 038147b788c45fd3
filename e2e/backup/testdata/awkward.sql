-- The backup in the folder awkward was taken by a release of level 5, while the session that had run
-- this script was open. That release could not restore it. Neither of the two may be changed.
ALTER ROLE postgres RENAME TO admin;
ALTER ROLE admin PASSWORD 'secret';
CREATE ROLE tenant;
CREATE DATABASE metrics OWNER tenant;
\c metrics
SET ROLE tenant;

CREATE TEMP TABLE scratch (a int, b text);
INSERT INTO scratch VALUES (1, 'x');
CREATE TEMP SEQUENCE counter;
CREATE FUNCTION pg_temp.twice(n int) RETURNS int LANGUAGE sql IMMUTABLE RETURN 2 * n;
CREATE FUNCTION pg_temp.pass() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
CREATE DOMAIN small AS int CHECK (pg_temp.twice(VALUE) < 100);
CREATE TABLE leaning (
  id int DEFAULT nextval('counter') CHECK (pg_temp.twice(id) > 0), doubled int GENERATED ALWAYS AS (pg_temp.twice(id)) STORED,
  n small);
INSERT INTO leaning (n) VALUES (4);
CREATE INDEX ON leaning (pg_temp.twice(id));
CREATE TRIGGER pass BEFORE INSERT ON leaning FOR EACH ROW EXECUTE FUNCTION pg_temp.pass();
ALTER TABLE leaning ENABLE ROW LEVEL SECURITY;
CREATE POLICY everybody ON leaning USING (true);
CREATE FUNCTION counted() RETURNS bigint LANGUAGE sql RETURN (SELECT count(*) FROM scratch);
CREATE POLICY listed ON leaning AS RESTRICTIVE USING (id > counted());
CREATE VIEW counts AS SELECT counted();
CREATE MATERIALIZED VIEW counted_once AS SELECT counted();
CREATE FUNCTION doubled(n int) RETURNS int LANGUAGE sql IMMUTABLE RETURN pg_temp.twice(n);

CREATE TABLE m (ts timestamptz NOT NULL, v int);
INSERT INTO m VALUES ('2024-01-01 12:00+00', 7);
CREATE MATERIALIZED VIEW daily WITH (timescaledb.continuous) AS SELECT time_bucket('1 day', ts), sum(v) FROM m GROUP BY 1;
CREATE MATERIALIZED VIEW daily_doubled WITH (timescaledb.continuous) AS SELECT time_bucket('1 day', ts), sum(doubled(v)) FROM m GROUP BY 1;
SELECT count(*) FROM drop_chunks('m', timestamptz '2024-02-01');

CREATE TABLE watched (r regclass PRIMARY KEY);
INSERT INTO watched VALUES ('scratch'), ('counter'), ('m');

CREATE DOMAIN code AS text;
CREATE TABLE coded AS SELECT 'a'::text AS k;
CREATE INDEX broken ON coded (lower(k::code));
CREATE INDEX sound ON coded (upper(k));
DROP DOMAIN code;
CREATE MATERIALIZED VIEW words AS SELECT 'a' AS k;
CREATE INDEX of_words ON words (upper(k));

CREATE TABLE long AS SELECT to_jsonb(repeat(chr(1), 12000000)) AS doc;
