-- TestRollBack runs these statements, one to a line, in a new schema after each restart. @ is the name of that schema.
CREATE VIEW series AS SELECT timestamp '2024-02-01' + i * interval '450 s' AS at, i AS id, i % 3 AS kind FROM generate_series(0, 199) i
CREATE TABLE filled WITH (time_column = '') AS SELECT *, 'note ' || id AS note FROM series
ALTER TABLE filled ADD UNIQUE (id)
CREATE UNLOGGED TABLE unlogged (id int PRIMARY KEY, body text)
INSERT INTO unlogged VALUES (1, repeat('long', 600000)), (2, 'short')

-- A rewrite, whose former storage is kept.
CREATE TABLE rewritten (id int PRIMARY KEY, kind int, tags text[]) WITH (gc_ttl = '1 hour')
INSERT INTO rewritten SELECT id, kind, ARRAY['t' || kind] FROM series
ALTER TABLE rewritten SET (partitions = 2)
CREATE INDEX CONCURRENTLY ON rewritten (kind)
CREATE INDEX ON rewritten USING gin (tags)

-- A queue, whose due index stores nothing.
CREATE TABLE queue (id int PRIMARY KEY, bucket int NOT NULL, at timestamp NOT NULL) WITH (due_column = 'at', due_by = 'bucket')
CREATE INDEX ON queue (bucket, at)
INSERT INTO queue SELECT id, kind, at FROM series

-- Merged slices of the past and of the future.
CREATE TABLE past (at timestamp NOT NULL, id int, kind int NOT NULL, UNIQUE (kind, at)) WITH (origin = '2024-02-01', merge_after = '1 day')
CREATE INDEX ON past (id)
INSERT INTO past TABLE series
CREATE TABLE future (at timestamp NOT NULL, id int, kind int) WITH (origin = '2124-02-01', merge_after = '1 day')
INSERT INTO future SELECT at + interval '100 years', id, kind FROM series
VACUUM past, future, filled

-- Indexes of packed slices, made before and after the packing.
CREATE TABLE packed (at timestamp NOT NULL, id int, kind int) WITH (origin = '2024-02-01')
CREATE INDEX ON packed (id)
INSERT INTO packed SELECT timestamp '2024-02-01' + n * interval '100 ms', n, n % 500 FROM generate_series(1, 2500) AS g (n)
VACUUM packed
CREATE INDEX ON packed (kind)

CREATE TABLE readings (id int PRIMARY KEY, at timestamp NOT NULL, kind int) WITH (time_column = 'at', slice = '1 day')
INSERT INTO readings SELECT id, at, kind FROM series
CREATE MATERIALIZED VIEW hourly WITH (timescaledb.continuous) AS SELECT time_bucket('1 hour', at) AS hour, sum(kind) AS kinds FROM readings GROUP BY 1
CREATE TABLE orders (id int, kind int) PARTITION BY LIST (kind)
CREATE TABLE orders_0 PARTITION OF orders FOR VALUES IN (0)
CREATE TABLE orders_other PARTITION OF orders DEFAULT
INSERT INTO orders SELECT id, kind FROM series
CREATE INDEX ON orders (id)
CREATE TABLE scratch AS TABLE orders
CREATE TABLE undone AS SELECT id, kind FROM series
CREATE TABLE log (n int PRIMARY KEY, note text)
ALTER PUBLICATION everything ADD TABLE log, queue

CREATE ROLE @ LOGIN
GRANT USAGE ON SCHEMA @ TO @
GRANT SELECT ON filled TO @
ALTER TABLE filled ENABLE ROW LEVEL SECURITY
CREATE POLICY few ON filled USING (kind = 1)
-- The previous release would refuse every login if it could not set a stored parameter.
ALTER ROLE postgres SET fasti.count_hidden_rows = off
ALTER DATABASE fasti SET log_statement = 'NONE'
ANALYZE rewritten, past, orders
