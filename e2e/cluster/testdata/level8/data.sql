SELECT fasti.balance_shards(false);
CREATE TABLE person (id int PRIMARY KEY, mail text UNIQUE, visits int);
INSERT INTO person SELECT i, 'm' || i, 0 FROM generate_series(1, 300) i;
CREATE TABLE cpu (at timestamp NOT NULL, usage int) WITH (time_column = 'at', slice = '1 day');
INSERT INTO cpu SELECT '2024-01-01'::timestamp + i * interval '1 minute', i % 100 FROM generate_series(1, 5000) i;
VACUUM cpu;
-- This move finishes. The entries of the unique index still name the old group.
SELECT fasti.move_shards('person', min(group_id) % 8 + 1) FROM fasti.shards WHERE table_name = 'person';
UPDATE person SET visits = 1 WHERE id % 7 = 0;
