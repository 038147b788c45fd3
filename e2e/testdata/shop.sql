-- Fills the tables of RTABench's create.sql with a synthetic shop, for docs/benchmarks.md. Run it on
-- PostgreSQL 15, whose random numbers the seed repeats, and copy the rows to the other server.
SELECT setseed(0.5);

CREATE FUNCTION pg_temp.pick(VARIADIC choices text[]) RETURNS text LANGUAGE sql
    AS 'SELECT choices[1 + floor(random() * cardinality(choices))::int]';

INSERT INTO customers
SELECT i, 'Customer ' || i, date '1945-01-01' + (random() * 22000)::int, 'c' || i || '@example.com', i % 200 || ' Main Street',
    'City ' || i % 300, (10000 + i % 9000)::text, 'State ' || i % 16,
    pg_temp.pick('Austria', 'France', 'Germany', 'Italy', 'Spain', 'Switzerland', 'United Kingdom')
FROM generate_series(1, 1000) i;

INSERT INTO products
SELECT i, 'Product ' || i, md5(i::text), pg_temp.pick('Books', 'Clothing', 'Electronics', 'Garden', 'Sports', 'Toys'),
    round((1 + random() * 500)::numeric, 2), (random() * 1000)::int
FROM generate_series(1, 10000) i;

-- The orders are spread evenly over 2024. Each has one to five items.
INSERT INTO orders
SELECT i, 1 + floor(random() * 1000), timestamptz '2024-01-01 00:00Z' + i * interval '63 seconds'
FROM generate_series(1, 500000) i;

INSERT INTO order_items
SELECT order_id, 1 + (order_id * 7919::bigint + n * 1999) % 10000, 1 + floor(random() * 10)
FROM orders, generate_series(1, 1 + order_id % 5) n;

-- Each order has 17 events within three days. One in 50 is never delivered.
INSERT INTO order_events
SELECT order_id, n, date_trunc('second', created_at + (n - 1 + random()) * interval '4 hours') AS at,
    CASE WHEN n = 1 THEN 'Created' WHEN n = 2 THEN 'Shipped' WHEN n = 17 AND order_id % 50 <> 0 THEN 'Delivered'
        WHEN n % 2 = 1 THEN 'Departed' ELSE 'Arrived' END,
    round((random() * 5)::numeric, 1), pg_temp.pick('belt', 'crane', 'drone', 'forklift', 'robot', 'sorter'),
    CASE WHEN random() < 0.1 THEN pg_temp.pick('belt', 'forklift') END,
    jsonb_build_object('terminal', pg_temp.pick('Berlin', 'Hamburg', 'London', 'Madrid', 'Munich', 'Paris', 'Rome', 'Vienna'),
        'status', pg_temp.pick('[]', '[]', '[]', '["Delayed"]', '["Priority"]', '["Delayed", "Priority"]')::jsonb)
FROM orders, generate_series(1, 17) n
ORDER BY at;
