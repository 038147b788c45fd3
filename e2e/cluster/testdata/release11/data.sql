-- These tables have 200 old slices of the default width. One slice of crowded has overflowed.
CREATE VIEW series AS SELECT timestamp '2024-02-01' + i * interval '450 s' AS at, i AS id, i % 3 AS kind FROM generate_series(0, 399) i;
CREATE TABLE unkeyed (at timestamp NOT NULL, id int, kind int);
CREATE TABLE keyed (LIKE unkeyed, PRIMARY KEY (kind, at));
CREATE TABLE indexed (LIKE unkeyed);
CREATE INDEX ON indexed (id);
CREATE INDEX ON indexed (kind, at);
CREATE TABLE numbered (LIKE unkeyed);
CREATE UNIQUE INDEX ON numbered (id);
CREATE TABLE crowded (LIKE unkeyed, PRIMARY KEY (id, at)) WITH (max_rows = 10);
INSERT INTO unkeyed TABLE series;
INSERT INTO keyed TABLE series;
INSERT INTO indexed TABLE series;
INSERT INTO numbered TABLE series;
INSERT INTO crowded TABLE series;
INSERT INTO crowded SELECT '2024-02-02', i, 9 FROM generate_series(1000, 1024) i;
VACUUM FULL unkeyed, keyed, indexed, numbered, crowded;

-- These need level 11.
CREATE EXTENSION citext;
CREATE EXTENSION pg_trgm;
CREATE TABLE articles (name citext PRIMARY KEY, body text, words tsvector GENERATED ALWAYS AS (to_tsvector('english', body)) STORED, wanted tsquery);
CREATE INDEX ON articles USING gin (words);
CREATE INDEX ON articles USING gin (body gin_trgm_ops);
INSERT INTO articles (name, body, wanted) SELECT 'Note' || i, (ARRAY['refused connections', 'full disks'])[1 + i % 2], 'disk & !cpu' FROM generate_series(1, 10) i;
CREATE VIEW newer AS SELECT any_value(body), JSON_VALUE('{"a": 5}'::jsonb, '$.a' RETURNING int) AS a FROM articles WHERE name = 'NOTE1';
CREATE TABLE striped (id int PRIMARY KEY) WITH (partitions = 3, partition_by = 'id', partition_stripe = 4);
INSERT INTO striped SELECT generate_series(1, 30);
CREATE TABLE busy (id int PRIMARY KEY, n int, padding text);
INSERT INTO busy SELECT i, i, repeat('x', 900) FROM generate_series(1, 10) i;

\ir ../release10/data.sql
