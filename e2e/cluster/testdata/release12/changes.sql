\ir ../release10/changes.sql

DELETE FROM merged WHERE id BETWEEN 40 AND 49;
UPDATE merged SET at = at + interval '5 hours 1 s' WHERE id = 50;
INSERT INTO closed SELECT * FROM series WHERE id >= 100;
-- Only the messages of bucket 2 stay due.
UPDATE queue SET at = at + interval '100 years' WHERE bucket = 0;
DELETE FROM queue WHERE bucket = 1;
UPDATE timers SET at = at + interval '100 years' WHERE bucket = 0;
DELETE FROM timers WHERE bucket = 1;
UPDATE published SET note = 'changed' WHERE id = 1;
DELETE FROM published WHERE id = 2;
