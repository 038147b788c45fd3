-- What TestDump dumps: everything that a dump can hold.
CREATE SCHEMA app;
CREATE TYPE mood AS ENUM ('sad', 'ok', 'happy');
CREATE TABLE people (
    id serial PRIMARY KEY, name text NOT NULL, born date, m mood DEFAULT 'ok', tags text[], extra jsonb,
    price numeric(10, 2) CHECK (price >= 0), twice numeric GENERATED ALWAYS AS (price * 2) STORED, UNIQUE (name, born)
);
CREATE TABLE app.m (ts timestamptz NOT NULL, host text, v float8, n int GENERATED ALWAYS AS IDENTITY);
CREATE INDEX ON app.m (host, ts DESC);
CREATE INDEX lower_name ON people (lower(name)) WHERE born IS NOT NULL;
CREATE SEQUENCE sq INCREMENT 5 START 100 CYCLE MAXVALUE 1000;
CREATE TABLE pets (
    owner int REFERENCES people ON DELETE CASCADE, name text, born date, parent int, id int PRIMARY KEY,
    CONSTRAINT like_owner FOREIGN KEY (name, born) REFERENCES people (name, born) MATCH FULL ON UPDATE SET NULL DEFERRABLE INITIALLY DEFERRED
);
ALTER TABLE pets ADD FOREIGN KEY (parent) REFERENCES pets NOT VALID;
COMMENT ON TABLE people IS 'who''s here';
COMMENT ON COLUMN people.name IS 'their name';
GRANT SELECT ON people TO reader;
INSERT INTO people (name, born, tags, extra, price) VALUES
    ('Ann', '2000-01-02', '{a,"b c"}', '{"x": 1}', 1.50), ('Bob', NULL, NULL, NULL, NULL), (E'tab\there\\n', 'infinity', '{}', '[]', 0);
INSERT INTO pets VALUES (1, 'Ann', '2000-01-02', 2, 1), (2, NULL, NULL, NULL, 2);
INSERT INTO app.m (ts, host, v) SELECT '2026-01-01Z'::timestamptz + g * interval '1 min', 'h' || g % 3, g / 7.0 FROM generate_series(1, 1000) g;
SELECT nextval('sq'), nextval('sq');

SET search_path = app, public;
CREATE VIEW v1 AS SELECT p.name, m.v FROM people p JOIN m ON m.n = p.id WHERE p.m = 'ok' AND p.m <> 'sad'::mood AND p.name IN (SELECT host FROM m);
CREATE VIEW v2 AS SELECT * FROM v1;
CREATE VIEW v3 (x, y) AS VALUES (1, 'a'), (2, 'b');
CREATE VIEW v4 (one, two) AS SELECT count(*), max(name) FROM people UNION ALL SELECT 1, 'x';
CREATE TABLE c (a int DEFAULT nextval('sq'), b mood[] DEFAULT '{ok}', c mood DEFAULT 'ok', CHECK (c <> 'sad'::mood), d timestamptz DEFAULT now());
CREATE INDEX ON c ((c = 'ok'::mood)) WHERE c <> 'sad';
CREATE VIEW v5 AS SELECT p.*, a FROM people p JOIN c ON id = a;

-- Views follow their tables.
ALTER TABLE people RENAME COLUMN name TO full_name;
ALTER TABLE people ADD COLUMN name int;
ALTER TABLE m RENAME TO metrics;
ALTER TYPE mood RENAME TO temper;

-- Materialized views are restored by refreshing them, each after those that it reads.
CREATE MATERIALIZED VIEW z_hosts (host, readings) AS SELECT host, count(*) FROM metrics GROUP BY host;
CREATE UNIQUE INDEX ON z_hosts (host);
CREATE VIEW v6 AS SELECT * FROM z_hosts;
CREATE MATERIALIZED VIEW a_total AS SELECT sum(readings), 'ok'::temper AS temper FROM v6;
CREATE MATERIALIZED VIEW unfilled AS SELECT id FROM people WITH NO DATA;
COMMENT ON MATERIALIZED VIEW a_total IS 'all readings';
GRANT SELECT ON a_total TO reader;

-- Triggers are restored after the rows, so they do not fire again.
CREATE TABLE audited (id int PRIMARY KEY, version int);
CREATE FUNCTION count_version() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.version := coalesce(NEW.version, 0) + 1; RETURN NEW; END $$;
CREATE TRIGGER count_version BEFORE INSERT OR UPDATE OF id ON audited FOR EACH ROW WHEN (NEW.id > 0) EXECUTE FUNCTION count_version('it''s', 2);
CREATE TRIGGER changed AFTER UPDATE ON audited REFERENCING OLD TABLE o FOR EACH ROW WHEN (OLD.* IS DISTINCT FROM NEW.*) EXECUTE FUNCTION count_version();
CREATE CONSTRAINT TRIGGER late AFTER INSERT ON audited INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION count_version();
ALTER TABLE audited DISABLE TRIGGER changed, ENABLE ALWAYS TRIGGER late;
COMMENT ON TRIGGER changed ON audited IS 'unused';
CREATE VIEW audited_ids AS SELECT id FROM audited;
CREATE TRIGGER instead INSTEAD OF DELETE ON audited_ids FOR EACH ROW EXECUTE FUNCTION count_version();
INSERT INTO audited VALUES (1);
CREATE TABLE tagged (id int, doc jsonb, tags text[]);
INSERT INTO tagged VALUES (1, '{"a": 1}', '{x}');
CREATE INDEX ON tagged USING gin (doc jsonb_path_ops, tags) WITH (fastupdate = off);
ALTER TABLE tagged ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
CREATE POLICY known ON tagged USING (id IN (SELECT id FROM people)) WITH CHECK (doc ? 'a');
CREATE POLICY small ON tagged AS RESTRICTIVE FOR DELETE USING (id < 5);
COMMENT ON POLICY small ON tagged IS 'keeps the rest';

-- Functions are restored before what calls them, and after the types and tables that they need.
CREATE FUNCTION is_ok(t temper, lenient bool = false) RETURNS bool LANGUAGE sql IMMUTABLE AS $$ SELECT t = 'ok' OR lenient $$;
CREATE FUNCTION is_ok(n int) RETURNS bool LANGUAGE sql IMMUTABLE STRICT RETURN n > 0;
CREATE FUNCTION all_pets(OUT total bigint, OUT newest int) BEGIN ATOMIC SELECT count(*), 1 FROM pets; END;
CREATE PROCEDURE greet(INOUT who text) LANGUAGE plpgsql SECURITY DEFINER SET search_path = app, public AS $$ BEGIN who := 'hi ' || who; END $$;
CREATE TABLE checked (n int CHECK (is_ok(n)), t temper, ok bool DEFAULT is_ok(1));
CREATE INDEX ON checked (n) WHERE is_ok(t);
CREATE VIEW v7 AS SELECT is_ok(t, lenient => true), total FROM checked, all_pets();
COMMENT ON FUNCTION is_ok(int) IS 'positive';
REVOKE EXECUTE ON PROCEDURE greet FROM PUBLIC;
GRANT EXECUTE ON PROCEDURE greet TO reader;
