\ir ../release10/changes.sql

-- Each table gets some emptied slices, a row that moves to another slice, and a late row.
DELETE FROM unkeyed WHERE id BETWEEN 20 AND 29;
UPDATE unkeyed SET at = at + interval '1 day 1 s' WHERE id = 50;
INSERT INTO unkeyed VALUES ('2024-02-01 12:01', 500, 1);
DELETE FROM keyed WHERE id BETWEEN 20 AND 29;
UPDATE keyed SET at = at + interval '1 day 1 s' WHERE id = 50;
INSERT INTO keyed VALUES ('2024-02-01 12:01', 500, 1);
DELETE FROM indexed WHERE id BETWEEN 20 AND 29;
UPDATE indexed SET at = at + interval '1 day 1 s' WHERE id = 50;
INSERT INTO indexed VALUES ('2024-02-01 12:01', 500, 1);
DELETE FROM numbered WHERE id BETWEEN 20 AND 29;
UPDATE numbered SET at = at + interval '1 day 1 s' WHERE id = 50;
INSERT INTO numbered VALUES ('2024-02-01 12:01', 500, 1);
DELETE FROM crowded WHERE id BETWEEN 20 AND 29;
UPDATE crowded SET at = at + interval '1 day 1 s' WHERE id = 50;
INSERT INTO crowded VALUES ('2024-02-01 12:01', 500, 1);
