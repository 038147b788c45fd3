-- Each duplicate is found only if its key has the same bytes, and the same shard, as the stored one.
!INSERT INTO by_float SELECT mixed - mixed, 0 FROM series WHERE id = 2
!INSERT INTO by_float VALUES ('NaN', 0)
INSERT INTO by_float SELECT x, id FROM series WHERE id <= 350 ON CONFLICT DO NOTHING
INSERT INTO by_many SELECT host, amount, md5(id::text)::uuid, id FROM series WHERE id <= 350 ON CONFLICT DO NOTHING
INSERT INTO computed (id, x, y) SELECT -id, x, y FROM series WHERE id <= 350 ON CONFLICT DO NOTHING
INSERT INTO hashed SELECT 'é' || id, id FROM series WHERE id <= 50
UPDATE computed SET x = x + 100 WHERE id % 3 = 0
DELETE FROM computed WHERE id % 5 = 0
UPDATE readings SET mixed = x * y + cents WHERE id % 50 = 0
DELETE FROM readings WHERE id % 70 = 0
VACUUM readings
