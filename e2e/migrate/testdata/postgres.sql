CREATE ROLE reader;
CREATE ROLE "App Owner" LOGIN PASSWORD 'owner secret' IN ROLE reader;
CREATE ROLE trusted LOGIN;
CREATE SCHEMA "Odd 'schema" AUTHORIZATION "App Owner";
ALTER ROLE "App Owner" SET search_path = "Odd 'schema", public;
ALTER DATABASE objects SET timezone = 'Asia/Tokyo';
ALTER DATABASE objects SET extra_float_digits = -3;
REVOKE TEMP ON DATABASE objects FROM PUBLIC;
CREATE EXTENSION pgcrypto;

CREATE TYPE mood AS ENUM ('sad', 'glad');
CREATE TYPE pair AS (a int, b text);
CREATE DOMAIN percent AS float8 CHECK (VALUE <= 100);
CREATE TABLE kinds (b bool, s int2, r float4, d float8, n numeric, t text, c char(4), y bytea, u uuid, day date, clock time, zoned timetz,
  ts timestamp, tz timestamptz, i interval, j json, jb jsonb, path jsonpath, ip inet, net cidr, bits varbit, m mood[], p pair, pc percent,
  span tstzrange, nums numrange, grid int[], class regclass);
INSERT INTO kinds VALUES (true, -32768, 1.1e-40, 0.1::float8 + 0.2, 1.500, E'a\tb\nc\\.\r\b\x01 é😀', 'x', '\x00ff', gen_random_uuid(), '0044-03-15 BC', '24:00',
  '01:02:03.5+05:45', '2024-01-01 00:00:00.000001', '1890-01-01 00:00+00', '-1 year 2 days -00:00:00.5', '{"b":  1, "b": 2}', '{"bb": 1.0, "c": [1e3, "\u00e9\n"]}',
  '$.a[*] ? (@ > 1)', '::ffff:1.2.3.4/120', '10/8', '101', '{sad,NULL}', (1, 'a "b",'), 5, '[2024-01-01,)', '(1.0,2.50]', '[0:1][1:1]={{1},{NULL}}', 'kinds');
INSERT INTO kinds (r, d, n, t, ts, tz, day, span) VALUES ('NaN', '-0', 'NaN', '', 'infinity', '-infinity', 'infinity', 'empty'), ('-inf', 1e23, 'Infinity', '\.', NULL, NULL, NULL, NULL);
INSERT INTO kinds SELECT FROM generate_series(1, 2);

CREATE TABLE "Odd 'schema"."a ""b"";" (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, gone int, "Name" text UNIQUE, twice int GENERATED ALWAYS AS (id * 2) STORED);
ALTER TABLE "Odd 'schema"."a ""b"";" OWNER TO "App Owner", DROP gone;
INSERT INTO "Odd 'schema"."a ""b"";" ("Name") VALUES ('ada'), ('bob');
CREATE TABLE orders (id serial PRIMARY KEY, who int REFERENCES "Odd 'schema"."a ""b"";", amount int);
CREATE INDEX ON orders (who) WHERE amount > 0;
COMMENT ON TABLE orders IS 'it''s here';
CREATE FUNCTION add_fee() RETURNS trigger LANGUAGE plpgsql AS $$
--
-- Name: decoy; Type: TABLE; Schema: public; Owner: postgres
--
BEGIN NEW.amount := NEW.amount + 1; RETURN NEW; END $$;
CREATE TRIGGER fee BEFORE INSERT ON orders FOR EACH ROW EXECUTE FUNCTION add_fee();
COMMENT ON TRIGGER fee ON orders IS 'a fee';
INSERT INTO orders (who, amount) VALUES (1, 10), (2, -20);
ALTER TABLE orders ADD CHECK (amount > 0) NOT VALID, ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON orders TO reader USING (who = 1);
GRANT SELECT ON orders TO reader;
CREATE VIEW by_key AS SELECT id, amount, count(*) FROM orders GROUP BY id;
CREATE MATERIALIZED VIEW total AS SELECT sum(amount) FROM by_key;
CREATE TABLE empty (id int);
ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO reader;
CREATE TABLE events (id int, ts timestamptz, note text, PRIMARY KEY (id, ts)) PARTITION BY RANGE (ts);
CREATE TABLE events_2024 PARTITION OF events FOR VALUES FROM ('2024-01-01') TO ('2025-01-01') PARTITION BY HASH (id);
CREATE TABLE events_2024_0 PARTITION OF events_2024 FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE events_2024_1 PARTITION OF events_2024 FOR VALUES WITH (MODULUS 2, REMAINDER 1);
CREATE TABLE events_rest PARTITION OF events DEFAULT;
CREATE INDEX ON events (note);
INSERT INTO events SELECT i, timestamptz '2024-12-01' + i * interval '1 day', i FROM generate_series(1, 50) i;
-- It fits untyped arguments better than the built-in function.
CREATE FUNCTION setval(text, text, text) RETURNS int RETURN 0;
