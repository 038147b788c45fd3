SELECT count(*), sum(usage) FROM cpu;
SELECT count(*), sum(usage) FROM cpu WHERE at BETWEEN '2024-01-02 03:00' AND '2024-01-03 09:00';
SELECT usage FROM cpu WHERE host = 3 AND at = '2024-01-04 12:15';
SELECT string_agg(state, ' ' ORDER BY node_id) FROM fasti.nodes WHERE node_id > 3;
