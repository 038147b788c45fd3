CREATE ROLE reader LOGIN;
CREATE TYPE mood AS ENUM ('sad', 'glad');
CREATE DOMAIN quantity AS int CHECK (VALUE > 0);
CREATE TYPE item AS (n quantity, mood mood);
CREATE TABLE customers (id serial PRIMARY KEY, email text UNIQUE, tags text[], profile jsonb, basket item, active daterange, version int);
CREATE INDEX ON customers USING gin (tags);
CREATE FUNCTION count_version() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.version := coalesce(OLD.version, 0) + 1; RETURN NEW; END';
CREATE TRIGGER count_version BEFORE INSERT OR UPDATE ON customers FOR EACH ROW EXECUTE FUNCTION count_version();
INSERT INTO customers (email, tags, profile, basket, active)
  SELECT 'c' || i, ARRAY['t' || i % 4], jsonb_build_object('n', i), (i, 'glad')::item, daterange('2024-01-01', date '2024-01-01' + i) FROM generate_series(1, 40) i;
ALTER TABLE customers ENABLE ROW LEVEL SECURITY;
CREATE POLICY few ON customers TO reader USING (id <= 3);
GRANT SELECT ON customers TO reader;

CREATE TABLE orders (day date, id int, customer int REFERENCES customers, total numeric CHECK (total >= 0), PRIMARY KEY (day, id)) PARTITION BY RANGE (day);
CREATE TABLE orders_january PARTITION OF orders FOR VALUES FROM ('2024-01-01') TO ('2024-02-01');
CREATE TABLE orders_other PARTITION OF orders DEFAULT;
INSERT INTO orders SELECT date '2024-01-25' + i % 10, i, 1 + i % 40, i * 1.25 FROM generate_series(1, 200) i;
CREATE VIEW spending AS SELECT customer, sum(total) AS total FROM orders GROUP BY 1;
CREATE MATERIALIZED VIEW best AS SELECT * FROM spending ORDER BY total DESC LIMIT 3;

CREATE TABLE readings (host text, at timestamp, usage float8, PRIMARY KEY (host, at)) WITH (slice = '1 day', partitions = 2, partition_by = 'host');
INSERT INTO readings SELECT 'h' || i % 5, timestamp '2024-01-01' + i * interval '3 min', i % 97 FROM generate_series(0, 1499) i;
CREATE TABLE events (at timestamp NOT NULL, kind int, note text) WITH (slice = '1 day');
ALTER TABLE events SET (timescaledb.compress, timescaledb.compress_segmentby = 'kind');
INSERT INTO events SELECT timestamp '2024-01-01' + i * interval '5 min', i % 3, 'n' || i % 7 FROM generate_series(0, 999) i;
VACUUM FULL readings;
VACUUM FULL events;
CREATE MATERIALIZED VIEW daily WITH (timescaledb.continuous) AS SELECT time_bucket('1 day', at) AS day, host, sum(usage) AS total FROM readings GROUP BY 1, 2;
CREATE PROCEDURE tidy(job int, config jsonb) LANGUAGE sql AS 'SELECT 1';
SELECT add_job('tidy', '1 day', '{"all": true}');
SELECT alter_job(job_id, scheduled => false) FROM timescaledb_information.jobs;

CREATE TABLE messages (id int PRIMARY KEY, topic text, at timestamptz, until timestamptz) WITH (due_column = 'at', due_by = 'topic', ttl_column = 'until');
CREATE INDEX ON messages (topic, at);
INSERT INTO messages SELECT i, 'old', '2024-01-01 00:00Z', '2200-01-01 00:00Z' FROM generate_series(1, 300) i;

CREATE DATABASE other;
\c other
CREATE TABLE notes AS SELECT i, 'note ' || i AS body FROM generate_series(1, 9) i;
