-- The same rows must be in the same shards.
SELECT table_name, range_start, partition, sum(rows) FROM fasti.shards WHERE table_name IN ('readings', 'by_float', 'by_many') GROUP BY 1, 2, 3 HAVING sum(rows) > 0 ORDER BY 1, 2, 3
