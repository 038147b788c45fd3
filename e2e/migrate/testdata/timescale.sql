-- Each paragraph is sent alone, because a refresh cannot run in a transaction.
CREATE TABLE readings (ts timestamptz NOT NULL, sensor int, value float8);
SELECT create_hypertable('readings', 'ts', 'sensor', 2, chunk_time_interval => interval '1 day');
INSERT INTO readings SELECT timestamptz '2024-03-25 00:00+00' + i * interval '5 min', i % 3, i FROM generate_series(0, 5000) i;
ALTER TABLE readings SET (timescaledb.compress, timescaledb.compress_segmentby = 'sensor', timescaledb.compress_orderby = 'value, ts DESC');
CREATE TABLE ticks (at int, n int, PRIMARY KEY (n, at));
SELECT create_hypertable('ticks', 'at', chunk_time_interval => 100, associated_schema_name => 'public');
CREATE FUNCTION tick_now() RETURNS int STABLE LANGUAGE sql AS 'SELECT extract(epoch FROM now())::int';
SELECT set_integer_now_func('ticks', 'tick_now');
INSERT INTO ticks SELECT i, i % 2 FROM generate_series(-200, 500) i;
CREATE TABLE sales (day date NOT NULL, amount numeric);
SELECT create_hypertable('sales', 'day', chunk_time_interval => interval '20 days');
INSERT INTO sales SELECT date '2023-01-01' + i, i FROM generate_series(0, 200) i;

CREATE MATERIALIZED VIEW hourly WITH (timescaledb.continuous) AS
SELECT time_bucket('1 hour', ts) AS hour, sensor, sum(value) AS total, last(value, ts) FROM readings GROUP BY 1, 2;

CREATE MATERIALIZED VIEW daily WITH (timescaledb.continuous) AS SELECT time_bucket('1 day', hour) AS day, sum(total) FROM hourly GROUP BY 1;

CREATE MATERIALIZED VIEW berlin WITH (timescaledb.continuous, timescaledb.materialized_only = false) AS
SELECT time_bucket('1 day', ts, 'Europe/Berlin') AS day, count(*) FROM readings GROUP BY 1;

CREATE MATERIALIZED VIEW tick_counts WITH (timescaledb.continuous) AS SELECT time_bucket(30, at), count(*) FROM ticks GROUP BY 1;

CREATE MATERIALIZED VIEW monthly WITH (timescaledb.continuous) AS SELECT time_bucket('1 month', day) AS month, sum(amount) FROM sales GROUP BY 1;

ALTER MATERIALIZED VIEW berlin RENAME count TO "Rows";
CREATE VIEW best AS SELECT max(sum) FROM daily;
GRANT SELECT ON hourly, ticks TO PUBLIC;
SELECT drop_chunks('readings', timestamptz '2024-04-02 00:00+00');
SELECT drop_chunks('hourly', timestamptz '2024-04-01 00:00+00');
SELECT drop_chunks('ticks', 100);
SELECT drop_chunks('sales', older_than => date '2023-06-01', newer_than => date '2023-02-10');
SELECT compress_chunk(c) FROM show_chunks('readings', timestamptz '2024-04-08 00:00+00') c;
-- One late row among expired buckets.
INSERT INTO readings VALUES ('2024-04-01 10:00+00', 1, 0.5);
SELECT alter_job(add_retention_policy('readings', interval '50 years'), scheduled => false);
SELECT add_retention_policy('daily', interval '90 years');
SELECT add_compression_policy('readings', interval '40 years');
SELECT add_continuous_aggregate_policy('hourly', interval '1 day', NULL, interval '1 hour', initial_start => '2024-01-01 00:00+00', timezone => 'Europe/Berlin');
CREATE PROCEDURE tidy(id int, config jsonb) LANGUAGE sql AS 'SELECT 1';
SELECT add_job('tidy', '1 day', config => '{"note": "it''s"}');
-- This retention would drop every row, but it is put off.
SELECT alter_job(add_retention_policy('sales', interval '1 day'), next_start => '2100-01-01');
CREATE TABLE audit (ref text PRIMARY KEY);
CREATE FUNCTION time_of(text) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN RETURN split_part($1, '-', 1); END $$;
SELECT create_hypertable('audit', 'ref', chunk_time_interval => 100, time_partitioning_func => 'time_of');
INSERT INTO audit VALUES ('150-a'), ('950-b');
