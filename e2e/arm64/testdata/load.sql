-- Packed slices, with floats that are short decimals (cents), that are not (x and y), and that mostly are (mixed).
CREATE TABLE readings (ts timestamptz NOT NULL, id int, host text, cents float8, x float8, y float8, mixed float8, small float4, amount numeric) WITH (slice = '1 day', origin = '2024-01-01', partitions = 4, partition_by = 'host')
CREATE VIEW series AS SELECT timestamptz '2024-01-01Z' + i * interval '100.000037 s' AS ts, i AS id, 'h' || i % 7 AS host, (i * 7919 % 10007) / 100::float8 AS cents, sqrt(i::float8) AS x, (i * 31 % 997 + 1) / 997::float8 AS y, CASE i % 200 WHEN 0 THEN 'NaN' WHEN 1 THEN '-0' WHEN 2 THEN '-Infinity' WHEN 3 THEN 1e300 WHEN 4 THEN 5e-324 WHEN 5 THEN NULL ELSE i / 10::float8 END AS mixed, (i / 7.0)::float4 AS small, round(i / 7.0, 3) AS amount FROM generate_series(1, 3100) i
INSERT INTO readings SELECT * FROM series WHERE id <= 3000
CREATE INDEX ON readings (mixed)
VACUUM readings

-- Hashed keys. Infinity minus infinity is a NaN whose sign depends on the processor.
CREATE TABLE by_float (k float8 PRIMARY KEY, id int) WITH (partitions = 8)
INSERT INTO by_float SELECT x, id FROM series WHERE id <= 300
INSERT INTO by_float SELECT mixed - mixed, 0 FROM series WHERE id = 2
CREATE TABLE by_many (host text, amount numeric, u uuid, id int, PRIMARY KEY (host, amount, u)) WITH (partitions = 8)
INSERT INTO by_many SELECT host, amount, md5(id::text)::uuid, id FROM series WHERE id <= 300
CREATE TABLE hashed (name text, id int) PARTITION BY HASH (name, id)
CREATE TABLE hashed_0 PARTITION OF hashed FOR VALUES WITH (MODULUS 2, REMAINDER 0)
CREATE TABLE hashed_1 PARTITION OF hashed FOR VALUES WITH (MODULUS 2, REMAINDER 1)
INSERT INTO hashed SELECT 'é' || id, id FROM series WHERE id <= 300

-- Stored results of computations.
CREATE TABLE computed (id int PRIMARY KEY, x float8, y float8, span interval GENERATED ALWAYS AS (interval '1 mon 3 days 0.7 s' * x) STORED, tags text[])
CREATE UNIQUE INDEX ON computed ((x * y + x))
CREATE INDEX ON computed ((interval '5 mons 1 s' * y))
CREATE INDEX ON computed ((sin(x) + exp(y) + ln(y) + y ^ 1.7::float8))
CREATE INDEX ON computed USING gin (tags)
INSERT INTO computed (id, x, y, tags) SELECT id, x, y, ARRAY[host] FROM series WHERE id <= 300
CREATE TABLE summaries AS SELECT host, stats_agg(y, x) AS stats, counter_agg(ts, y) AS counter, time_weight('Linear', ts, x) AS linear, time_weight('LOCF', ts, y) AS locf FROM series GROUP BY host

-- These rows stay in the log.
INSERT INTO readings SELECT * FROM series WHERE id > 3000
