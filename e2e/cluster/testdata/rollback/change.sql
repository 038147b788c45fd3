-- TestRollBack runs these statements in the newest schemas after each restart. # is the number of that restart.
INSERT INTO log VALUES (#, repeat('x', 100 * #))
UPDATE filled SET id = -id, note = 'changed' WHERE id BETWEEN 10 * # AND 10 * # + 3
UPDATE unlogged SET body = body || '#'
UPDATE rewritten SET kind = (kind + 1) % 3, tags = ARRAY['t' || (kind + 1) % 3] WHERE id % 2 = 0
ALTER TABLE rewritten ADD COLUMN c# int DEFAULT #
UPDATE queue SET at = at + interval '100 years' WHERE id IN (SELECT id FROM queue WHERE bucket = 1 ORDER BY at LIMIT 5 FOR UPDATE SKIP LOCKED)
DELETE FROM queue WHERE id % 20 = #
SELECT drop_chunks('past', timestamp '2024-02-01' + # * interval '45 minutes')
INSERT INTO past SELECT * FROM series WHERE id = # ON CONFLICT DO NOTHING
INSERT INTO future VALUES (timestamp '2124-02-01 05:01' + # * interval '1 hour', -#, 0)
DELETE FROM future WHERE id % 20 = #
UPDATE readings SET kind = kind + 1 WHERE id % 20 = #
UPDATE orders SET kind = 0 WHERE id % 20 = #
TRUNCATE scratch
DROP TABLE scratch
CREATE TABLE scratch AS SELECT * FROM orders WHERE kind = 0
DELETE FROM undone WHERE id % 20 = #
DROP TABLE undone
SELECT FROM fasti.undrop('undone')
REINDEX TABLE rewritten
REINDEX TABLE CONCURRENTLY past
-- The due index gets its entries back, and gives them up again.
DROP INDEX CONCURRENTLY queue_bucket_at_idx
CREATE INDEX ON queue (bucket, at)
