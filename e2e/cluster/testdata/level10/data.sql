CREATE TABLE products (id int PRIMARY KEY, category text, price int);
INSERT INTO products SELECT i, 'c' || i % 3, i FROM generate_series(0, 9) i;
CREATE TABLE sales (at timestamp NOT NULL, shop int, product int) WITH (slice = '1 day');
ALTER TABLE sales SET (timescaledb.compress, timescaledb.compress_segmentby = 'shop', timescaledb.compress_orderby = 'product, at');
INSERT INTO sales SELECT timestamp '2024-01-01' + i * interval '5 min', i % 3, i % 10 FROM generate_series(0, 999) i;
VACUUM FULL sales;
CREATE MATERIALIZED VIEW daily WITH (timescaledb.continuous) AS
  SELECT time_bucket('1 day', at) AS day, category, sum(price) AS total FROM sales JOIN products ON id = product GROUP BY 1, 2;
SELECT alter_job(job_id, scheduled => false) FROM timescaledb_information.jobs;
UPDATE products SET price = 100 WHERE id = 1;
CALL refresh_continuous_aggregate('daily', NULL, NULL);
-- The stored rows lack this change.
UPDATE products SET category = 'new' WHERE id = 2;
