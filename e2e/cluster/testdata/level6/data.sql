-- What level 6 added to the catalog: a declared time column, a hidden bucket and view options.
CREATE TABLE cpu (ts timestamptz NOT NULL, host int, usage float8);
SELECT create_hypertable('cpu', 'ts', chunk_time_interval => interval '1 day');
INSERT INTO cpu SELECT timestamptz '2024-01-01Z' + g * interval '1 minute', g % 4, g % 10 FROM generate_series(0, 5759) g;
CREATE MATERIALIZED VIEW daily WITH (timescaledb.continuous) AS SELECT host, sum(usage) FROM cpu GROUP BY time_bucket('1 day', ts), host;
SELECT drop_chunks('cpu', timestamptz '2024-01-02Z');
VACUUM FULL cpu;
CREATE VIEW busy WITH (security_invoker, security_barrier) AS SELECT * FROM cpu WHERE usage > 8;

-- A queue with secondary indexes, and a table whose transactions span several shards.
CREATE TABLE jobs (id int PRIMARY KEY, name text UNIQUE, state text DEFAULT 'ready', attempts int DEFAULT 0);
CREATE INDEX ON jobs (attempts, id) WHERE state = 'ready';
INSERT INTO jobs (id, name) SELECT g, 'job' || g FROM generate_series(1, 500) g;
CREATE TABLE accounts (id int PRIMARY KEY, balance int) WITH (partitions = 4, partition_by = 'id');
INSERT INTO accounts SELECT g, 100 FROM generate_series(1, 20) g;
VACUUM FULL jobs;

-- The nodes are killed after these small commits, so the next start must recover them.
UPDATE cpu SET usage = 100 WHERE ts = '2024-01-03Z';
DELETE FROM cpu WHERE ts = '2024-01-04Z';
INSERT INTO cpu VALUES ('2024-02-01Z', 9, 9);
SELECT format('INSERT INTO jobs (id, name) VALUES (%s, %L)', 500 + g, 'late' || g),
  format('UPDATE jobs SET state = ''taken'', attempts = attempts + 1 WHERE id IN (%s, %s)', g, 500 + g),
  format('UPDATE jobs SET state = ''ready'' WHERE id = %s', 500 + g / 2),
  format('DELETE FROM jobs WHERE id IN (%s, %s); UPDATE accounts SET balance = balance + id %% 2 * 2 - 1', 2 * g, 500 + g / 4)
FROM generate_series(1, 60) g \gexec
INSERT INTO jobs (id, name) VALUES (2, 'job4');
BEGIN;
DELETE FROM jobs;
ROLLBACK;
