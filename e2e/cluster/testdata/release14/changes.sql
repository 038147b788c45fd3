\ir ../release12/changes.sql

-- These leave index entries and versions beside the position lists.
UPDATE packed SET kind = 7 WHERE id IN (1, 3999);
DELETE FROM packed WHERE id = 507;
INSERT INTO packed VALUES ('2024-02-01 00:00:00.25', 4001, 7);
UPDATE zoned SET seen = seen + interval '1 day' WHERE id % 10 = 0;
-- This commit is large enough to be scheduled.
INSERT INTO bulk SELECT n, repeat('x', 1000) FROM generate_series(1, 7000) AS g (n);
