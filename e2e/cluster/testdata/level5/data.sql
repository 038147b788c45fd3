CREATE DOMAIN quantity AS int DEFAULT 1 CHECK (VALUE > 0);
CREATE TYPE item AS (name text, n quantity);
CREATE FUNCTION halved(n int, parts int = 2) RETURNS int LANGUAGE sql IMMUTABLE RETURN n / parts;
CREATE TABLE orders (id int PRIMARY KEY, n quantity, items item[], tags text[], doc jsonb, during tstzrange, price numrange, tx xid8);
CREATE INDEX ON orders USING gin (tags);
CREATE INDEX ON orders USING gin (doc jsonb_path_ops);
CREATE INDEX ON orders (halved(id));
CREATE INDEX ON orders (during);
INSERT INTO orders
SELECT g, g, ARRAY[('tea', g)::item], ARRAY['t' || g], jsonb_build_object('k', g),
  tstzrange('2024-01-01Z'::timestamptz + g * interval '1 hour', NULL), numrange(1.50, g + 2), g::text::xid8
FROM generate_series(1, 1000) g;
CREATE FUNCTION double_n() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.n := 2 * NEW.n; RETURN NEW; END $$;
CREATE TRIGGER double_n BEFORE INSERT ON orders FOR EACH ROW WHEN (NEW.id > 0) EXECUTE FUNCTION double_n();
CREATE ROLE clerk;
GRANT SELECT ON orders TO clerk;
ALTER TABLE orders ENABLE ROW LEVEL SECURITY;
CREATE POLICY few ON orders TO clerk USING (id < 4);
CREATE DATABASE second;
\connect second
CREATE TABLE orders (id int PRIMARY KEY);
INSERT INTO orders VALUES (-1);
