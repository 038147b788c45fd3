SELECT category, count(*), sum(total) FROM daily GROUP BY 1 ORDER BY 1;
SELECT count(*), max(at) FROM sales WHERE shop = 1 AND product = 4;
SELECT segmentby, orderby FROM timescaledb_information.hypertable_compression_settings WHERE hypertable = 'sales'::regclass;
