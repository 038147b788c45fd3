-- The row key of these tables is a unique index. The first has 100 old slices, and the second one slice that overflows.
CREATE VIEW series AS SELECT timestamp '2024-02-01' + i * interval '450 s' AS at, i AS id, i % 3 AS kind FROM generate_series(0, 199) i;
CREATE TABLE merged (at timestamp NOT NULL, id int, kind int NOT NULL, CONSTRAINT once UNIQUE (kind, at)) WITH (origin = '2024-02-01', merge_after = '1 day');
CREATE INDEX ON merged (id);
INSERT INTO merged TABLE series;
CREATE TABLE closed (at timestamp NOT NULL, id int, kind int NOT NULL) WITH (origin = '2024-02-01', slice = '7 days', max_rows = 80);
CREATE UNIQUE INDEX ON closed (kind, at);
INSERT INTO closed SELECT * FROM series WHERE id < 100;
-- This primary key is stored in another order than it was declared in.
CREATE TABLE reordered (at timestamp, id int, kind int, PRIMARY KEY (at, kind)) WITH (slice = '7 days');
CREATE INDEX ON reordered (kind, at DESC);
INSERT INTO reordered TABLE series;
VACUUM FULL merged, closed, reordered;

-- Two queues, of which the second is sliced.
CREATE TABLE queue (id int PRIMARY KEY, bucket int NOT NULL, at timestamptz NOT NULL) WITH (due_column = 'at', due_by = 'bucket');
CREATE INDEX ON queue (bucket, at);
INSERT INTO queue SELECT id, kind, at AT TIME ZONE 'UTC' FROM series;
CREATE TABLE timers (LIKE queue, PRIMARY KEY (id, at)) WITH (time_column = 'at', slice = '6 hours', due_column = 'at', due_by = 'bucket');
CREATE INDEX ON timers (bucket, at);
INSERT INTO timers TABLE queue;

CREATE TABLE published (id int PRIMARY KEY, note text);
CREATE PUBLICATION everything FOR TABLE published;
SELECT pg_create_logical_replication_slot('unread', 'pgoutput');
INSERT INTO published VALUES (1, 'first'), (2, 'second');

\ir ../release10/data.sql
