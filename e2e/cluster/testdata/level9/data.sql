-- The slice groups are stored as bitmaps, with gaps and with two partitions.
CREATE TABLE cpu (at timestamp NOT NULL, host int, usage int, PRIMARY KEY (host, at)) WITH (time_column = 'at', partitions = 2);
INSERT INTO cpu SELECT '2024-01-01'::timestamp + i * interval '15 minutes', h, i % 100
FROM generate_series(1, 500) i, generate_series(1, 6) h WHERE i % 11 > 0;
