\ir ../release12/data.sql
\connect fasti

-- That release leaves the due indexes of these queues without entries when it rewrites them.
CREATE TABLE rekeyed (id int PRIMARY KEY, bucket int, at timestamptz, created timestamp NOT NULL) WITH (due_column = 'at', due_by = 'bucket');
CREATE INDEX ON rekeyed (bucket, at);
INSERT INTO rekeyed SELECT id, kind, at AT TIME ZONE 'UTC', '2024-02-01' FROM series;
ALTER TABLE rekeyed DROP CONSTRAINT rekeyed_pkey, ADD PRIMARY KEY (id, created);
CREATE TABLE converted (LIKE rekeyed) WITH (due_column = 'at', due_by = 'bucket');
CREATE INDEX ON converted (bucket, at);
INSERT INTO converted TABLE rekeyed;

CREATE UNLOGGED TABLE wide (id int PRIMARY KEY, body text);
INSERT INTO wide SELECT id, repeat(md5(id::text), 300) FROM series;
COMMENT ON INDEX wide_pkey IS 'by id';
CREATE TABLE future (at timestamp NOT NULL, id int) WITH (origin = '2124-02-01', merge_after = '1 day');
INSERT INTO future SELECT at + interval '100 years', id FROM series;
VACUUM future;
CREATE TABLE dropped (id int PRIMARY KEY);
INSERT INTO dropped SELECT id FROM series;
