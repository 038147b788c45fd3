-- Merged shards that are sorted by a uuid, with row positions and key summaries.
CREATE TABLE merged (at timestamp NOT NULL, sensor uuid, n int) WITH (origin = '2020-01-01', merge_after = '1 day', max_rows = 200);
CREATE INDEX ON merged (sensor, at);
CREATE INDEX ON merged (n);
INSERT INTO merged SELECT timestamp '2020-01-01' + g * interval '10 min', md5((g % 5)::text)::uuid, 3 * g FROM generate_series(0, 719) g;
-- A closed shard with stored times, whose row key is a unique index on a numeric.
CREATE TABLE closed (at timestamp NOT NULL, meter numeric NOT NULL, UNIQUE (meter, at)) WITH (origin = '2020-01-01', slice = '1 day', max_rows = 16400);
INSERT INTO closed SELECT timestamp '2020-01-01' + g / 4 * interval '1 s', g % 4 * 0.5 FROM generate_series(0, 16499) g;
VACUUM;
VACUUM FULL;
DELETE FROM merged WHERE n = 30;
