\ir ../release12/changes.sql

SELECT FROM create_hypertable('converted', 'created', migrate_data => true);
UPDATE rekeyed SET at = at + interval '100 years' WHERE bucket <> 2;
DELETE FROM converted WHERE bucket <> 2;
UPDATE wide SET body = upper(body) WHERE id % 10 = 0;
DELETE FROM future WHERE id % 7 = 0;
SET fasti.keep_dropped = '100 years';
DROP TABLE dropped;
