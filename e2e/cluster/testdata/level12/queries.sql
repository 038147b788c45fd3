SELECT table_name, count(*) FROM fasti.shards GROUP BY 1 ORDER BY 1;
SELECT count(*) FROM show_chunks('merged');
SELECT count(*), sum(n) FROM merged WHERE sensor = md5('0')::uuid;
SELECT at FROM merged WHERE n IN (30, 33, 1500) ORDER BY 1;
SELECT count(*), sum(meter) FROM closed WHERE at >= '2020-01-01 01:08:19';
WITH added AS (INSERT INTO closed VALUES ('2020-01-01 00:00:07', 1.50) ON CONFLICT DO NOTHING RETURNING 1) SELECT count(*) FROM added;
