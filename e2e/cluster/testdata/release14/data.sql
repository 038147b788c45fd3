\ir ../release12/data.sql
\connect fasti

-- One index is packed with its rows, and the other is built in packed form.
CREATE TABLE packed (at timestamp NOT NULL, id int, kind int) WITH (origin = '2024-02-01');
CREATE INDEX ON packed (id);
INSERT INTO packed SELECT timestamp '2024-02-01' + n * interval '500 ms', n, n % 500 FROM generate_series(1, 4000) AS g (n);
VACUUM packed;
CREATE INDEX ON packed (kind);

-- The packed rows of this table keep the type that the column had before.
SET TimeZone = 'UTC';
CREATE TABLE zoned (at timestamp NOT NULL, id int, seen timestamp) WITH (time_column = 'at', slice = '1 day');
INSERT INTO zoned SELECT at, id, at + interval '1 hour' FROM series;
VACUUM FULL zoned;
ALTER TABLE zoned ALTER seen TYPE timestamptz;

CREATE TABLE bulk (id int PRIMARY KEY, body text);
INSERT INTO bulk VALUES (0, 'first');
