-- One of each thing that cluster level 4 has added to the stored data.
SET TIME ZONE 'UTC';
CREATE TABLE cpu (ts timestamptz NOT NULL, host int, usage float8);
SELECT create_hypertable('cpu', 'ts', chunk_time_interval => interval '1 day');
CREATE INDEX ON cpu (host, ts);
INSERT INTO cpu SELECT timestamptz '2024-01-01' + i / 20 * interval '5 min', i % 20, i % 97 FROM generate_series(0, 17279) i;
VACUUM cpu;
DELETE FROM cpu WHERE host = 3 AND ts >= '2024-01-03 12:00';

CREATE MATERIALIZED VIEW hourly WITH (timescaledb.continuous) AS
SELECT time_bucket('1 hour', ts) AS hour, host, sum(usage), stats_agg(usage) AS stats, counter_agg(ts, usage) AS counter,
       time_weight('LOCF', ts, usage) AS weight
FROM cpu GROUP BY 1, 2;
-- The first day now exists only in the continuous aggregate.
SELECT drop_chunks('cpu', older_than => timestamptz '2024-01-02');
INSERT INTO cpu VALUES ('2024-01-02 10:01', 1, 1000);

CREATE MATERIALIZED VIEW hosts AS SELECT host, count(*) FROM cpu GROUP BY host;
SELECT add_retention_policy('cpu', interval '200 years');
SELECT add_continuous_aggregate_policy('hourly', NULL, interval '1 hour', interval '2 hours');
