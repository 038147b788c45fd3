-- The contents of the fixtures: each kind of object that format 1 stores.
CREATE ROLE reader LOGIN PASSWORD 'only a test';
CREATE ROLE team;
GRANT team TO reader;
ALTER ROLE reader SET statement_timeout = '1min';
CREATE SCHEMA shop;
CREATE TYPE shop.stage AS ENUM ('new', 'paid', 'sent');
CREATE SEQUENCE shop.tickets START 100 INCREMENT 10;
SELECT nextval('shop.tickets'), nextval('shop.tickets');

CREATE TABLE shop.customers (id serial PRIMARY KEY, email text NOT NULL UNIQUE, tags text[], profile jsonb);
INSERT INTO shop.customers (email, tags, profile)
  SELECT 'c' || i || '@example.com', ARRAY['t' || i % 3], jsonb_build_object('n', i) FROM generate_series(1, 50) i;
CREATE INDEX customers_upper ON shop.customers (upper(email));
CREATE TABLE shop.orders (
  id int8 GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  customer int NOT NULL REFERENCES shop.customers ON DELETE CASCADE,
  stage shop.stage DEFAULT 'new',
  total numeric(10, 2) CHECK (total >= 0)
);
CREATE INDEX orders_open ON shop.orders (customer) WHERE stage = 'new';
INSERT INTO shop.orders (customer, total) SELECT 1 + i % 50, i * 1.25 FROM generate_series(1, 300) i;
UPDATE shop.orders SET stage = 'paid' WHERE id % 3 = 0;
DELETE FROM shop.customers WHERE id = 7;
CREATE VIEW shop.revenue AS SELECT stage, sum(total) AS total FROM shop.orders GROUP BY stage;
COMMENT ON TABLE shop.orders IS 'one row for each order';
GRANT USAGE ON SCHEMA shop TO team;
GRANT SELECT ON shop.orders TO team;

-- A time-partitioned table with columnar shards, later changes to them, and a shard of plain rows.
CREATE TABLE readings (time timestamptz NOT NULL, host text NOT NULL, value float8, PRIMARY KEY (host, time));
SELECT create_hypertable('readings', 'time', chunk_time_interval => interval '1 day');
INSERT INTO readings SELECT timestamptz '2024-01-01 00:00Z' + i * interval '5 minutes', 'h' || i % 4, i / 8.0 FROM generate_series(0, 1999) i;
CREATE INDEX readings_value ON readings (value);
VACUUM FULL readings;
UPDATE readings SET value = -1 WHERE host = 'h1' AND time < '2024-01-01 06:00Z';
DELETE FROM readings WHERE host = 'h2' AND time < '2024-01-01 06:00Z';
INSERT INTO readings VALUES ('2024-03-01 00:00Z', 'late', 0.5);
ALTER TABLE readings ADD COLUMN unit text DEFAULT 'ms';

-- A table without a key, one in hash partitions, and one that was dropped.
CREATE TABLE notes (body text, data bytea, day date);
INSERT INTO notes VALUES (repeat('long ', 5000), '\x00ff', '2024-02-29'), (NULL, NULL, NULL), (NULL, NULL, NULL);
CREATE TABLE counters (k int PRIMARY KEY, n int8) WITH (partitions = 4, partition_by = 'k');
INSERT INTO counters SELECT i, i * i FROM generate_series(1, 100) i;
CREATE TABLE dropped AS SELECT 1 AS a;
DROP TABLE dropped;
