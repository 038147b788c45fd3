-- One of everything that a backup has to carry. The fixture in format1 is a backup of this script,
-- so do not change it. Put statements for new features into later.sql.
CREATE ROLE readers;
CREATE ROLE ada LOGIN PASSWORD 'secret' CONNECTION LIMIT 5 IN ROLE readers, pg_monitor;
ALTER ROLE ada SET work_mem = '8MB';
ALTER DATABASE fasti SET timezone = 'Asia/Tokyo';
CREATE SCHEMA shop AUTHORIZATION ada;
GRANT USAGE ON SCHEMA shop TO readers;
GRANT CREATE ON SCHEMA public TO ada;
ALTER DEFAULT PRIVILEGES FOR ROLE ada IN SCHEMA shop GRANT SELECT ON TABLES TO readers;
CREATE TYPE shop.mood AS ENUM ('sad', 'glad');
ALTER TYPE shop.mood ADD VALUE 'calm' BEFORE 'glad';
CREATE SEQUENCE tickets START 100 INCREMENT 5;
SELECT nextval('tickets');
CREATE SEQUENCE unused;

CREATE TABLE shop.customers (
  id serial PRIMARY KEY, gone int, name text NOT NULL UNIQUE, mood shop.mood DEFAULT 'calm', moods shop.mood[],
  shout text GENERATED ALWAYS AS (upper(name)) STORED, boss int REFERENCES shop.customers);
INSERT INTO shop.customers (name, moods, boss) VALUES ('ann', '{sad,glad}', 2), (E'tab\t"new\nline" \\.', NULL, NULL);
ALTER TABLE shop.customers DROP COLUMN gone, ADD COLUMN since date DEFAULT '2020-02-29';
ALTER TABLE shop.customers ADD CONSTRAINT long_name CHECK (length(name) > 5) NOT VALID;
CREATE INDEX calm_names ON shop.customers (lower(name)) WHERE mood = 'calm';
ALTER TABLE shop.customers OWNER TO ada;
GRANT SELECT (name) ON shop.customers TO readers;
COMMENT ON TABLE shop.customers IS 'who buys';
COMMENT ON COLUMN shop.customers.name IS 'it''s unique';

CREATE TABLE orders (
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, customer int REFERENCES shop.customers ON DELETE CASCADE,
  ticket bigint DEFAULT nextval('tickets'), price numeric(8,2), due timestamptz, expires timestamptz)
  WITH (due_column = 'due', ttl_column = 'expires');
INSERT INTO orders (customer, price, expires) VALUES (1, 9.99, NULL), (2, 0.5, '2200-01-01+00'), (2, 1, '2000-01-01+00');
GRANT SELECT, INSERT ON orders TO readers;

CREATE TABLE "odd; ""name""" (b bytea, j jsonb, f float8, r real, i interval, u uuid, n inet, c regclass, t timetz);
INSERT INTO "odd; ""name""" VALUES
  ('\x000a5c', '{"a": [1, null]}', 0.1::float8 + 0.2, 'NaN', '-1 year 2 days -00:00:00.000001', '00000000-0000-0000-0000-000000000001', '10.0.0.1/8', 'orders', '01:02+03');
CREATE TABLE empty (ts timestamptz);
CREATE TABLE edges (ts timestamptz, n int);
INSERT INTO edges VALUES ('-infinity', 1), ('infinity', 2), (NULL, 3), ('0044-03-15 12:00+00 BC', 4), ('294276-12-31 23:59:59+00', 5);
CREATE TABLE days (day date, n int) WITH (time_column = 'day');
INSERT INTO days VALUES ('-infinity', 1), ('infinity', 2), ('5874897-12-31', 3), ('2024-02-29', 4), ('2024-03-01', 5);
CREATE TABLE ticks (at bigint NOT NULL, n int) WITH (time_column = 'at', time_unit = 's', partitions = 3, partition_by = 'n');
INSERT INTO ticks VALUES (-9223372036854775808, 1), (9223372036854775807, 2), (0, 3), (-1, 4), (1700000000, 5);

CREATE TABLE cpu (ts timestamptz NOT NULL, host text, usage float8)
  WITH (slice = '1 day', origin = '2000-01-01 00:00+00', order_by = 'host, ts', gc_ttl = '1 hour');
INSERT INTO cpu SELECT timestamptz '2025-01-01 00:00+00' + i * interval '3 hours', 'h' || i % 2, i FROM generate_series(0, 39) i;
CREATE MATERIALIZED VIEW hourly WITH (timescaledb.continuous) AS
  SELECT time_bucket('6 hours', ts) AS bucket, host, sum(usage) AS total FROM cpu GROUP BY 1, 2;
CREATE MATERIALIZED VIEW daily WITH (timescaledb.continuous) AS
  SELECT time_bucket('1 day', bucket) AS day, sum(total) AS total FROM hourly GROUP BY 1;
SELECT drop_chunks('cpu', timestamptz '2025-01-03 00:00+00');
SELECT alter_job(add_retention_policy('cpu', interval '900 years'), schedule_interval => '7 hours', max_retries => 4);
SELECT add_continuous_aggregate_policy('hourly', interval '3 days', interval '1 hour', interval '20 minutes');

CREATE VIEW spending AS SELECT c.name, c.mood, sum(o.price) FROM shop.customers c JOIN orders o ON o.customer = c.id GROUP BY c.id;
ALTER TABLE orders RENAME COLUMN price TO cost;
CREATE MATERIALIZED VIEW peak AS SELECT host, max(usage) FROM cpu GROUP BY 1;
CREATE UNIQUE INDEX ON peak (host);
CREATE MATERIALIZED VIEW unfilled AS SELECT * FROM spending WITH NO DATA;
INSERT INTO cpu VALUES ('2025-01-06 00:00+00', 'h0', 1000);
