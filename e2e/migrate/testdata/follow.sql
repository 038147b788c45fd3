-- These tables join those of postgres.sql.
ALTER TABLE kinds REPLICA IDENTITY FULL;
ALTER TABLE empty REPLICA IDENTITY FULL;
CREATE TABLE keyed_kinds (LIKE kinds, id serial PRIMARY KEY);
CREATE FUNCTION long() RETURNS text LANGUAGE sql AS $$ SELECT repeat(md5(random()::text) || E'\t"\\\n', 70) $$;
CREATE TABLE documents (id int PRIMARY KEY, rank int UNIQUE, body text, attachment bytea, n int);
ALTER TABLE documents ALTER body SET STORAGE EXTERNAL, ALTER attachment SET STORAGE EXTERNAL;
INSERT INTO documents SELECT i, i, long(), convert_to(long(), 'UTF8'), 0 FROM generate_series(1, 20) i;
CREATE TABLE twins (n int, amount numeric, body text, twice int GENERATED ALWAYS AS (n * 2) STORED);
ALTER TABLE twins REPLICA IDENTITY FULL, ALTER body SET STORAGE EXTERNAL;
INSERT INTO twins SELECT i % 3, round(1, i % 2), repeat('x', 3000) FROM generate_series(1, 20) i;
CREATE TABLE "by ""index"";" ("a'b" text NOT NULL, amount numeric NOT NULL, n int, id int PRIMARY KEY);
CREATE UNIQUE INDEX identity ON "by ""index"";" (amount, "a'b") INCLUDE (n);
ALTER TABLE "by ""index"";" REPLICA IDENTITY USING INDEX identity;
INSERT INTO "by ""index"";" SELECT (ARRAY['', 'NULL', E'{"\\,\t}'])[i % 3 + 1], i, 0, i FROM generate_series(1, 20) i;
CREATE TABLE whole (id int PRIMARY KEY, body text, n int);
ALTER TABLE whole REPLICA IDENTITY FULL, ALTER body SET STORAGE EXTERNAL;
INSERT INTO whole SELECT i, long(), 0 FROM generate_series(1, 20) i;
CREATE TABLE parents (id int PRIMARY KEY);
CREATE TABLE children (id serial PRIMARY KEY, parent int REFERENCES parents ON DELETE CASCADE ON UPDATE CASCADE);
CREATE TABLE nothing ();
ALTER TABLE nothing REPLICA IDENTITY FULL;

-- Each of the following lines is a statement for random transactions. $N becomes a number up to 20.
INSERT INTO kinds SELECT * FROM kinds ORDER BY random() LIMIT 1
DELETE FROM kinds WHERE ctid = (SELECT ctid FROM kinds ORDER BY random() OFFSET 8 LIMIT 1)
UPDATE kinds SET s = $N WHERE ctid = (SELECT ctid FROM kinds ORDER BY random() LIMIT 1)
INSERT INTO keyed_kinds SELECT * FROM kinds ORDER BY random() LIMIT 2
UPDATE keyed_kinds SET s = $N WHERE id % 20 = $N
UPDATE documents SET n = n + 1 WHERE id % 5 = $N % 5
UPDATE documents SET body = long() WHERE id = $N
UPDATE documents SET attachment = NULL WHERE id = $N AND n % 3 = 0
UPDATE documents SET id = -id WHERE id IN ($N, $N); UPDATE documents SET id = (SELECT min(id) + max(id) FROM documents WHERE id < 0) * -1 + id WHERE id < 0
UPDATE documents SET rank = -rank WHERE id IN ($N, $N); UPDATE documents SET rank = (SELECT min(rank) + max(rank) FROM documents WHERE rank < 0) * -1 + rank WHERE rank < 0
INSERT INTO twins VALUES ($N % 3, 1.0, repeat('x', 3000)), (NULL, 1, NULL), (NULL, 1, '')
DELETE FROM twins WHERE ctid IN (SELECT ctid FROM twins ORDER BY random() LIMIT 2)
UPDATE twins SET n = $N % 3 WHERE ctid = (SELECT ctid FROM twins ORDER BY random() LIMIT 1)
UPDATE "by ""index"";" SET amount = round(amount, $N % 3) WHERE id = $N
UPDATE "by ""index"";" SET n = n + 1 WHERE id < $N
UPDATE whole SET n = n + 1 WHERE id = $N
INSERT INTO "Odd 'schema"."a ""b"";" ("Name") VALUES (random()::text)
UPDATE "Odd 'schema"."a ""b"";" SET id = DEFAULT WHERE id > 2 AND id % 20 = $N
INSERT INTO orders (who, amount) VALUES (1, $N)
UPDATE events SET ts = timestamptz '2024-12-21' + $N * interval '1 day' WHERE id = $N
INSERT INTO parents VALUES ($N) ON CONFLICT DO NOTHING; INSERT INTO children (parent) SELECT id FROM parents
DELETE FROM parents WHERE id < $N - 10
DO $$ BEGIN IF $N < 3 THEN TRUNCATE parents CASCADE; END IF; END $$
INSERT INTO nothing SELECT FROM generate_series(1, 2); DELETE FROM nothing WHERE ctid = (SELECT min(ctid) FROM nothing)
SAVEPOINT undone; DELETE FROM documents; ROLLBACK TO undone
