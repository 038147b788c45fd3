CREATE TYPE mood AS ENUM ('sad', 'glad');
CREATE TABLE names (name regclass, n int);
INSERT INTO names VALUES ('names', 1), ('names', 2);
CREATE UNIQUE INDEX works ON names ((name::oid::int8 + n));
CREATE FUNCTION is_names(x oid) RETURNS int IMMUTABLE RETURN (x = 'names'::regclass)::int;
SELECT format('CREATE INDEX fails ON names ((1 / (name::oid = %s)::int))', oid),
  format('CREATE UNIQUE INDEX collides ON names ((n * (name::oid = %s)::int))', oid),
  format('CREATE INDEX inlined ON names ((n / is_names(%s)))', oid)
FROM pg_class WHERE relname = 'names' \gexec

-- Each of the 30 levels doubles the quotes.
CREATE TYPE level0 AS (body text, moods mood[], name regclass, nothing int[], absent int);
SELECT format('CREATE TYPE level%s AS (v level%s)', i, i - 1) FROM generate_series(1, 29) i \gexec
CREATE TABLE deep (v level29);
SELECT format($$INSERT INTO deep VALUES (%s'a "b"', '{{glad,NULL},{sad,glad}}', 'names', '{}', NULL%s), (NULL)$$, repeat('ROW(', 30), repeat(')', 30)) \gexec

-- The array has a text of more than 1 GiB.
CREATE TABLE zeros AS SELECT a, to_jsonb(a[:100]) AS j FROM array_fill(1e-16000, '{70000}') a;

CREATE TABLE shortest AS SELECT i, ARRAY[i + '1 day'] FROM (SELECT interval '-9223372036854775808 us') s (i);

CREATE TABLE long AS SELECT repeat('x', 16 << 20) AS body;
ALTER TABLE long ADD added text DEFAULT repeat('y', 1 << 20);
