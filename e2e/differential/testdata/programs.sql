-- The tables of programs.txt: queues with few and with many buckets, and rows behind a policy and a barrier.
DO $$ DECLARE buckets int; BEGIN
	FOREACH buckets IN ARRAY ARRAY[4, 1000, 20000] LOOP
		EXECUTE format($sql$
			CREATE TABLE queue%1$s (id int PRIMARY KEY, bucket int, at timestamptz) WITH (due_column = 'at', due_by = 'bucket');
			CREATE INDEX ON queue%1$s (bucket, at);
			INSERT INTO queue%1$s SELECT i, i %% %1$s, timestamptz '2025-01-01Z' + i * interval '1 s' FROM generate_series(1, 20000) i$sql$, buckets);
	END LOOP;
END $$;
CREATE TABLE people (id int PRIMARY KEY, active bool, level int);
INSERT INTO people SELECT i, i % 5 > 0, i % 4 FROM generate_series(1, 5000) i;
CREATE VIEW active_people WITH (security_barrier) AS SELECT * FROM people WHERE active;
ALTER TABLE people ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON people USING (active);
CREATE TABLE mentions (id int PRIMARY KEY, kind text, ref text);
INSERT INTO mentions VALUES (1, 'person', '1'), (2, 'file', 'a.txt'), (3, 'person', '5'), (4, 'person', '12');
CREATE ROLE program;
GRANT ALL ON ALL TABLES IN SCHEMA public TO program;
ANALYZE;
SET fasti.count_hidden_rows = on;
SET ROLE program;
