-- Only the documents of the teams 1, 2 and 3 have harmless values. The reader is a member of those
-- teams, and only their documents have invoices. #n is the number of documents.
CREATE EXTENSION IF NOT EXISTS citext SCHEMA public;
CREATE TABLE docs (id int PRIMARY KEY, team int, code text, views int, big bigint, ts timestamptz NOT NULL, tag citext, price numeric);
INSERT INTO docs SELECT i, i % 10, CASE WHEN ok THEN (i * 37 % 1009)::text ELSE 'secret ' || i END, CASE WHEN ok THEN 1 + i % 7 ELSE 0 END,
  CASE WHEN ok THEN i * 11 % 97 ELSE 9000000000000000000 END, timestamptz '2024-01-01' + i * interval '20 s',
  (ARRAY['red', 'RED', 'Red', 'blue', 'Blue', 'green', 'GREEN'])[1 + i % 7], (ARRAY[1, 1.0, 1.00, 2, 2.0, 3.5, 3.50])[1 + i / 3 % 7]
  FROM (SELECT i, i % 10 IN (1, 2, 3) AS ok FROM generate_series(1, #n) i) s;
CREATE TABLE members (team int, who text, PRIMARY KEY (team, who));
INSERT INTO members SELECT i, 'user' || i FROM generate_series(1, 3000) i UNION ALL SELECT generate_series(1, 3), 'reader';
CREATE TABLE invoices (doc int, n int, PRIMARY KEY (doc, n));
INSERT INTO invoices SELECT id, n FROM docs, generate_series(1, 25) n WHERE views > 0;
CREATE TABLE banned (doc int PRIMARY KEY);
INSERT INTO banned SELECT id FROM docs WHERE views = 0;
CREATE FUNCTION spy(code text) RETURNS int STABLE LANGUAGE plpgsql AS
  $$ BEGIN IF code LIKE 'secret%' THEN RAISE 'saw %', code; END IF; RETURN length(code); END $$;
CREATE FUNCTION is_mine(team int) RETURNS bool STABLE LANGUAGE plpgsql AS $$ BEGIN RETURN team BETWEEN 1 AND 3; END $$;

CREATE TABLE by_list (LIKE docs INCLUDING ALL);
CREATE POLICY p ON by_list USING (team IN (SELECT team FROM members WHERE who = current_user));
CREATE TABLE by_exists (LIKE docs);
CREATE POLICY p ON by_exists USING (EXISTS (SELECT FROM invoices WHERE doc = id));
CREATE TABLE by_function (LIKE docs INCLUDING ALL);
CREATE POLICY p ON by_function USING (is_mine(team));
CREATE TABLE by_either (LIKE docs INCLUDING ALL);
CREATE POLICY p ON by_either USING (team = 1);
CREATE POLICY q ON by_either USING (team = 2 OR id = 3);
CREATE TABLE by_value (LIKE docs INCLUDING ALL) PARTITION BY RANGE (id);
CREATE TABLE by_value_1 PARTITION OF by_value FOR VALUES FROM (0) TO (40);
CREATE TABLE by_value_2 PARTITION OF by_value DEFAULT;
CREATE POLICY p ON by_value USING (team = (SELECT max(team) FROM members WHERE who = current_user));
DO $$ DECLARE t text; BEGIN
  FOREACH t IN ARRAY ARRAY['by_list', 'by_exists', 'by_function', 'by_either', 'by_value'] LOOP
    EXECUTE format('CREATE INDEX ON %I (team)', t);
    EXECUTE format('INSERT INTO %I TABLE docs', t);
    EXECUTE format('ALTER TABLE %I ENABLE ROW LEVEL SECURITY', t);
  END LOOP;
END $$;
CREATE VIEW joined WITH (security_barrier) AS SELECT d.* FROM docs d JOIN members m ON m.team = d.team WHERE who = current_user;
CREATE VIEW allowed WITH (security_barrier) AS SELECT * FROM docs WHERE NOT EXISTS (SELECT FROM banned WHERE doc = id);
CREATE VIEW filtered WITH (security_barrier) AS SELECT * FROM docs WHERE code NOT LIKE 's%';
CREATE VIEW united WITH (security_barrier) AS SELECT * FROM joined WHERE id < 30 UNION ALL SELECT * FROM allowed WHERE id >= 30;

CREATE SEQUENCE north START 1000;
CREATE SEQUENCE south START 5000;
CREATE TABLE tickets (id int PRIMARY KEY, a serial, b serial);
INSERT INTO tickets SELECT generate_series(1, 60);
SELECT nextval('north'), nextval('south');
GRANT ALL ON ALL TABLES IN SCHEMA traps TO reader;
GRANT ALL ON ALL SEQUENCES IN SCHEMA traps TO reader;
GRANT USAGE ON SCHEMA traps TO reader;
